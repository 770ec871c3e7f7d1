using System.Runtime.CompilerServices;
using static OrleansPbft.Core.ProtocolEventKind;

namespace OrleansPbft.Core;

/// <summary>What a machine reports to people and instruments.</summary>
internal enum ProtocolEventKind : byte
{
    /// <summary>Not an event.</summary>
    None = 0,

    /// <summary>The leader proposed a batch.</summary>
    Proposed,

    /// <summary>A proposal was accepted into the log.</summary>
    PrePrepared,

    Prepared,

    Committed,

    /// <summary>The batch at n was executed.</summary>
    Executed,

    /// <summary>The checkpoint at n became stable.</summary>
    CheckpointStable,

    /// <summary>An input was ignored, for an <see cref="ProtocolEvent.IgnoreReason"/>.</summary>
    Ignored,

    /// <summary>A request or read was refused because too many <see cref="ProtocolEvent.Requests"/> wait.</summary>
    RefusedBusy,

    /// <summary>Missing messages were resent to <see cref="ProtocolEvent.About"/>.</summary>
    Resent,

    /// <summary>
    /// This replica begins to fetch the state at n: its peers dropped log that it still needs, or its own state is
    /// wrong.
    /// </summary>
    TransferStarted,

    /// <summary>The state at n was fetched and saved.</summary>
    TransferCompleted,

    /// <summary>
    /// A donor did not answer in time, sent something wrong, or no longer has the state. Others are asked for its
    /// chunks.
    /// </summary>
    DonorDropped,

    /// <summary>This replica's state differs from what q replicas certified.</summary>
    StateDiverged,

    /// <summary>This replica suspects the view, for a <see cref="ProtocolEvent.SuspicionCause"/>.</summary>
    Suspected,

    /// <summary>This replica left the view before v.</summary>
    ViewChangeStarted,

    /// <summary>View v is active here. n is its starting checkpoint.</summary>
    ViewEntered,

    /// <summary>This replica asked <see cref="ProtocolEvent.About"/> for a batch that it lacks.</summary>
    BatchFetched,

    /// <summary>
    /// This replica's state was wrong at n. <see cref="ProtocolEvent.Detail"/> names entries that differ from the state
    /// that it fetched instead.
    /// </summary>
    DifferenceFound,

    /// <summary>
    /// The replicas have so many different states at n that q equal ones are impossible. More than f are faulty, or the
    /// service is not deterministic.
    /// </summary>
    StatesDiffer,

    /// <summary>This replica has given up all views up to v. It works on until q replicas have done so.</summary>
    ViewGivenUp,

    /// <summary>
    /// The batch at n deferred requests. <see cref="ProtocolEvent.Detail"/> names one of their clients.
    /// </summary>
    Deferred,

    /// <summary>This replica verifies all ranges at n. <see cref="ProtocolEvent.Detail"/> says what is damaged.</summary>
    StateDamaged,

    /// <summary>All ranges of the state at n are there again, and saved.</summary>
    StateRepaired,
}

/// <summary>Why a replica suspects a view.</summary>
internal enum SuspicionCause : byte
{
    None = 0,

    /// <summary>Nothing was executed for the request time-out, although a request waited.</summary>
    NoProgress,

    /// <summary>The primary's term is over. This is the planned rotation, and no fault.</summary>
    TermEnded,

    /// <summary>The primary was caught equivocating.</summary>
    Equivocation,

    /// <summary>The new view did not begin, or made no progress, in time.</summary>
    NewViewOverdue,

    /// <summary>The primary has given up its own view, usually because it is shutting down.</summary>
    PrimaryResigned,

    /// <summary>The connection to the primary was lost, and a new one was refused.</summary>
    PrimaryGone,

    /// <summary>Nothing came from the primary for too long while a request waited.</summary>
    PrimarySilent,

    /// <summary>This replica is the primary, and its flushes are much slower than those of its peers.</summary>
    SlowDisk,
}

/// <summary>Why an input had no effect. Each reason is counted by its name.</summary>
internal enum IgnoreReason : byte
{
    /// <summary>Not ignored.</summary>
    None = 0,

    /// <summary>Another view than the current one.</summary>
    OtherView,

    /// <summary>At or below the stable checkpoint.</summary>
    BelowWindow,

    /// <summary>Beyond the sequence numbers for which anything is kept.</summary>
    AboveWindow,

    /// <summary>The same vote, proposal or checkpoint again.</summary>
    Duplicate,

    /// <summary>It names a replica that is not in the cluster.</summary>
    UnknownReplica,

    /// <summary>The sender may not send this kind.</summary>
    WrongSender,

    /// <summary>It contradicts what the same replica said before; evidence was kept.</summary>
    Contradiction,

    /// <summary>The proposed timestamp is too far from this replica's clock.</summary>
    TimestampOutOfBounds,

    /// <summary>A request's shape is outside the configured limits, or the log has no room for a proposal.</summary>
    OutOfLimits,

    /// <summary>The sequence is not a multiple of the checkpoint interval.</summary>
    NotACheckpoint,

    /// <summary>The request is waiting already.</summary>
    AlreadyPending,

    /// <summary>The sender was answered a moment ago.</summary>
    TooSoon,

    /// <summary>This role does not take this kind of input.</summary>
    WrongRole,

    /// <summary>A NEW-VIEW that does not follow from its VIEW-CHANGEs; evidence was kept.</summary>
    WrongNewView,

    /// <summary>A batch that was not asked for, or that this replica does not have.</summary>
    NotWanted,

    /// <summary>A proposal with a request that this replica could not verify; evidence was kept.</summary>
    UnauthenticatedRequest,
}

/// <summary>Something that happened, for logs, traces and metrics. Nothing in the protocol depends on one.</summary>
/// <param name="About">The replica that it concerns, if any.</param>
/// <param name="RawValue">The value of whichever typed property the kind has, for observers that store events.</param>
/// <param name="Batch">The batch, with <see cref="ProtocolEventKind.Proposed"/>, PrePrepared and Executed.</param>
internal readonly record struct ProtocolEvent(
    ProtocolEventKind Kind,
    View View,
    SequenceNumber Sequence,
    Digest Digest,
    ReplicaId About,
    long RawValue,
    Batch? Batch,
    string? Detail = null
)
{
    /// <summary>How many requests were in the batch, were deferred, or were waiting when one was refused.</summary>
    public long Requests => ValueIf(Kind is Proposed or PrePrepared or Executed or Deferred or RefusedBusy);

    public long ResentMessages => ValueIf(Kind is Resent);

    public long FetchedBytes => ValueIf(Kind is TransferCompleted);

    public long FetchedChunks => ValueIf(Kind is StateRepaired);

    public long Reproposals => ValueIf(Kind is ViewEntered);

    public IgnoreReason IgnoreReason => (IgnoreReason)ValueIf(Kind is Ignored);

    /// <summary>This replica's own cause. It may have none for giving up a view.</summary>
    public SuspicionCause SuspicionCause => (SuspicionCause)ValueIf(Kind is Suspected or ViewGivenUp);

    // The generated one would read every property.
    public override string ToString() => $"{Kind} {View} {Sequence} d:{Digest} {About} {RawValue} {Detail}";

    private long ValueIf(bool hasIt, [CallerMemberName] string property = "") =>
        hasIt ? RawValue : throw new InvalidOperationException($"An event of kind {Kind} has no {property}.");
}
