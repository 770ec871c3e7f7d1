namespace OrleansPbft.Server;

/// <summary>The state of the two links with one peer, for people to read.</summary>
/// <param name="Peer">The peer's id.</param>
/// <param name="Address">The address at which this silo connects to the peer.</param>
/// <param name="IsSending">True if the link to the peer is open.</param>
/// <param name="IsReceiving">True if the link from the peer is open.</param>
/// <param name="QueuedBytes">How many bytes wait to be sent.</param>
/// <param name="Dropped">How many envelopes were dropped since the start, because the queue was full.</param>
/// <param name="Problem">
/// Why a link to the peer or from it is missing, as a sentence. Null if nothing is, or <paramref name="Refusal"/> says
/// why.
/// </param>
/// <param name="Refusal">Why this silo refused the peer's last link, as a sentence. Null if it accepted it.</param>
internal sealed record LinkStatus(
    int Peer,
    string Address,
    bool IsSending,
    bool IsReceiving,
    int QueuedBytes,
    long Dropped,
    string? Problem,
    string? Refusal
);
