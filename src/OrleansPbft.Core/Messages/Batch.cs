using System.Collections.Immutable;

namespace OrleansPbft.Core;

/// <summary>
/// The unit that one sequence number orders: a list of requests, and the primary's timestamp. Executing a batch without
/// requests does nothing.
/// </summary>
internal sealed class Batch(
    Instant timestamp,
    ImmutableArray<Request> requests,
    ReadOnlyMemory<byte> encoding,
    Digest digest
)
{
    /// <summary>
    /// The primary's clock when it proposed. Services are told an agreed time instead, which never goes back.
    /// </summary>
    public Instant Timestamp { get; } = timestamp;

    /// <summary>The requests, in the order in which they execute.</summary>
    public ImmutableArray<Request> Requests { get; } = requests;

    /// <summary>The canonical bytes as sent or received, which <see cref="Digest"/> covers.</summary>
    public ReadOnlyMemory<byte> Encoding { get; } = encoding;

    public Digest Digest { get; } = digest;
}
