namespace OrleansPbft.Node;

/// <summary>
/// The faults that can be injected into a replica. The replica's state machine stays correct, and only its incoming and
/// outgoing messages are changed.
/// </summary>
/// <remarks>No mode changes what a replica sends to itself: a primary receives its own PRE-PREPAREs unchanged and at once.</remarks>
internal enum FaultMode : byte
{
    /// <summary>Not a mode.</summary>
    None = 0,

    /// <summary>The replica receives everything, but sends nothing.</summary>
    Silent,

    /// <summary>
    /// The replica keeps repeating old messages. Clients always get its first result, and peers get its first message
    /// of each kind.
    /// </summary>
    Stuck,

    /// <summary>
    /// The replica gives clients wrong or invalid results, and gives peers wrong endorsements and wrong digests of its
    /// state. Its votes are correct.
    /// </summary>
    Wrong,

    /// <summary>
    /// The replica tells different peers and clients different lies: votes, endorsements and checkpoints for different
    /// digests, different histories in a view change, and different results. Sometimes it sends both a lie and the
    /// truth.
    /// </summary>
    Lie,

    /// <summary>
    /// As the primary, the replica proposes different batches to different peers for the same view and sequence number.
    /// As a backup it behaves correctly.
    /// </summary>
    Equivocate,

    /// <summary>The replica delays every message by almost the request time-out.</summary>
    Slow,

    /// <summary>
    /// The replica drops one client's requests. So it never orders them as the primary, and never forwards them as a
    /// backup.
    /// </summary>
    Censor,

    /// <summary>
    /// The replica also sends votes and replies in other replicas' names, signed with its own key. Receivers must
    /// reject them.
    /// </summary>
    Forge,

    /// <summary>The replica also resends old messages that it has sent or received.</summary>
    Replay,

    /// <summary>The replica flips a bit in some of its outgoing messages.</summary>
    Corrupt,

    /// <summary>The replica loses a fraction of its outgoing messages.</summary>
    Drop,

    /// <summary>
    /// The replica neither receives nor sends anything. It is only paused: when the fault is cleared, the replica
    /// continues where it stopped.
    /// </summary>
    Crash,
}
