using OrleansPbft.Node;

namespace OrleansPbft.Simulator;

/// <summary>The faults that a replica can have in a run. Normally at most f replicas have one.</summary>
/// <remarks>
/// Faults that also exist as a <see cref="FaultMode"/> behave like that mode. The others exist only in the simulator,
/// which can also affect a replica's disk, clock and state.
/// </remarks>
internal enum FaultKind
{
    /// <summary>No fault.</summary>
    None = 0,

    /// <summary>The replica receives everything, but sends nothing.</summary>
    Silent,

    /// <summary>It crashes at some moment, loses what was not durable, and stays down.</summary>
    CrashStop,

    /// <summary>Its disk and its links are a hundred times slower.</summary>
    Slow,

    /// <summary>Its clock is minutes off, so it rejects the timestamp of every proposal.</summary>
    ClockFarOff,

    /// <summary>Its state becomes corrupt. It must notice at the next checkpoint, report it and stop sending.</summary>
    CorruptState,

    /// <summary>It votes for digests that nobody proposed.</summary>
    WrongVotes,

    /// <summary>It puts a wrong digest of its state into its CHECKPOINTs, sometimes two different ones.</summary>
    WrongCheckpoints,

    /// <summary>It gives clients wrong or invalid results, and peers wrong digests of its state.</summary>
    Wrong,

    /// <summary>
    /// The replica sends different peers votes for different digests, and sends some peers two conflicting votes. Each
    /// client gets a different wrong result.
    /// </summary>
    Lie,

    /// <summary>It always repeats its first answer, and its first message of each kind.</summary>
    Stuck,

    /// <summary>It drops the requests of one client.</summary>
    Censor,

    /// <summary>The replica drops 30 % of its outgoing messages.</summary>
    Drop,

    /// <summary>It sends old messages again, its own and those of others.</summary>
    Replay,

    /// <summary>It proposes batches although it is not the primary.</summary>
    ProposeAsBackup,

    /// <summary>It sends votes and replies in the names of others. Only if envelopes have real signatures.</summary>
    Forge,

    /// <summary>It damages some of its envelopes. Only if envelopes have real signatures.</summary>
    Corrupt,

    /// <summary>
    /// As the primary, it proposes different batches to different peers. As a backup it behaves correctly.
    /// </summary>
    Equivocate,

    /// <summary>As the primary, the replica orders some requests a second time, up to 200 ms later.</summary>
    OrderTwice,

    /// <summary>
    /// As the primary of a new view, the replica sends re-proposals that do not follow from the VIEW-CHANGEs.
    /// </summary>
    WrongNewViews,

    /// <summary>It runs twice, with one key, two disks and different peers (Twins, arXiv 2004.10617). An
    /// orchestrator that starts it twice causes this.</summary>
    Twins,

    /// <summary>
    /// It goes down, and one bit of its journal flips before it starts again. It must refuse to start, and say where
    /// the damage is. Only with journals.
    /// </summary>
    DamagedDisk,

    /// <summary>As the primary, it damages the signatures of the requests that it proposes. Their MACs
    /// are good for some replicas and bad for others.</summary>
    SpoilRequests,

    /// <summary>
    /// The replica sends mostly correct messages, but only to some peers. It may also falsify its VIEW-CHANGEs, propose
    /// before its NEW-VIEW, or send damaged state chunks. Each run draws some of these behaviours.
    /// </summary>
    Deceive,

    /// <summary>As the primary, the replica adds requests that it has seen earlier to its batches.</summary>
    ReplayRequests,

    /// <summary>
    /// As the primary, it dates batches in the past or the future. Later it claims that they prepared.
    /// </summary>
    InventTimestamps,
}
