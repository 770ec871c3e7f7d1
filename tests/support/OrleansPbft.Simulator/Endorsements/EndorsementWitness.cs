namespace OrleansPbft.Simulator.Endorsements;

/// <summary>The cases that runs with grains count, to show what they have covered.</summary>
internal enum EndorsementWitness
{
    CallsAccepted,
    SlowCallsAccepted,

    /// <summary>Correct replicas differed on a call, but f + 1 replicas agreed.</summary>
    DisputedCallsAccepted,
    DisputedCallsFailed,
    AbandonedCallsFailed,

    /// <summary>A batch accepted its first requests, and failed the next request.</summary>
    FailuresAfterPrefix,

    /// <summary>A replica received the outcomes that a peer had computed.</summary>
    OutcomesFetched,

    /// <summary>A leader was replaced while its draft was open.</summary>
    DraftsTakenOver,
    CrashesWithOpenDraft,

    /// <summary>The primary chose which replicas tried a draft.</summary>
    LargeDrafts,

    /// <summary>A primary sent a draft while it was fetching or saving its state.</summary>
    DraftsOfLaggingPrimary,
    ViewChangesInTrial,

    /// <summary>A replica received a batch with outcomes in a BATCH, whose endorsements it does not verify.</summary>
    EndorsedBatchesFetched,
    ForgedOutcomes,
    FalseEndorsements,
    FalseDrafts,
    FalseFetchedOutcomes,
    FalseProposals,
    UnprovenProposalsRejected,
}
