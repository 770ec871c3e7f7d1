namespace OrleansPbft.Simulator.Grains;

/// <summary>The uses of the grains' features that runs count, to show that the model had something to check.</summary>
internal enum GrainWitness
{
    // One for each Trigger.
    RanClient,
    RanOneWayCall,
    RanStreamItem,
    RanStreamError,
    RanReminder,
    RanOutboxCallback,

    // Work that was scheduled in one epoch has run in a later epoch.
    OneWayCallAcrossEpochs,
    StreamItemAcrossEpochs,
    ReminderAcrossEpochs,
    OutboxCallbackAcrossEpochs,

    NestedCalls,
    NestedCallsRolledBack,
    CallsRolledBack,
    OneWayCallsRolledBack,
    EndlessLoopsStopped,
    CallsSentAgain,
    ReadsOfAccounts,
    EntriesDequeued,
    QueuesCleared,

    AssetsRolledBack,
    AssetsDeleted,
    HistoriesErased,
    HistoryEntriesOfScheduledWork,
    QueriesInTransactions,
    QueriesOfClients,
    QueriesWithSeveralPages,
    QueriesDuringFill,
    QueriesAfterFill,

    CallIdsRepeated,
    CallIdsRepeatedInLaterEpoch,
    CallIdsRetriedAfterDispute,
    CallIdFailuresRepeated,
    CallIdsMisused,

    /// <summary>Work was scheduled behind other work that must run first.</summary>
    WorkQueuedInOrder,
    DisputedWorkOvertaken,
    FailedWorkRetried,
    ItemsForSeveralSubscribers,
    UnsubscribedWithItemsWaiting,
    RemindersRepeated,
    RemindersCancelled,
    PollsFailed,
    PollsByBackups,

    // One for each OutboxStatus that the handlers can cause.
    OutboxAnswered,
    OutboxRefused,
    OutboxExpired,
    OutboxDisagreed,
    OutboxDecidedBySeveral,
    OutboxEndedByRemoval,
    AnswersNotAwaited,
    FalseAnswers,
    ForgedAnswersRefused,
}
