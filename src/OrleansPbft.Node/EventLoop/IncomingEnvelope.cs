using OrleansPbft.Core;

namespace OrleansPbft.Node;

/// <summary>Unverified bytes that reached a replica, and what the transport knows of them.</summary>
/// <param name="Bytes">A whole envelope. It must not change any more.</param>
/// <param name="Origin">The id of the replica that handed it on, or <see cref="FromClients"/>.</param>
/// <param name="TraceParent">The W3C trace context it belongs to; null for none.</param>
/// <param name="Verified">
/// What the bytes say, if this process has verified them for this replica before; else null.
/// </param>
internal readonly record struct IncomingEnvelope(
    ReadOnlyMemory<byte> Bytes,
    int Origin,
    string? TraceParent = null,
    IMessage? Verified = null
)
{
    /// <summary>The <see cref="Origin"/> of envelopes that come from clients.</summary>
    public const int FromClients = -1;

    /// <summary>True for a <see cref="Verified"/> message that the loop has put back, to wait for its sender's turn.</summary>
    public bool IsRequeued { get; init; }
}

/// <summary>What a replica is stepped with: an authenticated message, or something that its own host says.</summary>
/// <param name="TraceParent">The trace context that came with it.</param>
/// <param name="At">When it was verified.</param>
/// <param name="Origin">Who handed it on, see <see cref="IncomingEnvelope.Origin"/>; 0 for what the host says.</param>
internal readonly record struct Arrival(Input Input, string? TraceParent, Instant At, int Origin = 0);
