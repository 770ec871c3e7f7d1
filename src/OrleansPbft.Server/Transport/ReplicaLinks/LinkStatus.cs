namespace OrleansPbft.Server;

/// <summary>The state of the link with one peer, for people to read.</summary>
/// <param name="Address">The address at which this silo dials the peer.</param>
/// <param name="IsOpen">True if there is a connection, whoever dialed it, and both sides are in the same epoch.</param>
/// <param name="QueuedBytes">How many bytes wait to be sent.</param>
/// <param name="Dropped">How many messages were dropped because the queue was full.</param>
/// <param name="Problem">Why the link is not open. Null while the link is open, and before the first attempt to connect.</param>
/// <param name="Refusal">
/// Why this silo has just refused the peer's connection, or a warning that two processes run as that peer; otherwise null.
/// </param>
internal sealed record LinkStatus(
    int Peer,
    string Address,
    bool IsOpen,
    int QueuedBytes,
    long Dropped,
    string? Problem,
    string? Refusal
);
