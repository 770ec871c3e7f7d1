using OrleansPbft.Core;

namespace OrleansPbft.Simulation.Cluster;

/// <summary>Makes requests whose MACs are good for some replicas and bad for others.</summary>
internal static class SpoiledRequest
{
    // From the type of the seal to the first MAC.
    private const int SealFixedBytes = EnvelopeEncoding.SignatureBytes + sizeof(long) + sizeof(byte);

    /// <summary>
    /// True if a client's envelope has MACs, or no real seal. In the latter case <see cref="Of"/> writes down whom it
    /// convinces.
    /// </summary>
    public static bool CanBeSpoiled(ReadOnlySpan<byte> envelope) =>
        HasMacs(envelope) || envelope[SealedPart.BytesOf(envelope)] == (byte)SealType.None;

    /// <summary>True if a client's envelope has MACs.</summary>
    public static bool HasMacs(ReadOnlySpan<byte> envelope) =>
        envelope[SealedPart.BytesOf(envelope)] == (byte)SealType.SignatureAndMacs;

    /// <summary>
    /// Makes the MACs bad for all replicas whose bit in <paramref name="good"/> is not set. Can also make the signature
    /// bad.
    /// </summary>
    /// <remarks>An envelope without a real seal gets one with MACs of zeroes. A bad MAC ends with 1.</remarks>
    public static byte[] Of(ReadOnlySpan<byte> envelope, int replicas, ulong good, bool spoilSignature)
    {
        var seal = SealedPart.BytesOf(envelope);
        byte[] spoiled = HasMacs(envelope)
            ? envelope.ToArray()
            :
            [
                .. envelope[..seal],
                (byte)SealType.SignatureAndMacs,
                .. new byte[SealFixedBytes - 1],
                (byte)replicas,
                .. new byte[replicas * EnvelopeEncoding.MacBytes],
            ];
        if (spoilSignature)
            spoiled[seal + EnvelopeEncoding.SignatureBytes] ^= 1; // the last byte of the signature
        for (var i = 0; i < replicas; i++)
        {
            if ((good >> i & 1) == 0)
                spoiled[MacAt(seal, i)] ^= 1;
        }

        return spoiled;
    }

    /// <summary>
    /// True if a request convinces a replica. It must have no real seal, or one that <see cref="Of"/> made.
    /// </summary>
    public static bool Convinces(ReadOnlySpan<byte> envelope, ReplicaId replica) =>
        !HasMacs(envelope) || envelope[MacAt(SealedPart.BytesOf(envelope), replica.Index)] == 0;

    private static int MacAt(int seal, int replica) =>
        seal + 1 + SealFixedBytes + (replica * EnvelopeEncoding.MacBytes);
}
