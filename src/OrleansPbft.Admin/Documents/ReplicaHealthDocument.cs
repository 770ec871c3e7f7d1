using System.Diagnostics.CodeAnalysis;

namespace OrleansPbft.Admin;

/// <summary>What one replica knows of its own health and of its peers' (docs/guides/health.md).</summary>
[Experimental("PBFT902")]
public sealed record ReplicaHealthDocument
{
    /// <summary>True if it can vote, and a quorum that includes it is available.</summary>
    public required bool IsReady { get; init; }

    /// <summary>Says in a sentence why it is ready, or why not.</summary>
    public required string Detail { get; init; }

    /// <summary>
    /// How many more replicas may fail: the available ones that it does not accuse, less a quorum. Negative only if it
    /// knows of no quorum.
    /// </summary>
    public required int FaultTolerance { get; init; }

    /// <summary>True if a quorum of its peers is available, and they hear each other.</summary>
    public required bool IsSafeToStop { get; init; }

    /// <summary>
    /// True if a quorum of its peers has stayed behind what it has executed, so they may have lost that.
    /// </summary>
    public bool IsAheadOfQuorum { get; init; }

    /// <summary>
    /// How many seconds its clock is ahead of the median of all clocks that it knows. Negative if it is behind.
    /// </summary>
    public double ClockOffsetSeconds { get; init; }

    /// <summary>By how many seconds two clocks may differ, before one replica refuses the other's proposals.</summary>
    public double MaxClockSkewSeconds { get; init; }

    /// <summary>How many seconds the agreed time is ahead of its clock; 0 if it is not.</summary>
    public double AgreedTimeOffsetSeconds { get; init; }

    /// <summary>The other replicas, in the order of their ids.</summary>
    public IReadOnlyList<PeerHealthDocument> Peers
    {
        get => field ?? [];
        init;
    }

    /// <summary>The disk of its journal; null if it keeps none.</summary>
    public DiskHealthDocument? Disk { get; init; }

    /// <summary>
    /// The last time in this epoch and process that its state differed from the others'; null for never.
    /// </summary>
    public DivergenceDocument? Divergence { get; init; }

    /// <summary>How large its state is, and whether it is whole; null before its first step.</summary>
    public StateStorageDocument? Storage { get; init; }
}

/// <summary>The state of one replica (docs/guides/storage.md).</summary>
[Experimental("PBFT902")]
public sealed record StateStorageDocument
{
    /// <summary>
    /// How many bytes count against the quota: the keys and values of all services, and 14 for each entry.
    /// </summary>
    public required long SizeBytes { get; init; }

    /// <summary>
    /// The agreed <c>MaxStateMiB</c>, in bytes. From this size on, calls that would make the state larger are refused.
    /// </summary>
    public required long QuotaBytes { get; init; }

    /// <summary>The ledger, which does not count against the quota. Null if the cluster keeps none.</summary>
    public LedgerDocument? Ledger { get; init; }

    /// <summary>How many requests of the outbox wait for each member that has any. Null if there are no grains.</summary>
    public IReadOnlyDictionary<string, int>? Outbox { get; init; }

    /// <summary>
    /// True from when it finds damage, until it has verified all rows and saved those that it lacked.
    /// </summary>
    public bool IsDamaged { get; init; }

    /// <summary>How often it has repaired its state, in this epoch and process.</summary>
    public long Repairs { get; init; }

    /// <summary>How many of the <see cref="TransferBytes"/> it has fetched, or found on its own disk.</summary>
    public long? TransferredBytes { get; init; }

    /// <summary>The size of the state that it fetches or verifies; 0 until it knows. Null if it does neither.</summary>
    public long? TransferBytes { get; init; }
}

/// <summary>The ledger of one replica (docs/guides/receipts.md).</summary>
[Experimental("PBFT902")]
public sealed record LedgerDocument
{
    /// <summary>How many entries it has ever had.</summary>
    public required long Count { get; init; }

    /// <summary>The index of the oldest entry that it retains.</summary>
    public required long First { get; init; }

    /// <summary>How many bytes the retained entries take.</summary>
    public required long SizeBytes { get; init; }

    /// <summary>The agreed <c>LedgerMiB</c>, in bytes. Beyond this size, the oldest entries are dropped.</summary>
    public required long RetentionBytes { get; init; }
}

/// <summary>What a replica knows of one peer.</summary>
[Experimental("PBFT902")]
public sealed record PeerHealthDocument
{
    /// <summary>The <see cref="State"/> of a peer that counts for a quorum.</summary>
    public const string Available = "Available";

    /// <summary>The <see cref="State"/> of a peer from which nothing has come lately.</summary>
    public const string Silent = "Silent";

    /// <summary>The <see cref="State"/> of a peer that is heard, but does not hear this replica.</summary>
    public const string OneWay = "OneWay";

    /// <summary>The <see cref="State"/> of a peer whose clock is too far from this replica's.</summary>
    public const string ClockSkew = "ClockSkew";

    /// <summary>The <see cref="State"/> of a peer that is in another view, or far ahead or behind.</summary>
    public const string OutOfSync = "OutOfSync";

    /// <summary>The peer's id.</summary>
    public required int Id { get; init; }

    /// <summary>
    /// Available, Silent, OneWay, ClockSkew or OutOfSync. Or Behind or Diverged, if it says so itself.
    /// </summary>
    public required string State { get; init; }

    /// <summary>True if this replica has evidence that the peer is faulty, from this epoch and process.</summary>
    public bool IsAccused { get; init; }

    /// <summary>
    /// How many seconds its clock is ahead of the median; null if it is silent, or was only just heard.
    /// </summary>
    public double? ClockOffsetSeconds { get; init; }

    /// <summary>What is wrong with the links to it, in a federation; else null. Only members are told.</summary>
    public string? LinkProblem { get; init; }
}

/// <summary>The disk that has a replica's journal.</summary>
[Experimental("PBFT902")]
public sealed record DiskHealthDocument
{
    /// <summary>The bytes that the silo can still write; null if the system does not say.</summary>
    public long? AvailableBytes { get; init; }

    /// <summary>Its size in bytes; null if the system does not say.</summary>
    public long? CapacityBytes { get; init; }

    /// <summary>
    /// The median of the last nine flushes, in seconds, however long ago they were; 0 before the first.
    /// </summary>
    public double FlushSeconds { get; init; }

    /// <summary>How many seconds the flush under way has lasted; 0 if there is none.</summary>
    public double FlushWaitSeconds { get; init; }
}

/// <summary>A checkpoint at which a replica had another state than a quorum.</summary>
[Experimental("PBFT902")]
public sealed record DivergenceDocument
{
    /// <summary>The checkpoint's sequence number.</summary>
    public required long Sequence { get; init; }

    /// <summary>
    /// The first grains or keys that differed, with commas. Null until the replica has fetched the right state. Only
    /// members are told.
    /// </summary>
    public string? Names { get; init; }
}
