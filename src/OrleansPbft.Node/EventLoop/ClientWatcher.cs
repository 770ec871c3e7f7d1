using OrleansPbft.Core;

namespace OrleansPbft.Node;

/// <summary>
/// Tells the <see cref="ClientShares"/> which callers wait at a replica, and tells the leader which clients are throttled.
/// Only for the loop's thread.
/// </summary>
internal sealed class ClientWatcher(Replica replica, ClientShares shares)
{
    /// <summary>
    /// Each call of a message excuses this much of its client's silence. Calls pile up while a client waits where this
    /// replica cannot see it: at the primary, or for the answers of slower replicas.
    /// </summary>
    private static readonly TimeSpan AgePerCall = TimeSpan.FromMilliseconds(2);

    private readonly Dictionary<ClientId, Instant> _paused = []; // as the leader knows it
    private readonly List<ClientId> _checked = [];
    private SequenceNumber? _awaited;

    /// <summary>True if the replica had neither a job nor a batch under way after its last iteration.</summary>
    public bool IsIdle { get; private set; }

    public void OnStepping(in Input input)
    {
        if (input.Kind == InputKind.Request)
            OnAsked(input.Request.Id, input.Request.Operations.AsSpan(), isRead: false);
        else if (input.Kind == InputKind.Read && input.Read.WaitedFor is null)
            OnAsked(ReadJob.IdOf(input.Read), input.Read.Operations.AsSpan(), isRead: true);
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
            shares.OnAnswered(effect.ReplyMessage.Request, now);
        else if (effect.Kind == EffectKind.AnswerRead)
            shares.OnAnswered(new(effect.ReadReplyMessage.Client, default, effect.ReadReplyMessage.Number), now);
    }

    public void OnIterationEnded(bool isPrimary)
    {
        var next = replica.LastExecuted.Next;
        var hasBatch = replica.FindAccepted(next) is not null;
        SequenceNumber? awaited = hasBatch && !isPrimary ? next : null;
        if (awaited != _awaited)
            shares.OnNextBatch((_awaited = awaited) is not null);
        var isIdle = !hasBatch && ((IReplicaState)replica).RunningJob is null;
        if (isIdle != IsIdle)
            shares.SetIdle(IsIdle = isIdle);
    }

    /// <summary>Begins, renews and shortens the pauses of clients, before the leader's round at the same time.</summary>
    /// <param name="overdrawn">The throttled clients of whose pauses the leader may not know.</param>
    public void UpdatePauses(LeaderSupervisor leader, HashSet<ClientId> overdrawn, Instant now)
    {
        foreach (var client in overdrawn)
            _paused[client] = default;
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
            OnAsked(request.Id, request.Operations.AsSpan(), isRead: false);
    }

    private void OnAsked(RequestId id, ReadOnlySpan<ReadOnlyMemory<byte>> operations, bool isRead)
    {
        if (operations is not [var first, ..] || !replica.IsBackground(first))
            shares.OnAsked(id, isRead, age: operations.Length * AgePerCall);
    }
}
