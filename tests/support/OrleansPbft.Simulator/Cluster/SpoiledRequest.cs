using OrleansPbft.Core;

namespace OrleansPbft.Simulator.Cluster;

/// <summary>Makes requests whose MACs are good for some replicas and bad for others.</summary>
internal static class SpoiledRequest
{
    // The bytes between the tag's type and the first MAC.
    private const int TagFixedBytes = EnvelopeEncoding.SignatureBytes + sizeof(long) + sizeof(byte);

    /// <summary>
    /// Returns true if a client's envelope has MACs, or no tag. In the latter case <see cref="Of"/> adds dummy MACs,
    /// which record the replicas that must accept the request.
    /// </summary>
    public static bool CanBeSpoiled(ReadOnlySpan<byte> envelope) =>
        HasMacs(envelope) || envelope[SignedPart.BytesOf(envelope)] == (byte)TagType.None;

    /// <summary>True if a client's envelope has MACs.</summary>
    public static bool HasMacs(ReadOnlySpan<byte> envelope) =>
        envelope[SignedPart.BytesOf(envelope)] == (byte)TagType.SignatureAndMacs;

    /// <summary>
    /// Makes the MACs bad for all replicas whose bit in <paramref name="good"/> is not set. Can also make the signature
    /// bad.
    /// </summary>
    /// <remarks>
    /// An envelope without a tag gets dummy MACs of zeroes. An invalid dummy MAC begins with the byte 1.
    /// </remarks>
    public static byte[] Of(ReadOnlySpan<byte> envelope, int replicas, ulong good, bool spoilSignature)
    {
        var tag = SignedPart.BytesOf(envelope);
        byte[] spoiled = HasMacs(envelope)
            ? envelope.ToArray()
            :
            [
                .. envelope[..tag],
                (byte)TagType.SignatureAndMacs,
                .. new byte[TagFixedBytes - 1],
                (byte)replicas,
                .. new byte[replicas * EnvelopeEncoding.MacBytes],
            ];
        if (spoilSignature)
            spoiled[tag + EnvelopeEncoding.SignatureBytes] ^= 1; // the last byte of the signature
        for (var i = 0; i < replicas; i++)
        {
            if ((good >> i & 1) == 0)
                spoiled[MacAt(tag, i)] ^= 1;
        }

        return spoiled;
    }

    /// <summary>
    /// Returns true if the replica must treat the request as authentic. The request must have no tag, or the dummy MACs
    /// that <see cref="Of"/> adds.
    /// </summary>
    public static bool IsAuthenticFor(ReadOnlySpan<byte> envelope, ReplicaId replica) =>
        !HasMacs(envelope) || envelope[MacAt(SignedPart.BytesOf(envelope), replica.Index)] == 0;

    private static int MacAt(int tag, int replica) => tag + 1 + TagFixedBytes + (replica * EnvelopeEncoding.MacBytes);
}
