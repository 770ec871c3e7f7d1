namespace OrleansPbft.Core;

/// <summary>Executes committed batches in the order of their sequence numbers, each once, and replies to their clients.</summary>
internal sealed class Executor(ReplicaContext context, ReplicatedState state, Prefetcher prefetcher)
    : ReplicaComponent(context)
{
    private readonly EffectBuffer _discarded = new(); // receives the replies while CanReply is false
    private (CheckpointBuilder Builder, Job<StateSnapshot?> Job)? _checkpoint;

    public SequenceNumber LastExecuted => state.LastExecuted;

    /// <inheritdoc cref="IReplicaState.HasEnded"/>
    public bool HasEnded => state.HasEnded;

    /// <inheritdoc cref="ReplicatedState.IsLost"/>
    public bool IsStateLost => state.IsLost;

    /// <summary>Now, if a committed batch is ready but the scheduler has postponed it. Otherwise never.</summary>
    public override Instant NextDue =>
        NextBatch is null || Replica.RunningJob is not null || prefetcher.IsLoading(LastExecuted.Next)
            ? Instant.Never
            : Now;

    /// <summary>True unless a committed batch waits to be executed.</summary>
    public bool IsIdle => NextBatch is null;

    private Batch? NextBatch =>
        Replica.IsDiverged || state.IsCheckpointDue || HasEnded || IsStateLost
            ? null
            : Replica.FindSlot(LastExecuted.Next)?.Committed;

    /// <summary>
    /// Returns the digest of the current state. Null while a checkpoint is being computed, and while the state is lost,
    /// which means that a failed read from storage may have left a batch half executed.
    /// </summary>
    public Digest? ComputeDigest() =>
        IsStateLost || state.IsCheckpointDue || state.SealedCheckpoint is not null
            ? null
            : state.ComputeDigestOfLastBatch();

    /// <inheritdoc cref="IReplicaState.IsAboutToReach"/>
    public bool IsAboutToReach(SequenceNumber checkpoint)
    {
        if (Replica.NeedsState || checkpoint <= state.Checkpoint.Sequence)
            return false;
        for (var sequence = LastExecuted.Next; sequence <= checkpoint; sequence = sequence.Next)
        {
            if (HasEnded || Replica.FindSlot(sequence)?.Committed is null)
                return false;
        }

        return true;
    }

    /// <inheritdoc cref="IReplicaState.FindReply"/>
    /// <remarks>Returns null while the state is lost, because an interrupted batch may have left the sessions inconsistent.</remarks>
    public Reply? FindReply(Request request)
    {
        try
        {
            return IsStateLost ? null : state.Answer(request, LastActiveView, Self);
        }
        catch (DamagedStateException)
        {
            state.Damage.Report();
            return null;
        }
    }

    /// <summary>
    /// Executes the next batch, if it is committed. Each call executes only one batch, so that the other components can
    /// react in between: a checkpoint may show that the state is wrong.
    /// </summary>
    public override void Poll()
    {
        if (Replica.RunningJob is not null)
            return;
        AdvanceCheckpoint();
        var sequence = LastExecuted.Next;
        if (
            Context.Events.Count > 0
            || NextBatch is not { } batch
            || prefetcher.IsLoading(sequence)
            || !Context.Scheduler.TryBeginBatch()
        )
            return;
        using var measured = Measure(WorkloadKind.Batch);
        var isExecuted = state.Execute(
            sequence,
            batch,
            LastActiveView,
            Self,
            CanReply ? Context.Output : _discarded,
            Context.Scheduler,
            Replica.LastTrial,
            isOwnProposal: IsPrimary && Replica.FindSlot(sequence) is { Proposal: not null, Reproposed: null }
        );
        _discarded.Clear();
        if (!isExecuted)
            return;
        if (state.Deferred.Count > 0)
        {
            var client = state.Deferred.First().Client.ToString();
            Emit(Effect.Report(ProtocolEventKind.Deferred, Replica.View, sequence, client, state.Deferred.Count));
        }

        Report(ProtocolEventKind.Executed, sequence, batch.Digest, amount: batch.Requests.Length, batch: batch);
        Raise(new ReplicaEvent.BatchExecuted(sequence, batch, state.Deferred));
    }

    /// <summary>Starts a background job for the checkpoint that is due, and collects the result of a finished job.</summary>
    /// <remarks>Execution continues meanwhile, but no further than the next checkpoint.</remarks>
    private void AdvanceCheckpoint()
    {
        if (_checkpoint?.Builder != state.SealedCheckpoint)
            _checkpoint = null; // a fetched state has replaced ours
        if (Replica.NeedsState)
            return;
        if (_checkpoint is null && state.IsCheckpointDue)
        {
            using var sealing = Measure(WorkloadKind.Checkpoint);
            var builder = state.SealCheckpoint();
            _checkpoint = (builder, Context.StartJob(builder.Previous, builder.TryBuild));
        }

        if (_checkpoint?.Job is not { IsDone: true } job)
            return;
        using var completing = Measure(WorkloadKind.Checkpoint);
        _checkpoint = null;
        if (state.TryCompleteCheckpoint(job.Result))
            Raise(new ReplicaEvent.CheckpointReached(state.Checkpoint));
    }
}
