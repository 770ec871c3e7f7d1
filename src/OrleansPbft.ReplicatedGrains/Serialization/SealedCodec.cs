namespace OrleansPbft.ReplicatedGrains;

internal interface ISealedCodec
{
    /// <summary>The codec of the secret. It is no child, because no replica can read, convert or check a secret.</summary>
    Codec Content { get; }
}

/// <summary>A map with the readers as text, and the bytes of the envelope.</summary>
internal sealed class SealedCodec<T> : Codec<Sealed<T>>, ISealedCodec
{
    private const int BytesPerReader = 64;

    private static readonly BytesCodec Binary = new();

    /// <summary>Sender and reader share only the secret's type, so its derived classes must be in its assembly.</summary>
    public static Codec Content => field ??= Codecs.For(HomeOf(typeof(T)).Assembly).Of<T>();

    Codec ISealedCodec.Content => Content;

    public override string? Problem =>
        Codecs
            .Walk(TypeNames.Describe(typeof(T)), Content)
            .Select(static part =>
                part.Codec is ISealedCodec
                || (part.Codec is not IObjectCodec && part.Codec.Type.IsInterface && !part.Codec.Children.Any())
                    ? $"is sealed, so {part.Path} cannot be a reference or another sealed value."
                : part.Codec.Problem is { } problem ? $"is sealed, and {part.Path} {problem}"
                : null
            )
            .FirstOrDefault(static problem => problem is not null);

    public override void WriteValue(ref ValueEncoder encoder, Sealed<T> value)
    {
        var envelope = value.Envelope;
        encoder.Enter();
        encoder.Enter();
        encoder.RequireMemory(MemoryOf(envelope));
        encoder.RequireSize(envelope.Bytes.Length);
        encoder.Pack.WriteMapHeader(2);
        encoder.Pack.WriteString(SealedEnvelope.ReadersMember);
        encoder.Pack.WriteArrayHeader(envelope.Readers.Length);
        foreach (var reader in envelope.Readers)
            encoder.Pack.WriteString(reader);
        encoder.Pack.WriteString(SealedEnvelope.BytesMember);
        encoder.Pack.WriteBinary(envelope.Bytes);
        encoder.Leave();
        encoder.Leave();
    }

    public override Sealed<T> ReadValue(ref ValueDecoder decoder)
    {
        if (decoder.Next != MessagePackType.Map || decoder.Pack.ReadMapHeader() != 2)
            throw NotSealed();
        var (readers, envelope) = (new List<string>(), default(SealedEnvelope));
        for (var i = 0; i < 2; i++)
        {
            var member = decoder.ReadString();
            if (
                member == SealedEnvelope.BytesMember
                && decoder.Peek() is MessagePackType.Binary or MessagePackType.String
            )
                envelope = SealedEnvelope.TryParse(Binary.ReadValue(ref decoder));
            else if (member != SealedEnvelope.ReadersMember || decoder.Peek() != MessagePackType.Array)
                throw NotSealed();
            else
            {
                for (var left = decoder.Pack.ReadArrayHeader(); left > 0; left--)
                    readers.Add(
                        decoder.Peek() == MessagePackType.String && left <= SealedEnvelope.MaxReaders
                            ? decoder.ReadString()
                            : throw NotSealed()
                    );
            }
        }

        if (envelope is null || !envelope.Readers.SequenceEqual(readers))
            throw new CodecException("is a damaged sealed value. Seal it again.");
        decoder.Allocate(MemoryOf(envelope));
        decoder.Reader.CheckSealed?.Invoke(envelope);
        return new(envelope);
    }

    public override Sealed<T>? Copy(ref ValueCopier copier, Sealed<T>? value) =>
        value is null || copier.IsMeasured || copier.TryShare(MemoryOf(value.Envelope))
            ? value is null
                ? null
                : new(value.Envelope)
            : null;

    public override bool Matches(Sealed<T>? snapshot, Sealed<T>? value) => snapshot?.Envelope == value?.Envelope;

    private static Type HomeOf(Type type) =>
        !type.HasElementType && !TypeNames.IsOfPlatform(type)
            ? type
            : (type.HasElementType ? [type.GetElementType()!] : type.GenericTypeArguments)
                .Select(HomeOf)
                .FirstOrDefault(static home => !TypeNames.IsOfPlatform(home), typeof(object));

    /// <summary>The header's texts are also kept as strings.</summary>
    private static int MemoryOf(SealedEnvelope envelope) =>
        envelope.Bytes.Length
        + (2 * (envelope.Bytes.Length - envelope.Size))
        + (BytesPerReader * envelope.Readers.Length);

    private static CodecException NotSealed() => new("is not sealed. Seal it first, as 'pbft docs secrets' shows.");
}
