namespace OrleansPbft.Admin;

/// <summary>A replica's report on its own health and on the health of its peers (see <c>pbft docs health</c>).</summary>
/// <param name="IsReady">True if the replica can vote, and is part of an available quorum.</param>
/// <param name="Detail">A sentence that explains why the replica is ready or not ready.</param>
/// <param name="FaultTolerance">
/// How many more replicas may fail: the number of available replicas minus the quorum size. Peers against which this
/// replica has evidence of a fault are not counted. Negative only if the replica sees no quorum.
/// </param>
/// <param name="IsSafeToStop">
/// True if the cluster can work without this replica, because a quorum of its peers is available and connected to each
/// other. False while there is a <see cref="MembershipTableProblem"/>.
/// </param>
/// <param name="IsAheadOfQuorum">
/// True if a quorum of peers has stalled at a lower sequence number than this replica has executed. Those peers may
/// have lost data.
/// </param>
/// <param name="ClockOffsetSeconds">
/// How many seconds the replica's clock is ahead of the median of all known clocks. Negative if the clock is behind.
/// </param>
/// <param name="MaxClockSkewSeconds">
/// By how many seconds two clocks may differ, before one replica refuses the other's proposals.
/// </param>
/// <param name="AgreedTimeOffsetSeconds">
/// How many seconds the agreed time, which is the timestamp of the last executed batch, is ahead of the replica's
/// clock. 0 if the agreed time is not ahead.
/// </param>
/// <param name="Disk">
/// The disk that holds the replica's write-ahead log (its journal). Null if the replica keeps no journal.
/// </param>
/// <param name="Divergence">
/// The last checkpoint at which the replica's state differed from that of a quorum. Null if that has not happened since
/// the process started or the cluster's configuration last changed (which begins a new epoch).
/// </param>
/// <param name="MembershipTableProblem">
/// Reports that the replica's silo cannot read Orleans' membership table, or that the table has lost data. The silo
/// could then not rejoin its peers after a restart. Null if the table is intact, or the silos share no table.
/// </param>
/// <param name="ClientProblem">
/// The peers that the silo's own client has failed to reach for 20 s, although their links work. Null if there are
/// none, and outside a federation. Only members of the cluster can see this value.
/// </param>
/// <param name="Storage">The size and integrity of the replica's state. Null until the replica has started to run.</param>
/// <param name="OldestWork">
/// The reminder, one-way call, stream item or callback that has been due longest, including the time of its retries.
/// Null if none is due.
/// </param>
/// <param name="OldestHeld">Work held for an index, a migration or another build. Its name states why. Null for none.</param>
/// <param name="FailedWork">The one-way calls and stream items that have failed, and wait for a member. Null for none.</param>
/// <param name="StreamGaps">
/// The subscriptions that have missed items, because there was no room to keep those. Null for none.
/// </param>
/// <param name="OldestRequest">The oldest unanswered request from a grain to an external system. Null if there is none.</param>
/// <param name="UnindexedGrains">
/// The grains missing from indexes after a getter or migration failed, summed. Null for none.
/// </param>
/// <param name="UnmigratedGrains">
/// For how many grains a migration or the purge of retired values has failed. Null for none.
/// </param>
/// <param name="FullBatchVoteSeconds">
/// The shortest time in seconds from a proposal to a quorum of votes, if at least half of this replica's last batches
/// were full and the options for distant members would enlarge them. Otherwise null, as also after a minute.
/// </param>
[Experimental("PBFT902")]
public sealed record ReplicaHealthDocument(
    bool IsReady,
    string Detail,
    int FaultTolerance,
    bool IsSafeToStop,
    bool IsAheadOfQuorum = false,
    double ClockOffsetSeconds = 0,
    double MaxClockSkewSeconds = 0,
    double AgreedTimeOffsetSeconds = 0,
    DiskHealthDocument? Disk = null,
    DivergenceDocument? Divergence = null,
    string? MembershipTableProblem = null,
    string? ClientProblem = null,
    StateStorageDocument? Storage = null,
    WaitingWorkDocument? OldestWork = null,
    WaitingWorkDocument? OldestHeld = null,
    long? FailedWork = null,
    long? StreamGaps = null,
    WaitingWorkDocument? OldestRequest = null,
    long? UnindexedGrains = null,
    long? UnmigratedGrains = null,
    double? FullBatchVoteSeconds = null
)
{
    /// <summary>
    /// Names some scheduled work that has failed and is tried again, with its last error. Null if there is none. Only
    /// members of the cluster can see the name and the error.
    /// </summary>
    public string? RetriedWork { get; init; }

    /// <summary>The other replicas, in the order of their ids.</summary>
    public IReadOnlyList<PeerHealthDocument> Peers
    {
        get => field ?? [];
        init;
    }

    /// <summary>
    /// The newest problem of each <see cref="CallProblemDocument.Kind"/> in the last hour. A restart or a new epoch
    /// empties the list. Only members of the cluster can see the names of the calls.
    /// </summary>
    public IReadOnlyList<CallProblemDocument> CallProblems
    {
        get => field ?? [];
        init;
    }

    /// <summary>Up to 16 clients that were throttled for at least 1 s, most recently within the last 10 s.</summary>
    public IReadOnlyList<ThrottleDocument> Throttles
    {
        get => field ?? [];
        init;
    }

    /// <summary>The grain calls that the replica's silo refuses now.</summary>
    public IReadOnlyList<QuarantineDocument> Quarantines
    {
        get => field ?? [];
        init;
    }
}

/// <summary>Work of the replicated grains that has not been done yet (see <c>pbft docs health</c>).</summary>
/// <param name="AgeSeconds">How many seconds the work has waited, by the replica's clock.</param>
/// <param name="Name">
/// The grain type and method, or the class of a request and the members that it waits for. Only members of the cluster
/// can see this value.
/// </param>
[Experimental("PBFT902")]
public sealed record WaitingWorkDocument(double AgeSeconds, string? Name = null);

/// <summary>The size and integrity of one replica's stored state (see <c>pbft docs storage</c>).</summary>
/// <param name="SizeBytes">
/// How many bytes count against <see cref="QuotaBytes"/>: the keys and values that all services store, plus 14 bytes of
/// overhead for each key.
/// </param>
/// <param name="QuotaBytes">
/// The cluster's limit on the size of the state (the option <c>MaxStateMiB</c>), in bytes. From this size on, calls
/// that would make the state larger are refused.
/// </param>
/// <param name="MemberBytes">
/// How many bytes each member, and each further client in the cluster file, has added to the state with all its keys.
/// Null outside a federation.
/// </param>
/// <param name="MemberLimitBytes">Each member's quota for <see cref="MemberBytes"/>, in bytes. Null outside a federation.</param>
/// <param name="CallIdBytes">
/// About how many of <see cref="SizeBytes"/> are call ids and their results. Null without replicated grains.
/// </param>
/// <param name="CallIdForecastBytes">
/// The projected plateau of <see cref="CallIdBytes"/>, at the rate of about the last ten minutes. Too low for 10 s
/// after a restart or a new epoch. Null without replicated grains.
/// </param>
/// <param name="ClientNearCallIdLimit">
/// The id of an unnamed client that has used half of its call id quota. Null if none is known.
/// </param>
/// <param name="Ledger">
/// The log of executed operations, which does not count against the quota. Null if the cluster keeps no ledger.
/// </param>
/// <param name="Outbox">
/// How many requests from replicated grains to external systems are unanswered, by the name of the member
/// (organisation) that must handle them. Members without such requests are omitted. Null if the cluster has no
/// replicated grains.
/// </param>
/// <param name="IsDamaged">
/// True from the moment that the replica finds damage in its stored state until it has verified the whole state and
/// restored the missing parts.
/// </param>
/// <param name="Repairs">
/// How many times the replica has replaced damaged parts of its state, since the process started or the cluster's
/// configuration last changed.
/// </param>
/// <param name="TransferredBytes">
/// How many of the <see cref="TransferBytes"/> the replica has fetched, or found on its own disk.
/// </param>
/// <param name="TransferBytes">
/// The size in bytes of the state that the replica is fetching or verifying. 0 while the size is unknown, and null if
/// no such work is in progress.
/// </param>
[Experimental("PBFT902")]
public sealed record StateStorageDocument(
    long SizeBytes,
    long QuotaBytes,
    IReadOnlyDictionary<string, long>? MemberBytes = null,
    long? MemberLimitBytes = null,
    long? CallIdBytes = null,
    long? CallIdForecastBytes = null,
    string? ClientNearCallIdLimit = null,
    LedgerDocument? Ledger = null,
    IReadOnlyDictionary<string, int>? Outbox = null,
    bool IsDamaged = false,
    long Repairs = 0,
    long? TransferredBytes = null,
    long? TransferBytes = null
);

/// <summary>One replica's ledger, which has an entry for each ordered operation (see <c>pbft docs receipts</c>).</summary>
/// <param name="Count">The number of entries ever appended, including dropped entries.</param>
/// <param name="First">The index of the oldest retained entry.</param>
/// <param name="SizeBytes">The size of the retained entries, in bytes.</param>
/// <param name="RetentionBytes">
/// The cluster's limit on the size of the ledger (the option <c>LedgerMiB</c>), in bytes. Beyond this size, the oldest
/// entries are dropped.
/// </param>
[Experimental("PBFT902")]
public sealed record LedgerDocument(long Count, long First, long SizeBytes, long RetentionBytes);

/// <summary>What a replica knows of one peer.</summary>
/// <param name="Id">The peer's id.</param>
/// <param name="State">
/// Available, Silent, OneWay, ClockSkew or OutOfSync, as this replica observes. The peer itself may report that it is
/// fetching the state, because it lags (Behind) or because its state differs from a quorum's (Diverged). It reports
/// Split if it has stopped because no quorum could agree on a checkpoint.
/// </param>
/// <param name="IsAccused">
/// True if this replica has found evidence that the peer is faulty, in this epoch and since the process started.
/// </param>
/// <param name="ClockOffsetSeconds">
/// How many seconds the peer's clock is ahead of the median. Null if the peer is silent, or has only just made contact.
/// </param>
/// <param name="LinkProblem">
/// Describes a problem with the TLS connection to the peer, or is null. Only a federation (independent silos with one
/// replica each) has such connections, and only the organisations that run its replicas can see this value.
/// </param>
[Experimental("PBFT902")]
public sealed record PeerHealthDocument(
    int Id,
    string State,
    bool IsAccused = false,
    double? ClockOffsetSeconds = null,
    string? LinkProblem = null
)
{
    /// <summary>The <see cref="State"/> of a peer that counts towards a quorum.</summary>
    public const string Available = "Available";

    /// <summary>The <see cref="State"/> of a peer from which no message has arrived recently.</summary>
    public const string Silent = "Silent";

    /// <summary>The <see cref="State"/> of a peer whose messages arrive, but which receives nothing from this replica.</summary>
    public const string OneWay = "OneWay";

    /// <summary>The <see cref="State"/> of a peer whose clock is too far from this replica's.</summary>
    public const string ClockSkew = "ClockSkew";

    /// <summary>The <see cref="State"/> of a peer that is in another view, or far ahead or behind.</summary>
    public const string OutOfSync = "OutOfSync";
}

/// <summary>The disk that stores a replica's journal.</summary>
/// <param name="AvailableBytes">The free space in bytes. Null if the operating system does not report it.</param>
/// <param name="CapacityBytes">The size of the disk in bytes. Null if the operating system does not report the size.</param>
/// <param name="FlushSeconds">
/// The median duration of the last nine flushes in seconds, regardless of their age. 0 until five flushes have been
/// measured.
/// </param>
/// <param name="FlushWaitSeconds">How many seconds the flush under way has lasted; 0 if there is none.</param>
[Experimental("PBFT902")]
public sealed record DiskHealthDocument(
    long? AvailableBytes = null,
    long? CapacityBytes = null,
    double FlushSeconds = 0,
    double FlushWaitSeconds = 0
);

/// <summary>A checkpoint at which a replica's state differed from that of a quorum.</summary>
/// <param name="Sequence">The checkpoint's sequence number.</param>
/// <param name="Names">
/// The first grains or keys that differed, separated by commas. Null until the replica has fetched the quorum's state.
/// Only members of the cluster can see this value.
/// </param>
[Experimental("PBFT902")]
public sealed record DivergenceDocument(long Sequence, string? Names = null);
