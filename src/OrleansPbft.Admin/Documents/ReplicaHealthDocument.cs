using System.Diagnostics.CodeAnalysis;

namespace OrleansPbft.Admin;

/// <summary>A replica's report on its own health and on the health of its peers (see <c>pbft docs health</c>).</summary>
[Experimental("PBFT902")]
public sealed record ReplicaHealthDocument
{
    /// <summary>True if the replica can vote, and is part of an available quorum.</summary>
    public required bool IsReady { get; init; }

    /// <summary>A sentence that explains why the replica is ready or not ready.</summary>
    public required string Detail { get; init; }

    /// <summary>
    /// How many more replicas may fail: the number of available replicas minus the quorum size. Peers against which
    /// this replica has evidence of a fault are not counted. Negative only if the replica sees no quorum.
    /// </summary>
    public required int FaultTolerance { get; init; }

    /// <summary>
    /// True if the cluster can work without this replica, because a quorum of its peers is available and connected to
    /// each other. False while there is a <see cref="MembershipTableProblem"/>.
    /// </summary>
    public required bool IsSafeToStop { get; init; }

    /// <summary>
    /// True if a quorum of peers has stalled at a lower sequence number than this replica has executed. Those peers may
    /// have lost data.
    /// </summary>
    public bool IsAheadOfQuorum { get; init; }

    /// <summary>
    /// How many seconds the replica's clock is ahead of the median of all known clocks. Negative if the clock is
    /// behind.
    /// </summary>
    public double ClockOffsetSeconds { get; init; }

    /// <summary>By how many seconds two clocks may differ, before one replica refuses the other's proposals.</summary>
    public double MaxClockSkewSeconds { get; init; }

    /// <summary>
    /// How many seconds the agreed time, which is the timestamp of the last executed batch, is ahead of the replica's
    /// clock. 0 if the agreed time is not ahead.
    /// </summary>
    public double AgreedTimeOffsetSeconds { get; init; }

    /// <summary>The other replicas, in the order of their ids.</summary>
    public IReadOnlyList<PeerHealthDocument> Peers
    {
        get => field ?? [];
        init;
    }

    /// <summary>
    /// The disk that holds the replica's write-ahead log (its journal). Null if the replica keeps no journal.
    /// </summary>
    public DiskHealthDocument? Disk { get; init; }

    /// <summary>
    /// The last checkpoint at which the replica's state differed from that of a quorum. Null if that has not happened
    /// since the process started or the cluster's configuration last changed (which begins a new epoch).
    /// </summary>
    public DivergenceDocument? Divergence { get; init; }

    /// <summary>
    /// Reports that the replica's silo cannot read Orleans' membership table, or that the table has lost data. The silo
    /// could then not rejoin its peers after a restart. Null if the table is intact, or the silos share no table.
    /// </summary>
    public string? MembershipTableProblem { get; init; }

    /// <summary>
    /// The peers that the silo's own client has failed to reach for 20 s, although their links work. Null if there
    /// are none, and outside a federation. Only members of the cluster can see this value.
    /// </summary>
    public string? ClientProblem { get; init; }

    /// <summary>The size and integrity of the replica's state. Null until the replica has started to run.</summary>
    public StateStorageDocument? Storage { get; init; }

    /// <summary>
    /// The reminder, one-way call, stream item or callback that has been due longest, including the time of its
    /// retries. Null if none is due.
    /// </summary>
    public WaitingWorkDocument? OldestWork { get; init; }

    /// <summary>Work held for an index, a migration or another build. Its name states why. Null for none.</summary>
    public WaitingWorkDocument? OldestHeld { get; init; }

    /// <summary>The one-way calls and stream items that have failed, and wait for a member. Null for none.</summary>
    public long? FailedWork { get; init; }

    /// <summary>The subscriptions that have missed items, because there was no room to keep those. Null for none.</summary>
    public long? StreamGaps { get; init; }

    /// <summary>The oldest unanswered request from a grain to an external system. Null if there is none.</summary>
    public WaitingWorkDocument? OldestRequest { get; init; }

    /// <summary>The grains missing from indexes after a getter or migration failed, summed. Null for none.</summary>
    public long? UnindexedGrains { get; init; }

    /// <summary>For how many grains a migration or the purge of retired values has failed. Null for none.</summary>
    public long? UnmigratedGrains { get; init; }

    /// <summary>
    /// The shortest time in seconds from a proposal to a quorum of votes, if at least half of this replica's last batches
    /// were full and the options for distant members would enlarge them. Otherwise null, as also after a minute.
    /// </summary>
    public double? FullBatchVoteSeconds { get; init; }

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
[Experimental("PBFT902")]
public sealed record WaitingWorkDocument
{
    /// <summary>How many seconds the work has waited, by the replica's clock.</summary>
    public required double AgeSeconds { get; init; }

    /// <summary>
    /// The grain type and method, or the class of a request and the members that it waits for. Only members of the
    /// cluster can see this value.
    /// </summary>
    public string? Name { get; init; }
}

/// <summary>The size and integrity of one replica's stored state (see <c>pbft docs storage</c>).</summary>
[Experimental("PBFT902")]
public sealed record StateStorageDocument
{
    /// <summary>
    /// How many bytes count against <see cref="QuotaBytes"/>: the keys and values that all services store, plus 14
    /// bytes of overhead for each key.
    /// </summary>
    public required long SizeBytes { get; init; }

    /// <summary>
    /// The cluster's limit on the size of the state (the option <c>MaxStateMiB</c>), in bytes. From this size on, calls
    /// that would make the state larger are refused.
    /// </summary>
    public required long QuotaBytes { get; init; }

    /// <summary>
    /// How many bytes each member, and each further client in the cluster file, has added to the state with all its
    /// keys. Null outside a federation.
    /// </summary>
    public IReadOnlyDictionary<string, long>? MemberBytes { get; init; }

    /// <summary>Each member's quota for <see cref="MemberBytes"/>, in bytes. Null outside a federation.</summary>
    public long? MemberLimitBytes { get; init; }

    /// <summary>About how many of <see cref="SizeBytes"/> are call ids and their results. Null without replicated grains.</summary>
    public long? CallIdBytes { get; init; }

    /// <summary>
    /// The projected plateau of <see cref="CallIdBytes"/>, at the rate of about the last ten minutes. Too low for 10 s
    /// after a restart or a new epoch. Null without replicated grains.
    /// </summary>
    public long? CallIdForecastBytes { get; init; }

    /// <summary>The id of an unnamed client that has used half of its call id quota. Null if none is known.</summary>
    public string? ClientNearCallIdLimit { get; init; }

    /// <summary>
    /// The log of executed operations, which does not count against the quota. Null if the cluster keeps no ledger.
    /// </summary>
    public LedgerDocument? Ledger { get; init; }

    /// <summary>
    /// How many requests from replicated grains to external systems are unanswered, by the name of the member
    /// (organisation) that must handle them. Members without such requests are omitted. Null if the cluster has no
    /// replicated grains.
    /// </summary>
    public IReadOnlyDictionary<string, int>? Outbox { get; init; }

    /// <summary>
    /// True from the moment that the replica finds damage in its stored state until it has verified the whole state and
    /// restored the missing parts.
    /// </summary>
    public bool IsDamaged { get; init; }

    /// <summary>
    /// How many times the replica has replaced damaged parts of its state, since the process started or the cluster's
    /// configuration last changed.
    /// </summary>
    public long Repairs { get; init; }

    /// <summary>
    /// How many of the <see cref="TransferBytes"/> the replica has fetched, or found on its own disk.
    /// </summary>
    public long? TransferredBytes { get; init; }

    /// <summary>
    /// The size in bytes of the state that the replica is fetching or verifying. 0 while the size is unknown, and null
    /// if no such work is in progress.
    /// </summary>
    public long? TransferBytes { get; init; }
}

/// <summary>One replica's ledger, which has an entry for each ordered operation (see <c>pbft docs receipts</c>).</summary>
[Experimental("PBFT902")]
public sealed record LedgerDocument
{
    /// <summary>The number of entries ever appended, including dropped entries.</summary>
    public required long Count { get; init; }

    /// <summary>The index of the oldest retained entry.</summary>
    public required long First { get; init; }

    /// <summary>The size of the retained entries, in bytes.</summary>
    public required long SizeBytes { get; init; }

    /// <summary>
    /// The cluster's limit on the size of the ledger (the option <c>LedgerMiB</c>), in bytes. Beyond this size, the
    /// oldest entries are dropped.
    /// </summary>
    public required long RetentionBytes { get; init; }
}

/// <summary>What a replica knows of one peer.</summary>
[Experimental("PBFT902")]
public sealed record PeerHealthDocument
{
    /// <summary>The <see cref="State"/> of a peer that counts towards a quorum.</summary>
    public const string Available = "Available";

    /// <summary>The <see cref="State"/> of a peer from which no message has arrived recently.</summary>
    public const string Silent = "Silent";

    /// <summary>
    /// The <see cref="State"/> of a peer whose messages arrive, but which receives nothing from this replica.
    /// </summary>
    public const string OneWay = "OneWay";

    /// <summary>The <see cref="State"/> of a peer whose clock is too far from this replica's.</summary>
    public const string ClockSkew = "ClockSkew";

    /// <summary>The <see cref="State"/> of a peer that is in another view, or far ahead or behind.</summary>
    public const string OutOfSync = "OutOfSync";

    /// <summary>The peer's id.</summary>
    public required int Id { get; init; }

    /// <summary>
    /// Available, Silent, OneWay, ClockSkew or OutOfSync, as this replica observes. The peer itself may report that it
    /// is fetching the state, because it lags (Behind) or because its state differs from a quorum's (Diverged).
    /// It reports Split if it has stopped because no quorum could agree on a checkpoint.
    /// </summary>
    public required string State { get; init; }

    /// <summary>
    /// True if this replica has found evidence that the peer is faulty, in this epoch and since the process started.
    /// </summary>
    public bool IsAccused { get; init; }

    /// <summary>
    /// How many seconds the peer's clock is ahead of the median. Null if the peer is silent, or has only just made
    /// contact.
    /// </summary>
    public double? ClockOffsetSeconds { get; init; }

    /// <summary>
    /// Describes a problem with the TLS connection to the peer, or is null. Only a federation (independent silos with
    /// one replica each) has such connections, and only the organisations that run its replicas can see this value.
    /// </summary>
    public string? LinkProblem { get; init; }
}

/// <summary>The disk that stores a replica's journal.</summary>
[Experimental("PBFT902")]
public sealed record DiskHealthDocument
{
    /// <summary>The free space in bytes. Null if the operating system does not report it.</summary>
    public long? AvailableBytes { get; init; }

    /// <summary>The size of the disk in bytes. Null if the operating system does not report the size.</summary>
    public long? CapacityBytes { get; init; }

    /// <summary>
    /// The median duration of the last nine flushes in seconds, regardless of their age. 0 until five flushes have been
    /// measured.
    /// </summary>
    public double FlushSeconds { get; init; }

    /// <summary>How many seconds the flush under way has lasted; 0 if there is none.</summary>
    public double FlushWaitSeconds { get; init; }
}

/// <summary>A checkpoint at which a replica's state differed from that of a quorum.</summary>
[Experimental("PBFT902")]
public sealed record DivergenceDocument
{
    /// <summary>The checkpoint's sequence number.</summary>
    public required long Sequence { get; init; }

    /// <summary>
    /// The first grains or keys that differed, separated by commas. Null until the replica has fetched the quorum's
    /// state. Only members of the cluster can see this value.
    /// </summary>
    public string? Names { get; init; }
}
