namespace OrleansPbft.Simulator;

/// <summary>
/// The events that a simulation counts to measure its coverage. A sweep of seeds proves nothing about an event that
/// never occurred.
/// </summary>
internal enum Occurrence
{
    /// <summary>A batch was executed by one honest replica.</summary>
    BatchesExecuted,

    /// <summary>An executed batch had more than one request.</summary>
    BatchesOfSeveralExecuted,

    /// <summary>An operation was applied by one honest replica.</summary>
    OperationsApplied,

    /// <summary>One honest replica's execution was compared with that of another.</summary>
    ExecutionsCompared,

    /// <summary>One honest replica's state digest was compared with that of another.</summary>
    DigestsCompared,

    /// <summary>A checkpoint became stable at an honest replica.</summary>
    CheckpointsStable,

    /// <summary>A client accepted a result after f + 1 equal replies.</summary>
    ResultsAccepted,

    /// <summary>A client accepted a read that was not ordered.</summary>
    ReadsAccepted,

    /// <summary>A client accepted a read that only f + 1 replicas had executed.</summary>
    PartialReadsAccepted,

    ReadsAskedAgain,

    /// <summary>A client's read had to be ordered after all.</summary>
    ReadsOrdered,

    /// <summary>An accepted result was compared with the model's.</summary>
    ResultsCompared,

    /// <summary>All calls on a set of keys were found to be linearizable.</summary>
    HistoriesLinearized,

    /// <summary>A call found its place in an order that explains all results.</summary>
    CallsLinearized,

    /// <summary>A linearizability check included a call that never got an answer.</summary>
    OpenCallsConsidered,

    /// <summary>A client was told that its session had expired, and sent the request again in a new one.</summary>
    SessionsExpired,

    /// <summary>
    /// A client was refused, and cannot know the outcome: its clock is wrong, or its session was removed.
    /// </summary>
    SessionsLost,

    ClientRetransmissions,

    /// <summary>A replica answered a request from its reply cache.</summary>
    AnsweredFromCache,

    /// <summary>A later batch had a request that was executed before, and it was not executed again.</summary>
    OrderedTwiceExecutedOnce,

    RefusedBusy,

    /// <summary>
    /// A request was ordered but not executed, because its client had caused enough work in that batch.
    /// </summary>
    RequestsDeferred,

    /// <summary>A backup passed a request on to the primary.</summary>
    RequestsRelayed,

    /// <summary>A replica without progress sent a STATUS.</summary>
    StatusesSent,

    /// <summary>A replica repeated messages that a peer lacked.</summary>
    Resent,

    /// <summary>A duplicate vote, proposal or checkpoint was ignored.</summary>
    DuplicatesIgnored,

    BelowWindowIgnored,

    /// <summary>A vote arrived before its proposal, and was kept.</summary>
    VotesBeforeProposal,

    /// <summary>A replica executed a batch without having prepared it.</summary>
    ExecutedUnprepared,

    /// <summary>The primary had requests, but could not propose them because the window was full.</summary>
    WindowFull,

    /// <summary>A replica suspected a view because a request waited too long.</summary>
    SuspectedForRequest,

    /// <summary>A replica suspected a view because its primary's term was over.</summary>
    SuspectedForTerm,

    /// <summary>A replica suspected a view because its primary equivocated.</summary>
    SuspectedForEquivocation,

    /// <summary>A replica suspected a view because it did not begin, or made no progress, in time.</summary>
    SuspectedForNewView,

    /// <summary>A replica suspected a view because its primary had left it.</summary>
    SuspectedForResignation,

    /// <summary>A replica suspected a view because its primary refused connections.</summary>
    SuspectedForRefusal,

    SuspectedForSilence,

    /// <summary>An honest replica left a view.</summary>
    ViewsLeft,

    /// <summary>An honest replica entered a view.</summary>
    ViewsEntered,

    /// <summary>A run in which at least one view change succeeded.</summary>
    RunsWithViewChange,

    /// <summary>A run that reached the third view or a later one.</summary>
    RunsWithSeveralViewChanges,

    /// <summary>A run in which a replica suspected a view, but no replica left one.</summary>
    RunsWithSuspicionOnly,

    /// <summary>A new view began with re-proposals from earlier views.</summary>
    ChoicesCarriedOver,

    NullBatchesExecuted,

    /// <summary>A replica fetched a batch that a new view had chosen.</summary>
    BatchesFetched,

    /// <summary>A NEW-VIEW was refused because its decision does not follow from its VIEW-CHANGEs.</summary>
    NewViewsRefused,

    /// <summary>An honest replica fetched a state.</summary>
    TransfersCompleted,

    /// <summary>A replica had executed beyond a fetched state before that state was on its disk.</summary>
    StatesKeptLate,

    /// <summary>A run in which a state transfer succeeded.</summary>
    RunsWithTransfer,

    MessagesDelivered,
    MessagesDropped,

    /// <summary>The network delivered a message more than once.</summary>
    MessagesDuplicated,

    /// <summary>A message overtook an earlier one on the same link.</summary>
    MessagesReordered,

    /// <summary>A partition stopped a message.</summary>
    MessagesCut,

    /// <summary>A message was lost on a link that was cut in one direction only.</summary>
    MessagesCutOneWay,

    /// <summary>A message was delayed on a link that was slow for its kind.</summary>
    MessagesHeldBack,

    /// <summary>The network flipped a bit.</summary>
    MessagesCorrupted,

    /// <summary>An envelope was rejected because its tag was wrong or its contents were not valid.</summary>
    EnvelopesRejected,

    /// <summary>A correct replica found that a faulty one contradicted itself.</summary>
    EvidenceFound,

    /// <summary>A silent replica did not send a message.</summary>
    ActedSilent,

    /// <summary>A crashed replica missed a message.</summary>
    ActedCrashed,

    /// <summary>A crash lost effects that had not been made durable.</summary>
    CrashLostUnflushed,

    /// <summary>A leader lost its state, as a grain does that is deactivated.</summary>
    LeadersReplaced,

    /// <summary>A round went to a second leader of the same replica, and the first leader kept its state.</summary>
    LeadersDoubled,

    /// <summary>A leader took a round, but its answer did not reach the replica.</summary>
    LeaderAnswersLost,

    /// <summary>A slow replica sent a message late.</summary>
    ActedSlow,

    /// <summary>A replica whose clock is far off refused a proposal's timestamp.</summary>
    ActedClockFarOff,

    /// <summary>A faulty primary proposed a batch with an invented time.</summary>
    ActedInventTimestamps,

    /// <summary>A replica noticed that its state was corrupt, and reported it.</summary>
    ActedCorruptState,

    /// <summary>A Byzantine replica voted for a wrong digest.</summary>
    ActedWrongVotes,

    ActedWrongCheckpoints,

    /// <summary>A wrong replica sent a client a wrong result, or peers a wrong digest of its state.</summary>
    ActedWrong,

    /// <summary>A Byzantine replica sent a peer or a client a false value that differs for each receiver.</summary>
    ActedLie,

    /// <summary>A stuck replica repeated an old message.</summary>
    ActedStuck,

    /// <summary>A censor dropped a request.</summary>
    ActedCensor,

    /// <summary>A lossy replica lost a message that it should have sent.</summary>
    ActedDrop,

    /// <summary>A Byzantine replica sent an old message again.</summary>
    ActedReplay,

    ActedProposeAsBackup,

    /// <summary>A faulty replica sent a message in another's name.</summary>
    ActedForge,

    /// <summary>A replica damaged an envelope.</summary>
    ActedCorrupt,

    /// <summary>A primary proposed different batches to different peers.</summary>
    ActedEquivocate,

    /// <summary>A primary began a view with re-proposals that do not follow from the VIEW-CHANGEs.</summary>
    ActedWrongNewViews,

    /// <summary>A faulty primary ordered a request again.</summary>
    ActedOrderTwice,

    /// <summary>A faulty client sent different requests with the same number.</summary>
    ClientEquivocated,

    /// <summary>A faulty client sent a request to backups only.</summary>
    ClientAskedBackupsOnly,

    /// <summary>
    /// A faulty client sent an operation that no service understands, or bytes that are not an envelope.
    /// </summary>
    ClientSentGarbage,

    /// <summary>A faulty client sent one request many times.</summary>
    ClientFlooded,

    /// <summary>A faulty client sent a request in another client's session, or far outside its own window.</summary>
    ClientMisusedSession,

    /// <summary>A request of a faulty client was executed.</summary>
    FaultyRequestsExecuted,

    /// <summary>Two running replicas had the same key.</summary>
    ActedTwins,

    /// <summary>A crashed replica started again from its disk.</summary>
    Restarts,

    /// <summary>A restarted replica had a snapshot to start from.</summary>
    RestartsFromSnapshot,

    /// <summary>A restarted replica had entered a later view than the first.</summary>
    RestartsInLaterView,

    /// <summary>A replica that had restarted sent a protocol message again, with unchanged content.</summary>
    SaidAgainAfterRestart,

    /// <summary>All replicas were down at the same time, and came back.</summary>
    AllRestarted,

    /// <summary>The plan cut off or stopped the current primary.</summary>
    PrimaryTakenAway,

    /// <summary>A replica lost its disk and everything on it.</summary>
    DisksLost,

    /// <summary>
    /// A replica became faulty after another replica had repaired its corrupt state. With f replicas faulty, the
    /// cluster then needed the repaired replica's votes.
    /// </summary>
    FaultyAfterReturn,

    /// <summary>
    /// A deceiver, which is a replica with <see cref="FaultKind.Deceive"/>, sent a vote to some peers only.
    /// </summary>
    VotesToSomeOnly,

    /// <summary>A deceiver sent a CHECKPOINT to some peers only.</summary>
    CheckpointsToSomeOnly,

    /// <summary>A deceiver sent a true CHECKPOINT, and then a false CHECKPOINT for the same sequence number.</summary>
    CheckpointsTakenBack,

    /// <summary>A deceiver sent a SUSPECT to some peers only, with or without a cause.</summary>
    SuspectsToSomeOnly,

    /// <summary>A deceiver sent its NEW-VIEW to some peers only.</summary>
    NewViewsToSomeOnly,

    /// <summary>Before sending its NEW-VIEW, a deceiver proposed batches that conflict with the re-proposals.</summary>
    ProposedBeforeNewView,

    /// <summary>A deceiver's VIEW-CHANGE omitted all of its votes.</summary>
    PastForgotten,

    /// <summary>A deceiver's VIEW-CHANGE had the right digests, but claimed them for a later view.</summary>
    PastInLaterViews,

    /// <summary>A deceiver's VIEW-CHANGE claimed an outdated or invented stable checkpoint.</summary>
    PastWithFalseWindow,

    /// <summary>A deceiver that was asked for chunks of a state claimed to have none.</summary>
    ChunksWithheld,

    /// <summary>A deceiver sent damaged chunks of a state.</summary>
    ChunksDamaged,

    /// <summary>A deceiver falsely claimed to be in a later view.</summary>
    LaterViewsClaimed,

    /// <summary>A faulty primary ordered an old request again.</summary>
    RequestsReplayed,

    /// <summary>A faulty primary proposed requests that it had damaged.</summary>
    ActedSpoilRequests,

    /// <summary>A replica could verify neither the MAC nor the signature of a request in a proposal.</summary>
    ProposalsDoubted,

    /// <summary>A replica restarted after it had failed to authenticate a request in a proposal.</summary>
    RestartsAfterDoubt,

    /// <summary>
    /// The state of a correct replica became corrupt. The replica repaired it, and counts as correct again.
    /// </summary>
    StatesRepaired,

    /// <summary>A replica crashed soon after it had repaired its corrupt state.</summary>
    CrashedAfterReturn,

    /// <summary>A correct replica started again from its disk while f others were faulty.</summary>
    RestartsBesideFaulty,

    /// <summary>
    /// A copy of a correct replica started from that replica's disk, and could account for everything that the replica
    /// had sent.
    /// </summary>
    ShadowsStarted,

    /// <summary>The process of a correct replica was suspended for a while.</summary>
    ProcessesPaused,

    /// <summary>Somebody set the wall clock of a correct replica.</summary>
    ClocksSet,

    /// <summary>A replica that served a state transfer sent a change set.</summary>
    ChangeSetsSent,

    /// <summary>
    /// A replica that served a state transfer sent a later piece of a chunk that did not fit into one answer.
    /// </summary>
    ChunksContinued,

    /// <summary>The first range of a table was compared with its checksum.</summary>
    RangesVerified,

    /// <summary>
    /// A range other than a table's first was compared with its checksum, which shows that ranges were split.
    /// </summary>
    SplitRangesVerified,

    /// <summary>
    /// A run in which each replica kept a real journal. The occurrences from here to <see cref="FinalStatesCompared"/>
    /// occur only in such runs.
    /// </summary>
    DurableRuns,

    /// <summary>A row on the disk of a running, correct replica was damaged.</summary>
    RowsSpoiled,

    /// <summary>A replica took a step after it had found a damaged row, and before the repair.</summary>
    StepsWithLostState,

    /// <summary>A replica started with rows that were damaged, or that it had been fetching.</summary>
    RestartsWithoutState,

    /// <summary>A replica repaired damaged ranges by fetching them from peers.</summary>
    RangesRepaired,

    /// <summary>A machine lost power at an operation of its disk.</summary>
    PowerLost,

    /// <summary>A machine lost power again while it was starting.</summary>
    PowerLostAgain,

    /// <summary>Several machines, but not all, lost power at the same moment.</summary>
    PowerLostBySeveral,

    /// <summary>All machines lost power at the same moment.</summary>
    PowerLostByAll,

    /// <summary>A replica crashed right after it had reported a transfer or a repair as done.</summary>
    CrashedAfterReport,

    /// <summary>All replicas crashed right after one of them had reported a transfer or a repair as done.</summary>
    AllCrashedAfterReport,

    /// <summary>The end of a journal was torn, and was cut off.</summary>
    TornTailsCut,

    /// <summary>A replica started again from a snapshot.</summary>
    SnapshotsRecovered,

    /// <summary>A flipped bit kept a replica from starting, and the error named the file and the place.</summary>
    DamageRefused,

    /// <summary>A flipped bit was in an unused place, and nothing was lost.</summary>
    DamageHarmless,

    /// <summary>A VIEW-CHANGE was checked against a vote that the replica had sent before.</summary>
    VotesAccountedFor,

    /// <summary>A VIEW-CHANGE was checked against a vote that the replica had sent before a crash.</summary>
    VotesAccountedForAfterRestart,

    /// <summary>The final store of a correct replica was compared with the model.</summary>
    FinalStatesCompared,

    /// <summary>A run with session keys and MACs. This and the following ones happen only in such runs.</summary>
    RunsWithMacs,

    SessionKeysSaid,

    /// <summary>A message was dropped because its MAC used a session key that the receiver did not know.</summary>
    SessionKeysUnknown,

    /// <summary>A replica received several messages under one MAC.</summary>
    PacksVerified,

    /// <summary>A faulty client's MACs were good for some replicas and bad for others.</summary>
    ClientSpoiledMacs,
}
