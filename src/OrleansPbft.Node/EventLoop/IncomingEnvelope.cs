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
}

/// <summary>What a machine is stepped with: an authenticated message, or something that its own host says.</summary>
/// <param name="Input">The message, or what the host says.</param>
/// <param name="Update">What the replica tells its leader; null in everything else.</param>
/// <param name="TraceParent">The trace context that came with it.</param>
/// <param name="At">When it came in.</param>
/// <param name="Origin">Who handed it on, see <see cref="IncomingEnvelope.Origin"/>; 0 for what the host says.</param>
/// <param name="Bytes">Its part of the bytes of the envelope that it came in.</param>
internal readonly record struct Arrival(
    Input Input,
    LeaderUpdate? Update,
    string? TraceParent,
    Instant At,
    int Origin = 0,
    int Bytes = 0
)
{
    /// <summary>
    /// True if it came in an envelope. A fault may only drop such messages. If it dropped what the host says, the
    /// machine would still wait for that after the fault.
    /// </summary>
    public bool IsMessage =>
        Input.Kind
            is not (
                InputKind.None
                or InputKind.Tick
                or InputKind.StateSaved
                or InputKind.WallClock
                or InputKind.Resign
                or InputKind.Gone
            );
}
