namespace OrleansPbft.Node;

/// <summary>
/// The ways in which a replica can be faulty. The machine inside stays correct. Only what goes in and out is changed.
/// </summary>
/// <remarks>
/// No mode changes what a replica sends to itself: its own leader's proposals arrive unchanged and at once.
/// </remarks>
internal enum FaultMode : byte
{
    /// <summary>Not a mode.</summary>
    None = 0,

    /// <summary>It receives everything, but sends nothing.</summary>
    Silent,

    /// <summary>
    /// It repeats old messages for ever. Clients get the first result that it gave, peers the first message of each
    /// kind.
    /// </summary>
    Stuck,

    /// <summary>
    /// It gives clients wrong or invalid results, and peers wrong digests of its state. Its votes are right.
    /// </summary>
    Wrong,

    /// <summary>
    /// It tells different peers and clients different lies: votes and checkpoints for different digests, different
    /// histories in a view change, different results. Sometimes it sends both a lie and the truth.
    /// </summary>
    Lie,

    /// <summary>
    /// As the primary, it proposes different batches to different peers at the same (v, n). As a backup it behaves
    /// correctly.
    /// </summary>
    Equivocate,

    /// <summary>It delays every message until just before the time-out.</summary>
    Slow,

    /// <summary>
    /// It drops one client's requests. So it never orders them as the primary, and never forwards them as a backup.
    /// </summary>
    Censor,

    /// <summary>
    /// It also sends votes and replies in others' names, authenticated with its own key. Receivers must reject them.
    /// </summary>
    Forge,

    /// <summary>It also sends old messages again, its own and those of others.</summary>
    Replay,

    /// <summary>It damages some of its envelopes.</summary>
    Corrupt,

    /// <summary>It loses a share of what it sends.</summary>
    Drop,

    /// <summary>
    /// It neither receives nor sends anything. In fact it is paused: when you clear the fault, it continues where it
    /// stopped.
    /// </summary>
    Crash,
}
