using static OrleansPbft.Core.ProtocolEventKind;

namespace OrleansPbft.Core;

/// <summary>
/// The events that a replica reports for logs, traces and metrics. An event's sequence number names the batch,
/// checkpoint or state that it is about.
/// </summary>
internal enum ProtocolEventKind : byte
{
    /// <summary>Not an event.</summary>
    None = 0,

    /// <summary>This replica, as the primary, proposed a batch.</summary>
    Proposed,

    /// <summary>A proposal was accepted into the log.</summary>
    PrePrepared,

    Prepared,

    Committed,

    /// <summary>A batch was executed.</summary>
    Executed,

    /// <summary>A checkpoint became stable.</summary>
    CheckpointStable,

    /// <summary>An input was ignored, for an <see cref="ProtocolEvent.IgnoreReason"/>.</summary>
    Ignored,

    /// <summary>A request or read was refused because too many <see cref="ProtocolEvent.Requests"/> wait.</summary>
    RefusedBusy,

    /// <summary>Missing messages were resent to <see cref="ProtocolEvent.About"/>.</summary>
    Resent,

    /// <summary>
    /// This replica begins to fetch a state: its peers have dropped batches that it still needs, or its own state is
    /// wrong.
    /// </summary>
    TransferStarted,

    /// <summary>A state was fetched and saved.</summary>
    TransferCompleted,

    /// <summary>
    /// During a state transfer, a peer did not answer in time, sent something wrong, or no longer has the state. Other
    /// peers are asked for those chunks instead.
    /// </summary>
    DonorDropped,

    /// <summary>This replica's state differs from the state that a quorum certified.</summary>
    StateDiverged,

    /// <summary>This replica wants to replace the view's primary, for a <see cref="ProtocolEvent.SuspicionCause"/>.</summary>
    Suspected,

    /// <summary>This replica has left all views before the event's view.</summary>
    ViewChangeStarted,

    /// <summary>The event's view is now active at this replica. The sequence number is the view's starting checkpoint.</summary>
    ViewEntered,

    /// <summary>This replica asked <see cref="ProtocolEvent.About"/> for a batch that it lacks.</summary>
    BatchFetched,

    /// <summary>
    /// After <see cref="StateDiverged"/>, this replica has replaced its state with a certified state from its peers.
    /// <see cref="ProtocolEvent.Detail"/> lists the first few keys of the application's data whose contents differ
    /// between the two states, to help the operator find the cause.
    /// </summary>
    DifferenceFound,

    /// <summary>
    /// The replicas have so many different states at a checkpoint that no quorum can agree. More than f replicas are
    /// faulty, for example because of a bug in a built-in service.
    /// </summary>
    StatesDiffer,

    /// <summary>
    /// This replica has permanently voted to end the event's view and all earlier views. It keeps sending PREPARE and
    /// COMMIT until a quorum has done the same.
    /// </summary>
    ViewGivenUp,

    /// <summary>
    /// Some requests of a batch were not executed, because a limit on work or memory was reached, and must be ordered
    /// again. <see cref="ProtocolEvent.Detail"/> names one of their clients.
    /// </summary>
    Deferred,

    /// <summary>
    /// This replica has found damage in its stored state, and now compares the whole state with its certified digest,
    /// one range at a time. <see cref="ProtocolEvent.Detail"/> says what is damaged.
    /// </summary>
    StateDamaged,

    /// <summary>All key ranges of the damaged state are intact again, and saved.</summary>
    StateRepaired,

    /// <summary>This replica begins a draft's trial. The event has the draft's digest and slot.</summary>
    TrialStarted,

    /// <summary>This replica has ended its trial of the draft with this digest, for slot n.</summary>
    Endorsed,

    /// <summary>This replica could not finish a call of slot n, or a read. The detail names the call and the reason.</summary>
    CallAbandoned,

    /// <summary>Slot n has another outcome than this replica computed. The detail names the call and the difference.</summary>
    Outvoted,

    /// <summary>A call of slot n has failed, because the replicas computed different outcomes. The detail names the call.</summary>
    NotAgreed,

    /// <summary>Follows <see cref="NotAgreed"/>. The detail says how a peer's outcome differs from this replica's.</summary>
    OutcomesDiffer,

    /// <summary>A call of slot n has failed, because too few replicas could finish it. The detail names the call.</summary>
    NotFinished,

    /// <summary>This replica, as the primary, has ended the batch of slot n at a <see cref="ProtocolEvent.Limit"/>.</summary>
    BatchFull,
}

/// <summary>Why a replica suspects a view.</summary>
internal enum SuspicionCause : byte
{
    None = 0,

    /// <summary>Nothing was executed for <c>RequestTimeout</c>, although a request waited.</summary>
    NoProgress,

    /// <summary>The primary's term is over. This is the planned rotation, and no fault.</summary>
    TermEnded,

    /// <summary>The primary signed two proposals for one slot, or an invalid NEW-VIEW.</summary>
    Equivocation,

    /// <summary>The new view did not begin, or made no progress, in time.</summary>
    NewViewOverdue,

    /// <summary>
    /// The primary has given up its own view, usually because it is shutting down. Late in its term and under load,
    /// that counts as <c>TermEnded</c>.
    /// </summary>
    PrimaryResigned,

    /// <summary>The connection to the primary was lost, and a new one was refused.</summary>
    PrimaryGone,

    /// <summary>Nothing came from the primary for <c>SilenceTimeout</c>, although a request waited.</summary>
    PrimarySilent,

    /// <summary>
    /// This replica, as the primary, resigned because its disk is much slower than its peers'. They report
    /// <c>PrimaryResigned</c>.
    /// </summary>
    SlowDisk,
}

/// <summary>Why a replica ignored an input. Each reason is counted by its name.</summary>
internal enum IgnoreReason : byte
{
    /// <summary>Not ignored.</summary>
    None = 0,

    /// <summary>The message is for another view than the current view.</summary>
    OtherView,

    /// <summary>The sequence number is at or below the stable checkpoint.</summary>
    BelowWindow,

    /// <summary>The sequence number is too far ahead for the log to buffer the message.</summary>
    AboveWindow,

    /// <summary>The same vote, proposal or checkpoint again.</summary>
    Duplicate,

    /// <summary>The sender is not one of this replica's peers.</summary>
    UnknownReplica,

    /// <summary>The sender may not send this kind.</summary>
    WrongSender,

    /// <summary>The message contradicts an earlier message of the same replica. Evidence was reported.</summary>
    Contradiction,

    /// <summary>The proposed timestamp is too far from this replica's clock.</summary>
    TimestampOutOfBounds,

    /// <summary>A request's shape is outside the configured limits, or the log has no room for a proposal.</summary>
    OutOfLimits,

    /// <summary>The sequence is not a multiple of the checkpoint interval.</summary>
    NotACheckpoint,

    /// <summary>The request is waiting already.</summary>
    AlreadyPending,

    /// <summary>The sender has asked again too soon after its last answer.</summary>
    TooSoon,

    /// <summary>A replica does not handle this kind of input, such as a REPLY that is meant for a client.</summary>
    WrongRole,

    /// <summary>A NEW-VIEW that does not follow from its VIEW-CHANGEs; evidence was kept.</summary>
    WrongNewView,

    /// <summary>A batch that was not asked for, or that this replica does not have.</summary>
    NotWanted,

    /// <summary>A proposal with a request that this replica could not verify; evidence was kept.</summary>
    UnauthenticatedRequest,
}

/// <summary>A protocol event, for logs, traces and metrics. Nothing in the protocol depends on these events.</summary>
/// <param name="About">The replica that the event concerns, if any.</param>
/// <param name="RawValue">
/// The number behind the typed property of this kind of event, such as <see cref="Requests"/>. It is for observers that
/// store events.
/// </param>
/// <param name="Batch">The batch, with <see cref="ProtocolEventKind.Proposed"/>, PrePrepared and Executed.</param>
/// <param name="Call">
/// The calls, with <see cref="ProtocolEventKind.NotAgreed"/>, NotFinished, OutcomesDiffer, Outvoted and CallAbandoned.
/// </param>
internal readonly record struct ProtocolEvent(
    ProtocolEventKind Kind,
    View View,
    SequenceNumber Sequence,
    Digest Digest,
    ReplicaId About,
    long RawValue,
    Batch? Batch,
    string? Detail = null,
    CallReport? Call = null
)
{
    /// <summary>How many requests were in the batch, were deferred, or were waiting when one was refused.</summary>
    public long Requests => ValueIf(Kind is Proposed or PrePrepared or Executed or Deferred or RefusedBusy);

    public long ResentMessages => ValueIf(Kind is Resent);

    public long FetchedBytes => ValueIf(Kind is TransferCompleted);

    public long FetchedChunks => ValueIf(Kind is StateRepaired);

    public long Reproposals => ValueIf(Kind is ViewEntered);

    public BatchLimit Limit => (BatchLimit)ValueIf(Kind is BatchFull);

    public IgnoreReason IgnoreReason => (IgnoreReason)ValueIf(Kind is Ignored);

    /// <summary>
    /// Why this replica suspects the view. The cause is <c>None</c> if it gave up the view only because its peers
    /// suspect the view.
    /// </summary>
    public SuspicionCause SuspicionCause => (SuspicionCause)ValueIf(Kind is Suspected or ViewGivenUp);

    // The compiler's ToString would read every property, and the properties of other kinds throw.
    public override string ToString() => $"{Kind} {View} {Sequence} d:{Digest} {About} {RawValue} {Detail}";

    private long ValueIf(bool hasIt, [CallerMemberName] string property = "") =>
        hasIt ? RawValue : throw new InvalidOperationException($"An event of kind {Kind} has no {property}.");
}
