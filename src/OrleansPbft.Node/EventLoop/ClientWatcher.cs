namespace OrleansPbft.Node;

/// <summary>
/// Tells the <see cref="ClientShares"/> which callers wait at a replica, and tells the leader which clients are throttled.
/// Only for the loop's thread.
/// </summary>
internal sealed class ClientWatcher(Replica replica, ClientShares shares)
{
    private readonly Dictionary<ClientId, Instant> _paused = []; // as the leader knows it
    private readonly List<ClientId> _checked = [];

    /// <summary>True if the replica had neither a job nor a batch under way after its last iteration.</summary>
    public bool IsIdle { get; private set; }

    public void OnStepping(in Input input)
    {
        if (input.Kind == InputKind.Request)
            OnArrived(input.Request.Id.Client, input.Request.Operations.AsSpan());
        else if (input.Kind == InputKind.Read && input.Read.WaitedFor is null)
            OnArrived(input.Read.Client, input.Read.Operations.AsSpan());
    }

    /// <summary>A backup first sees most requests in batches. Any peer can send those, so only accepted ones count.</summary>
    public void OnStepped(in Input input)
    {
        if (input.Kind == InputKind.Draft)
            OnProposed(input.Draft.Sequence, input.Draft.Batch);
        else if (input.Kind == InputKind.PrePrepare && !input.PrePrepare.IsUnauthenticated)
            OnProposed(input.PrePrepare.Sequence, input.PrePrepare.Batch);
    }

    public void OnPerformed(Instant now, in Effect effect)
    {
        if (effect.Kind == EffectKind.Reply && effect.ReplyMessage.Status != ReplyStatus.NotPrimary)
            shares.OnAnswered(effect.ReplyMessage.Request.Client, now);
        else if (effect.Kind == EffectKind.AnswerRead)
            shares.OnAnswered(effect.ReadReplyMessage.Client, now);
    }

    public void OnIterationEnded() =>
        IsIdle = replica.FindAccepted(replica.LastExecuted.Next) is null && ((IReplicaState)replica).RunningJob is null;

    /// <summary>Begins, renews and shortens the pauses of clients, before the leader's round at the same time.</summary>
    /// <param name="overdrawn">The throttled clients of whose pauses the leader may not know.</param>
    public void UpdatePauses(LeaderSupervisor leader, HashSet<ClientId> overdrawn, Instant now)
    {
        foreach (var client in overdrawn)
            _paused[client] = default;

        // An organisation's other keys are throttled too, although they have not had a turn yet.
        if (overdrawn.Count > 0)
        {
            foreach (var client in replica.PendingClients)
                _paused.TryAdd(client, default);
        }

        _checked.Clear();
        _checked.AddRange(_paused.Keys);
        foreach (var client in _checked)
        {
            var (known, until) = (_paused[client], shares.ThrottledUntil(client));
            if (known > now ? until < known : until > now)
                leader.Add(LeaderInput.Throttle(client, _paused[client] = until));
            if (until <= now)
                _paused.Remove(client);
        }
    }

    private void OnProposed(SequenceNumber sequence, Batch batch)
    {
        if (!ReferenceEquals(replica.FindAccepted(sequence), batch))
            return;
        foreach (var request in batch.Requests)
            OnArrived(request.Id.Client, request.Operations.AsSpan());
    }

    /// <summary>Reports a message unless no caller waits for it, as for a probe or for the reads of subscribers.</summary>
    private void OnArrived(ClientId client, ReadOnlySpan<ReadOnlyMemory<byte>> operations)
    {
        var calls = 0;
        foreach (var operation in operations)
            calls += replica.IsBackground(operation) ? 0 : 1;
        if (calls > 0)
            shares.OnArrived(client, calls);
    }
}
