namespace OrleansPbft.Core;

/// <summary>
/// Executes committed batches in the order of their sequence numbers, each once, and replies to their clients.
/// </summary>
internal sealed class Executor(ReplicaContext context, ReplicatedState state) : ReplicaComponent(context)
{
    private readonly Outbox _discarded = new(); // takes the replies while this replica may send none

    public SequenceNumber LastExecuted => state.LastExecuted;

    public Instant AgreedTime => state.LastTimestamp;

    /// <inheritdoc cref="IReplicaState.HasEnded"/>
    public bool HasEnded => state.HasEnded;

    public int Sessions => state.Sessions;

    /// <inheritdoc cref="ReplicatedState.IsLost"/>
    public bool IsStateLost => state.IsLost;

    /// <inheritdoc cref="ReplicatedState.Size"/>
    public long StateSize => state.Size;

    private Batch? NextBatch =>
        Replica.IsDiverged || HasEnded || IsStateLost ? null : Replica.FindSlot(LastExecuted.Next)?.Committed;

    /// <summary>Null while the state is lost: it may have a part of the batch that met the damage.</summary>
    public Digest? ComputeDigest() => IsStateLost ? null : state.ComputeDigestOfLastBatch();

    /// <inheritdoc cref="IReplicaState.FindReply"/>
    /// <remarks>The sessions of a lost state may be half changed.</remarks>
    public Reply? FindReply(Request request) => IsStateLost ? null : state.Answer(request, LastActiveView, Self);

    /// <inheritdoc cref="IReplicaState.IsAllowed"/>
    public bool IsAllowed(ClientId client) => state.Allows(client);

    /// <inheritdoc cref="CommittedReplay(ReplicatedState, RecoveredCheckpoints)"/>
    public CommittedReplay BeginReplay(RecoveredCheckpoints checkpoints) => new(state, checkpoints);

    /// <summary>
    /// Executes the next batch, if it is committed. Only one, because a checkpoint may show that the state is wrong.
    /// </summary>
    public override void Poll()
    {
        var sequence = LastExecuted.Next;
        if (NextBatch is not { } batch)
            return;
        var isExecuted = state.Execute(sequence, batch, LastActiveView, Self, CanReply ? Context.Outbox : _discarded);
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
        if (LastExecuted.Value % Options.CheckpointInterval == 0)
            Raise(new ReplicaEvent.CheckpointReached(state.Checkpoint));
    }
}
