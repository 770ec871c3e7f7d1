namespace OrleansPbft.Core;

/// <summary>Everything that the components of a replica may read of each other. Each fact has one owner.</summary>
internal interface IReplicaState
{
    // Agreement

    /// <summary>The current view, or during a view change the view that is to begin.</summary>
    View View { get; }

    /// <summary>True once this replica has the NEW-VIEW of the current view. View 0 needs none.</summary>
    bool IsActive { get; }

    /// <summary>The NEW-VIEW of the last view that was active here. Null in view 0.</summary>
    NewView? LastNewView { get; }

    /// <summary>
    /// The highest sequence number of this view with a proposal or with f + 1 votes, and at least the stable
    /// checkpoint.
    /// </summary>
    SequenceNumber HighestOpen { get; }

    /// <summary>
    /// The highest sequence number that this replica has ever prepared, has executed, or knows to be stable. A prepared
    /// number survives restarts.
    /// </summary>
    SequenceNumber HighestPrepared { get; }

    /// <summary>
    /// The highest sequence number at which this replica has accepted a batch with requests, in any view. A number
    /// above the stable checkpoint survives restarts.
    /// </summary>
    SequenceNumber HighestAccepted { get; }

    /// <summary>The re-proposed batches that a view needs and this replica lacks, by sequence number.</summary>
    IReadOnlyCollection<MissingBatch> MissingBatches { get; }

    /// <summary>The log's slot at <paramref name="sequence"/>, or null if nothing is known there.</summary>
    Slot? FindSlot(SequenceNumber sequence);

    // Pacemaker

    /// <summary>The first view that this replica has not given up.</summary>
    View WantedView { get; }

    /// <summary>
    /// True if f + 1 other replicas have given up the current view. The view is about to end, or this replica has
    /// missed its end.
    /// </summary>
    bool IsViewOver { get; }

    /// <summary>True while this replica suspects the view, and the primary's term is over.</summary>
    bool HasTermEnded { get; }

    // LeaderUpdater

    /// <summary>How far the last draft has come that this replica's leader has sent in this view.</summary>
    DraftPhase LastDraft { get; }

    // Checkpointer

    CheckpointCertificate Stable { get; }

    /// <summary>True while this replica's state differs from the certified one.</summary>
    bool IsDiverged { get; }

    /// <summary>
    /// True once this replica has seen that no quorum can agree on a checkpoint. It then admits no request, answers no
    /// client, votes for no batch and signs no further checkpoint, also after a restart. It repeats the CHECKPOINTs
    /// that it has signed, so that its peers notice the split too.
    /// </summary>
    bool IsSplit { get; }

    /// <summary>
    /// True while the state at the stable checkpoint must be fetched, because our own state is older, wrong or lost.
    /// </summary>
    bool NeedsState { get; }

    /// <summary>False while the journal has yet to save a fetched state. A crash would lose that state.</summary>
    bool IsStateDurable { get; }

    /// <summary>This replica's state at a recent checkpoint, or null if it does not have it.</summary>
    StateSnapshot? FindSnapshot(SequenceNumber sequence);

    /// <summary>The state at the last stable checkpoint; null if this replica does not have it.</summary>
    StateSnapshot? StableState { get; }

    /// <summary>
    /// The snapshots whose data the storage must keep readable: the snapshots that peers may fetch, and our own
    /// snapshot if it differed from the certified state.
    /// </summary>
    IEnumerable<StateSnapshot> KeptStates { get; }

    // Executor

    /// <inheritdoc cref="ReplicatedState.IsLost"/>
    bool IsStateLost { get; }

    SequenceNumber LastExecuted { get; }

    /// <summary>True once the last batch of the epoch is executed. Later slots are never executed.</summary>
    bool HasEnded { get; }

    /// <summary>True if a checkpoint is not computed yet, but this replica has all the batches that lead to it.</summary>
    bool IsAboutToReach(SequenceNumber checkpoint);

    /// <summary>The final reply to a request that was executed or never will be. Null if it may still be executed.</summary>
    Reply? FindReply(Request request);

    /// <summary>True if the replicated access list admits the client.</summary>
    bool IsAllowed(ClientId client);

    // ServiceJobTracker and Endorser

    /// <summary>The job that reads the tables now, so that nothing may change them; null if there is none.</summary>
    ServiceJob? RunningJob { get; }

    /// <summary>True if the state is sound, no job is running, and the executor has nothing to do first.</summary>
    bool MayStartJob { get; }

    /// <summary>True if a committed batch or a draft has not been executed yet.</summary>
    bool HasWaitingBatch { get; }

    /// <summary>This replica's last finished run of grain calls before their ordering; null if there was none.</summary>
    EndorsedTrial? LastTrial { get; }

    // RequestPool and NullRequester

    /// <summary>True while a client's request, or this replica's null request, waits for the primary.</summary>
    bool HasPendingRequests { get; }

    /// <summary>The slot up to which the primary must propose even without requests; zero for none.</summary>
    SequenceNumber NullRequested { get; }

    // All components together

    /// <summary>True while something is under way that this replica or its peers may have missed.</summary>
    bool HasOpenWork { get; }

    /// <summary>This replica's view and progress, as a STATUS message for its peers.</summary>
    Status Status { get; }
}
