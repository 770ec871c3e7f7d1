namespace OrleansPbft;

/// <summary>
/// Identifies a cluster by 16 bytes of a digest of its membership, which includes the replicas' public keys. Every
/// signed message includes the id, so no signature is valid in another cluster.
/// </summary>
[JsonConverter(typeof(ClusterIdJson))]
public readonly record struct ClusterId
{
    /// <summary>Creates an id from its number.</summary>
    public ClusterId(UInt128 value) => Value = value;

    /// <summary>The 16 bytes, read big-endian.</summary>
    public UInt128 Value { get; }

    internal const int Bytes = 16;

    /// <summary>Takes the first 16 bytes of a digest of the membership.</summary>
    internal static ClusterId From(Digest membership)
    {
        Span<byte> bytes = stackalloc byte[Digest.Bytes];
        membership.CopyTo(bytes);
        return new(BinaryPrimitives.ReadUInt128BigEndian(bytes));
    }

    /// <inheritdoc cref="ClientId.TryParse"/>
    public static bool TryParse(ReadOnlySpan<char> text, out ClusterId id)
    {
        var isValid = ClientId.TryParse(text, out var number);
        id = new(number.Value);
        return isValid;
    }

    /// <summary>Formats the id so that <see cref="TryParse"/> can read it.</summary>
    /// <returns>32 lowercase hexadecimal digits.</returns>
    public override string ToString() => Value.ToString("x32", null);
}
