namespace OrleansPbft.Core;

/// <summary>What a client must do next about a read.</summary>
internal enum ReadAction
{
    /// <summary>Wait for answers, and until <see cref="QuorumRead.Due"/>.</summary>
    Wait = 0,

    /// <summary>Send the same signed read to all replicas once more.</summary>
    Resend,

    /// <summary>Take <see cref="QuorumRead.Accepted"/> as the answer.</summary>
    Accept,

    /// <summary>Send the operations as an ordered request, because the read has not found an acceptable answer.</summary>
    Order,
}

/// <summary>The answer to a read: f + 1 distinct replicas returned it, each from a sufficiently recent state.</summary>
/// <param name="View">
/// The newest view that f + 1 of the answering replicas have reached. It only helps to find the primary.
/// </param>
/// <param name="Sequence">The results reflect every batch up to this sequence number.</param>
internal sealed record AcceptedRead(
    ReadOnlyMemory<byte> Results,
    View View,
    SequenceNumber Sequence,
    ReplicaSet Agreed
);

/// <summary>
/// One read of a client as a state machine. It decides when the replicas' answers are enough for a linearizable result
/// without ordering, and what to do if they are not.
/// </summary>
/// <remarks>
/// <para>The class neither sends nor signs. Its host begins by sending the read to the <see cref="Executors"/>, and a
/// probe to all other replicas.</para>
/// <para><b>The rule.</b> Each answer has two sequence numbers. <c>Executed</c> names the state that the results come
/// from. <c>Prepared</c> is the highest number that the replica had ever prepared when the read arrived. Once a quorum
/// has answered, the <i>bound</i> is the lowest number such that a quorum reported a <c>Prepared</c> at or below it. A
/// result is accepted when f + 1 replicas give it, each with an <c>Executed</c> at or above the bound.</para>
/// <para><b>What a read must see.</b> Call a batch <i>finished</i> if a correct replica executed it before the read
/// began. Every completed write is in a finished batch, because one of its f + 1 equal replies came from a correct
/// replica. For the same reason, every completed read saw only finished batches.</para>
/// <para><b>Why the bound covers every finished batch.</b> A batch is executed only after a quorum has sent COMMIT, so
/// the correct members of that quorum had prepared the batch before the read began. Any two quorums share a correct
/// replica, so one of those members is in the quorum that defines the bound. Its <c>Prepared</c> never goes down. Hence
/// the bound is at least the batch's number.</para>
/// <para><b>Why the results are right.</b> One of the f + 1 replicas that gave the accepted result is correct. That
/// replica had executed up to the bound, and so all finished batches. So a read reflects every write and every read
/// that ended before it began. It reflects no write that began after it ended, because nothing is executed before it is
/// requested. Placing each read right after the <c>Executed</c> of that correct replica gives a linearization.</para>
/// <para><b>Any quorum suffices.</b> If more than a quorum has answered, the smallest <c>Prepared</c> values count.
/// Byzantine replicas that report absurd numbers are then ignored. At worst they make the client order its read.
/// Answers of the first round still count in the second, because they too came after the read began. So the replicas
/// need only catch up with the first round's bound, not with everything prepared since.</para>
/// <para><b>f + 1 executors suffice.</b> The bound needs no results, so replies to probes also determine it. If the
/// executors' results are late, old or different, the read goes to all replicas, and still has both its rounds.</para>
/// </remarks>
/// <param name="number">The read's number, never used before by this client.</param>
/// <param name="timeout">After this time without an acceptable answer, the operations are to be ordered.</param>
/// <param name="rotation">Chooses f + 1 executors, and records their latency. Null to let all replicas execute.</param>
internal sealed class QuorumRead(
    ClusterSize cluster,
    ClientId client,
    long number,
    Instant now,
    TimeSpan timeout,
    ExecutorRotation? rotation = null
)
{
    private readonly ClusterSize _cluster = cluster;
    private readonly TimeSpan _pause = timeout / 64;
    private readonly Instant _began = now;
    private readonly ExecutorRotation? _rotation = rotation;
    private readonly Instant _giveUpAt = now.Plus(timeout);
    private readonly ReadReply?[] _newest = new ReadReply?[cluster.Replicas];
    private readonly long[] _prepared = new long[cluster.Replicas];
    private ReplicaSet _answered; // since the read began
    private ReplicaSet _withResults; // those of _answered whose newest answer is not that to a probe
    private ReplicaSet _answeredThisRound; // since the read was last sent
    private ReplicaSet _refusedThisRound;
    private TimeSpan _retryAfter = TimeSpan.MaxValue;
    private Instant _resendAt = Instant.Never;
    private bool _wasSentToAll;
    private bool _wasResent;
    private bool _isOver;

    /// <summary>The replicas that are asked for results first.</summary>
    public ReplicaSet Executors { get; } = rotation?.Next() ?? cluster.All;

    /// <summary>True while only some replicas have been asked for results.</summary>
    public bool IsPartial => !_wasSentToAll && Executors != _cluster.All;

    /// <summary>When to call <see cref="Tick"/>.</summary>
    public Instant Due => Instant.Min(_resendAt, _giveUpAt);

    public AcceptedRead? Accepted { get; private set; }

    /// <summary>
    /// Returns true if the service has rejected one of the read's operations. The service rejects writes in a read, so
    /// the client must send the operations again as an ordered request.
    /// </summary>
    public static bool NeedsOrdering(ImmutableArray<OperationResult> results) =>
        results.Any(static result => result.Status == ExecutionStatus.Rejected);

    /// <summary>Takes an authenticated answer.</summary>
    public ReadAction OnReply(Instant now, ReadReply reply)
    {
        if (_isOver || reply.Client != client || reply.Number != number || !_cluster.Contains(reply.Sender))
            return ReadAction.Wait;

        if (reply.Status == ReadStatus.Busy)
        {
            _refusedThisRound = _refusedThisRound.With(reply.Sender);
            var after = RetryHint.Decode(reply.Results.Span, otherwise: _pause);
            // Use the shortest suggested delay. A Byzantine replica can suggest a useless delay, but that only wastes
            // this read's one retry, and the operations are then ordered.
            _retryAfter = TimeSpans.Min(_retryAfter, after);
        }
        else
        {
            if (
                IsPartial
                && Executors.Except(_withResults).Contains(reply.Sender)
                && reply.Status == ReadStatus.Answered
            )
                _rotation!.OnAnswered(reply.Sender, now.Since(_began));
            Record(reply);
            if (FindAcceptable() is { } acceptable)
                return Accept(acceptable);
        }

        return ScheduleResend(now);
    }

    /// <summary>Handles the time-out, and resends the read when that is due.</summary>
    public ReadAction Tick(Instant now)
    {
        if (_isOver)
            return ReadAction.Wait;
        if (now < _giveUpAt)
            return now < _resendAt ? ReadAction.Wait : Resend(now);
        GiveUpExecutors(now);
        return End(ReadAction.Order);
    }

    private void Record(ReadReply reply)
    {
        var i = reply.Sender.Index;
        var hasResults = reply.Status == ReadStatus.Answered;
        if (hasResults || IsPartial)
            _answeredThisRound = _answeredThisRound.With(reply.Sender);
        if (!_answered.Contains(reply.Sender) || reply.Prepared.Value < _prepared[i])
            _prepared[i] = reply.Prepared.Value;
        if (!_withResults.Contains(reply.Sender) || (hasResults && reply.Executed >= _newest[i]!.Executed))
            _newest[i] = reply;
        if (hasResults)
            _withResults = _withResults.With(reply.Sender);
        _answered = _answered.With(reply.Sender);
    }

    /// <summary>
    /// Finds f + 1 equal answers from states at or above the bound. Returns their results with the lowest
    /// <c>Executed</c> among them, or null if there are no such answers.
    /// </summary>
    private AcceptedRead? FindAcceptable()
    {
        if (_answered.Count < _cluster.Quorum)
            return null;
        var bound = QuorumPrepared();
        foreach (var candidate in _withResults)
        {
            var results = _newest[candidate.Index]!.Results;
            var agreed = ReplicaSet.Empty;
            var sequence = new SequenceNumber(long.MaxValue);
            foreach (var other in _withResults)
            {
                var reply = _newest[other.Index]!;
                if (reply.Executed.Value < bound || !reply.Results.Span.SequenceEqual(results.Span))
                    continue;
                agreed = agreed.With(other);
                if (reply.Executed < sequence)
                    sequence = reply.Executed;
            }

            if (agreed.Count >= _cluster.WeakQuorum)
                return new(results, ViewHint(), sequence, agreed);
        }

        return null;
    }

    /// <summary>Returns the bound: the lowest number such that a quorum reported a <c>Prepared</c> at or below it.</summary>
    private long QuorumPrepared()
    {
        Invariant.RequireAtLeast(_answered.Count, _cluster.Quorum, "P is taken from q answers");
        Span<long> named = stackalloc long[ClusterSize.MaxReplicas];
        var count = 0;
        foreach (var replica in _answered)
            named[count++] = _prepared[replica.Index];
        named = named[..count];
        named.Sort();
        return named[_cluster.Quorum - 1];
    }

    private View ViewHint()
    {
        Span<long> views = stackalloc long[ClusterSize.MaxReplicas];
        var count = 0;
        foreach (var replica in _answered)
            views[count++] = _newest[replica.Index]!.View.Number;
        views = views[..count];
        views.Sort();
        return new(views[^_cluster.WeakQuorum]);
    }

    private ReadAction Accept(AcceptedRead acceptable)
    {
        Accepted = acceptable;
        if (IsPartial)
            _rotation!.OnSufficed();
        return End(ReadAction.Accept);
    }

    /// <summary>
    /// Decides when to ask again: at once if all replicas have answered, a little later if some still may. The read is
    /// repeated only once.
    /// </summary>
    private ReadAction ScheduleResend(Instant now)
    {
        var haveAllReplied = new ReplicaSet(_answeredThisRound.Bits | _refusedThisRound.Bits) == _cluster.All;
        if (_answeredThisRound.Count < _cluster.Quorum && !haveAllReplied && !IsRefused)
            return ReadAction.Wait;
        if (_wasResent)
            return End(ReadAction.Order);

        var pause =
            IsRefused ? _retryAfter
            : haveAllReplied ? TimeSpan.Zero
            : IsPartial ? TimeSpans.Max(2 * _pause, now.Since(_began)) // an executor gets as long again
            : _pause;
        _resendAt = Instant.Min(_resendAt, now.Plus(pause));
        return now >= _resendAt ? Resend(now) : ReadAction.Wait;
    }

    private bool IsRefused => _refusedThisRound.Count > _cluster.Replicas - _cluster.Quorum;

    private void GiveUpExecutors(Instant now)
    {
        if (IsPartial)
            _rotation!.OnFailed(Executors.Except(_withResults), now.Since(_began));
        _wasSentToAll = true;
    }

    private ReadAction Resend(Instant now)
    {
        Invariant.Require(!_wasResent, "a read is resent at most once");
        _wasResent = !IsPartial;
        GiveUpExecutors(now);
        _resendAt = Instant.Never;
        _answeredThisRound = ReplicaSet.Empty;
        _refusedThisRound = ReplicaSet.Empty;
        _retryAfter = TimeSpan.MaxValue;
        return ReadAction.Resend;
    }

    private ReadAction End(ReadAction step)
    {
        Invariant.Require(!_isOver, "a read has one outcome");
        _isOver = true;
        _resendAt = Instant.Never;
        return step;
    }
}
