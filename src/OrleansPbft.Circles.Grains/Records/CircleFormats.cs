namespace OrleansPbft.Circles;

/// <summary>The members that the records of circles share (docs/internals/circles.md#formats).</summary>
internal static class CircleFormats
{
    private static readonly RecordFormat<Bytes> Blob = new(
        static (ref codec, value) => Formats.Bytes.Map(ref codec, codec.IsWriting ? value.ToArray() : null)
    );

    private static readonly RecordFormat<Digest> Hash = new(
        static (ref codec, value) => new(MapFixed(ref codec, value.ToArray()))
    );

    private static readonly RecordFormat<PublicKey> Key = new(
        static (ref codec, value) => new(MapFixed(ref codec, value.ToArray()))
    );

    public static RecordFormat<Bytes[]> Blobs { get; } = Formats.ArrayOf(Blob);

    public static Bytes OfBytes(this ref RecordCodec c, ReadOnlySpan<byte> name, Bytes? value) =>
        c.Of(name, value, Blob);

    public static Digest OfDigest(this ref RecordCodec c, ReadOnlySpan<byte> name, Digest? value) =>
        c.Of(name, value, Hash);

    public static PublicKey OfKey(this ref RecordCodec c, ReadOnlySpan<byte> name, PublicKey? value) =>
        c.Of(name, value, Key);

    public static byte[] ToArray(this Digest digest)
    {
        var bytes = new byte[Digest.Bytes];
        digest.CopyTo(bytes);
        return bytes;
    }

    public static byte[] Encode<T>(this T record)
        where T : IStoredRecord<T> => Formats.Of<T>().Encode(record);

    /// <exception cref="OperationRejectedException">The bytes are not such a record.</exception>
    public static T Decode<T>(Bytes bytes)
        where T : IStoredRecord<T> =>
        Formats.Of<T>().Decode(bytes) ?? throw new OperationRejectedException("A circle's record is null.");

    public static Digest Chain(Digest first, Digest second) => Digest.Of([.. first.ToArray(), .. second.ToArray()]);

    private static byte[] MapFixed(ref RecordCodec codec, byte[] value) =>
        Formats.Bytes.Map(ref codec, codec.IsWriting ? value : null) is { } bytes && bytes.Length == value.Length
            ? bytes
            : throw new CodecException($"must have {value.Length} bytes.");
}
