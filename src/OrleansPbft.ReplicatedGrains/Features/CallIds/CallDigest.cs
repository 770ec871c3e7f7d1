namespace OrleansPbft.ReplicatedGrains;

/// <summary>Distinguishes a retry from a different call with the same id, even across an upgrade.</summary>
/// <remarks>
/// A digest has two halves, and one equal half is enough. The first covers the call as it was sent, so a process can
/// repeat its own call after any upgrade. The second leaves out the parameters and members that have their defaults.
/// So it is equal for the programs before and after such a member was added. Both ignore the order of members. If the
/// halves are equal, the digest has only one. A missing member may have an initializer, so incomplete arguments are
/// first decoded and encoded again. Comparing decoded arguments instead would mean storing all of them.
/// </remarks>
internal static class CallDigest
{
    private const int HalfBytes = 16;

    /// <summary>Hashes a call as it was sent. The result depends on no program.</summary>
    /// <exception cref="OperationRejectedException">An argument is not valid Unicode.</exception>
    public static byte[] OfSent(GrainCall call) => new NormalForm().Hash(call, method: null);

    /// <param name="method">The called method; null if this program does not have it.</param>
    /// <param name="complete">
    /// Adds the members that the call's objects lack, whose values only their constructors know. Gives null if that fails.
    /// </param>
    /// <inheritdoc cref="OfSent" path="/exception"/>
    public static byte[] Of(GrainCall call, GrainMethod? method, Func<GrainCall?> complete)
    {
        var form = new NormalForm();
        var normal = form.Hash(call, method);
        if (!form.DiffersFromSent && !form.IsIncomplete)
            return normal[..HalfBytes];
        var sent = OfSent(call);
        if (form.IsIncomplete)
        {
            if (complete() is not { } completed)
                return sent; // its second half matches no other call
            normal = new NormalForm().Hash(completed, method);
        }

        normal.AsSpan(0, HalfBytes).CopyTo(sent.AsSpan(HalfBytes));
        return sent;
    }

    /// <summary>The price of <see cref="Of"/>. Each member has a colon, so this needs no parser.</summary>
    public static long StepsOf(GrainCall call) =>
        GrainPrices.StepsPerDigestMember * call.Args.Sum(static argument => 1L + argument.Json.Span.Count((byte)':'));

    /// <summary>True if a call repeats the one that has this digest. An exact repetition runs no constructor.</summary>
    /// <inheritdoc cref="Of" path="/param"/>
    public static bool Matches(
        ReadOnlySpan<byte> stored,
        GrainCall call,
        GrainMethod? method,
        Func<GrainCall?> complete
    ) =>
        stored.StartsWith(OfSent(call).AsSpan(..HalfBytes))
        || stored.EndsWith(Of(call, method, complete).AsSpan(^HalfBytes));

    private static bool Contains(byte[][] values, ReadOnlySpan<byte> json)
    {
        foreach (var value in values)
        {
            if (json.SequenceEqual(value))
                return true;
        }

        return false;
    }

    /// <summary>Hashes a call in one pass. An object is replaced by the sorted digests of its members.</summary>
    private sealed class NormalForm
    {
        private const byte EndOfToken = 0xFF; // in no UTF-8 text

        // Both are stacks, whose ends belong to the innermost member and object.
        private readonly List<byte> _bytes = new(capacity: 192);
        private readonly List<Digest> _members = [];

        /// <summary>True if a default was left out, or an argument has got the name of its parameter.</summary>
        public bool DiffersFromSent { get; private set; }

        /// <summary>True if an object does not have exactly the members of its type.</summary>
        public bool IsIncomplete { get; private set; }

        public byte[] Hash(GrainCall call, GrainMethod? method)
        {
            var parameters = method is null ? null : ArgumentShape.Of(method);
            AddText(call.Grain);
            AddText(call.Key);
            AddText(call.Call);
            try
            {
                for (var i = 0; i < call.Args.Length; i++)
                {
                    var (name, json) = call.Args[i];
                    var reader = new Utf8JsonReader(json.Span);
                    DiffersFromSent |= name is null;
                    AddMember(
                        name ?? method?.ParameterNames.ElementAtOrDefault(i) ?? $"{i}",
                        parameters,
                        ref reader,
                        json.Span
                    );
                }
            }
            catch (InvalidOperationException)
            {
                throw new OperationRejectedException(
                    "An argument is not valid Unicode, perhaps because a surrogate pair was cut."
                );
            }

            EndObject(first: 0);
            var digest = new byte[Digest.Bytes];
            HashFrom(0).CopyTo(digest);
            return digest;
        }

        private Digest HashFrom(int start) => ContentDescriptor.Of(CollectionsMarshal.AsSpan(_bytes)[start..]).Digest;

        /// <returns>True if the owner declares this member.</returns>
        private bool AddMember(string name, ArgumentShape? owner, ref Utf8JsonReader reader, ReadOnlySpan<byte> json)
        {
            reader.Read();
            var start = _bytes.Count;
            var startOfValue = (int)reader.TokenStartIndex;
            var declared = owner?.Members?.GetValueOrDefault(name);
            AddText(name);
            AddValue(declared?.Codec ?? owner?.Value, ref reader, json);
            if (Contains(declared?.Defaults ?? [], json[startOfValue..(int)reader.BytesConsumed]))
                DiffersFromSent = true;
            else
                _members.Add(HashFrom(start));
            CollectionsMarshal.SetCount(_bytes, start);
            return declared?.Codec is not null;
        }

        private void AddValue(Codec? type, ref Utf8JsonReader reader, ReadOnlySpan<byte> json)
        {
            _bytes.Add((byte)reader.TokenType);
            switch (reader.TokenType)
            {
                case JsonTokenType.StartObject when type is ISealedCodec:
                    // Sealing is random, so a process that has restarted cannot send the same bytes again.
                    var value = JsonElement.ParseValue(ref reader);
                    AddText(
                        SealedEnvelope.FromJson(value) is { } one
                            ? Convert.ToHexString(one.Fingerprint)
                            : value.GetRawText()
                    );
                    DiffersFromSent = true;
                    break;
                case JsonTokenType.StartObject:
                    AddObject(ArgumentShape.Of(type), ref reader, json);
                    break;
                case JsonTokenType.StartArray:
                    var element = ArgumentShape.Of(type)?.Element;
                    while (reader.Read() && reader.TokenType != JsonTokenType.EndArray)
                        AddValue(element, ref reader, json);
                    break;
                default:
                    _bytes.AddRange(
                        reader.ValueIsEscaped ? Encoding.UTF8.GetBytes(reader.GetString()!) : reader.ValueSpan
                    );
                    break;
            }

            _bytes.Add(EndOfToken);
        }

        private void AddObject(ArgumentShape? shape, ref Utf8JsonReader reader, ReadOnlySpan<byte> json)
        {
            var first = _members.Count;
            var declared = 0;
            while (reader.Read() && reader.TokenType == JsonTokenType.PropertyName)
            {
                var name = reader.GetString()!;
                if (AddMember(name, shape, ref reader, json))
                    declared++;
                else if (
                    declared == 0
                    && name == MemberSet.Discriminator
                    && FindDerived(shape, ref reader) is { } derived
                )
                    shape = derived;
                else
                    IsIncomplete |= shape?.Members is not null;
            }

            IsIncomplete |= declared != (shape?.Members?.Count ?? 0);
            EndObject(first);
        }

        private static ArgumentShape? FindDerived(ArgumentShape? shape, ref Utf8JsonReader discriminator)
        {
            var name = discriminator.TokenType == JsonTokenType.String ? discriminator.GetString() : null;
            return ArgumentShape.Of((Codec?)shape?.Derived.FirstOrDefault(derived => derived.Name == name).Codec);
        }

        private void EndObject(int first)
        {
            var members = CollectionsMarshal.AsSpan(_members)[first..];
            members.Sort();
            foreach (var member in members)
            {
                _bytes.Add((byte)JsonTokenType.PropertyName);
                member.CopyTo(Append(Digest.Bytes));
            }

            CollectionsMarshal.SetCount(_members, first);
        }

        private void AddText(string text)
        {
            Encoding.UTF8.GetBytes(text, Append(Encoding.UTF8.GetByteCount(text)));
            _bytes.Add(EndOfToken);
        }

        private Span<byte> Append(int length)
        {
            CollectionsMarshal.SetCount(_bytes, _bytes.Count + length);
            return CollectionsMarshal.AsSpan(_bytes)[^length..];
        }
    }
}
