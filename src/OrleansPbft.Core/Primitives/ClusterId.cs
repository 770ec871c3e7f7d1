using System.Buffers.Binary;

namespace OrleansPbft;

/// <summary>
/// Identifies a cluster by 16 bytes of a digest of its membership, which includes the replicas' public keys. Every
/// signed message includes the id, so no signature is valid in another cluster.
/// </summary>
/// <param name="Value">The 16 bytes, read big-endian.</param>
public readonly record struct ClusterId(UInt128 Value)
{
    /// <summary>Length in bytes.</summary>
    internal const int Bytes = 16;

    /// <summary>Takes the first 16 bytes of a digest of the membership.</summary>
    internal static ClusterId From(Digest membership)
    {
        Span<byte> bytes = stackalloc byte[Digest.Bytes];
        membership.CopyTo(bytes);
        return new(BinaryPrimitives.ReadUInt128BigEndian(bytes));
    }

    /// <summary>Formats the id for display.</summary>
    /// <returns>32 lowercase hexadecimal digits.</returns>
    public override string ToString() => Value.ToString("x32", null);
}
