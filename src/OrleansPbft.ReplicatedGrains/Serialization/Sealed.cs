namespace OrleansPbft;

/// <summary>
/// A value that only the named domains can read. A grain stores it and passes it on, and sees its sender and its
/// readers (see <c>pbft docs secrets</c>). Immutable.
/// </summary>
/// <remarks>
/// The replicas accept one in a call's arguments only if that caller has sealed it for that grain. They cannot check its
/// content, or that each reader can open it. Two sealings of one value are not equal.
/// </remarks>
/// <typeparam name="T">The type of the secret, which can be any type of an argument, except a reference.</typeparam>
/// <example>
/// <code>
/// await tender.Offer(await client.SealAsync(1200L, tender, ["seller", "regulator"]));
/// long price = (await tender.GetOffer("ada@bank")).Open(key);
/// </code>
/// </example>
[JsonConverter(typeof(SealedJson))]
public sealed class Sealed<T> : IEquatable<Sealed<T>>
{
    internal Sealed(SealedEnvelope envelope) => Envelope = envelope;

    /// <summary>The <c>CallerName</c> of the call that has brought the value; null if that caller had no name.</summary>
    public string? Sender => Envelope.Sender;

    /// <summary>The key that has signed the value, and was that call's <c>Caller</c>. A tester signs with a stand-in.</summary>
    public ClientId Signer
    {
        get
        {
            Costs.Slow();
            return Envelope.Signer.ClientId;
        }
    }

    /// <summary>The domains for which the value is sealed, in ordinal order.</summary>
    public IReadOnlyList<string> Readers => Envelope.Readers;

    /// <summary>The grain that was sent the value, such as <c>Tender/lot-7</c>, even if that has passed it on.</summary>
    public string Grain => Envelope.Grain;

    /// <summary>The length of the value's JSON in bytes, with its padding. It is at least 256.</summary>
    public int Size => Envelope.Size;

    internal SealedEnvelope Envelope { get; }

    /// <summary>Checks the readers, in any order.</summary>
    /// <returns>True if the value is sealed for all these domains, and for no other.</returns>
    public bool IsSealedFor(params string[] domains)
    {
        ArgumentNullException.ThrowIfNull(domains);
        Costs.Text(domains.Length * Envelope.Readers.Length);
        return domains.All(Envelope.Readers.Contains) && Envelope.Readers.All(domains.Contains);
    }

    /// <summary>Verifies the signature, and decrypts the value. Nothing is sent. A grain cannot call this.</summary>
    /// <param name="key">The sealing key of one of the <see cref="Readers"/>.</param>
    /// <returns>The value. Each reader that can open it gets the same.</returns>
    /// <exception cref="PbftSealingException">
    /// The key is not that of a reader, or the value is damaged, or its content is not a <typeparamref name="T"/>.
    /// </exception>
    public T Open(SealingKey key)
    {
        ArgumentNullException.ThrowIfNull(key);
        if (ExecutionScope.Current is { } scope)
            throw scope.Refuse("a SealingKey");
        var json = Envelope.OpenJson(key);
        try
        {
            var reader = new ValueReader(References: null, IsExact: true)
            {
                SkipsUnknownMembers = true,
                RequiresNames = true, // a reader without the type would overlook an id
                CheckSealed = static _ => throw new CodecException("is a sealed value, which no replica has checked."),
            };
            var (value, isComplete) = (reader.ReadAll(SealedCodec<T>.Content, json, "Its content"), true);
            return NullCheck.Of(SealedCodec<T>.Content).FindNull(value, ref isComplete) is null
                ? (T)value!
                : throw new OperationRejectedException("It has a null where its type allows none.");
        }
        catch (OperationRejectedException)
        {
            // Its message may quote a part of the secret, and messages get into logs.
            throw new PbftSealingException(
                $"The content that {Sender ?? $"{Signer}"} has sealed is not a valid {TypeNames.Describe(typeof(T))}. Ask for it to be sealed again, or update this program."
            );
        }
    }

    /// <inheritdoc/>
    public bool Equals(Sealed<T>? other)
    {
        Costs.Scan(Envelope.Bytes.Length);
        return other is not null && Envelope.Bytes.SequenceEqual(other.Envelope.Bytes);
    }

    /// <inheritdoc/>
    public override bool Equals(object? obj) => Equals(obj as Sealed<T>);

    /// <inheritdoc/>
    public override int GetHashCode()
    {
        var hash = new HashCode();
        hash.AddBytes(Envelope.Bytes[^EnvelopeEncoding.SignatureBytes..]);
        return hash.ToHashCode();
    }

    /// <summary>Names the readers.</summary>
    /// <returns>A text such as <c>sealed for bank, shop</c>.</returns>
    public override string ToString()
    {
        var text = Envelope.ToString();
        Costs.Text(text.Length);
        return text;
    }
}

/// <summary>The converter for an application's own JSON.</summary>
internal sealed class SealedJson : JsonConverterFactory
{
    public override bool CanConvert(Type typeToConvert) => true;

    public override JsonConverter CreateConverter(Type typeToConvert, JsonSerializerOptions options) =>
        (JsonConverter)Activator.CreateInstance(typeof(Of<>).MakeGenericType(typeToConvert.GenericTypeArguments))!;

    internal sealed class Of<T> : JsonConverter<Sealed<T>>
    {
        public override Sealed<T> Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
            ExecutionScope.Current is not null
                ? throw new JsonException(
                    "A grain gets a sealed value only as an argument, where its sender is checked."
                )
                : new(
                    SealedEnvelope.FromJson(JsonElement.ParseValue(ref reader))
                        ?? throw new JsonException("The JSON is not a sealed value, or is damaged.")
                );

        public override void Write(Utf8JsonWriter writer, Sealed<T> value, JsonSerializerOptions options)
        {
            Costs.Text(value.Envelope.Bytes.Length);
            value.Envelope.ToJson().WriteTo(writer);
        }
    }
}
