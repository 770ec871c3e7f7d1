using System.Collections.Immutable;

namespace OrleansPbft.Core;

/// <summary>
/// What one sequence number orders: requests, and the primary's timestamp. Without requests it is the null batch.
/// </summary>
internal sealed class Batch
{
    /// <summary>Describes a batch.</summary>
    /// <param name="timestamp">The primary's clock when it proposed.</param>
    /// <param name="requests">In the order in which they execute.</param>
    /// <param name="encoding">The canonical bytes, as sent or received.</param>
    /// <param name="digest">d: the digest of <paramref name="encoding"/>.</param>
    public Batch(Instant timestamp, ImmutableArray<Request> requests, ReadOnlyMemory<byte> encoding, Digest digest)
    {
        Timestamp = timestamp;
        Requests = requests;
        Encoding = encoding;
        Digest = digest;
    }

    /// <summary>
    /// The primary's clock when it proposed. Services are told an agreed time instead, which never goes back.
    /// </summary>
    public Instant Timestamp { get; }

    /// <summary>The requests, in the order in which they execute.</summary>
    public ImmutableArray<Request> Requests { get; }

    /// <summary>The canonical bytes, which the digest covers.</summary>
    public ReadOnlyMemory<byte> Encoding { get; }

    /// <summary>d.</summary>
    public Digest Digest { get; }
}
