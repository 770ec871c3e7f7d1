using System.Collections.Immutable;

namespace OrleansPbft.Core;

/// <summary>What a client must do next about a read.</summary>
internal enum ReadStep
{
    /// <summary>Wait for answers, and until <see cref="QuorumRead.Due"/>.</summary>
    Wait = 0,

    /// <summary>Send the same signed read to all replicas once more.</summary>
    Resend,

    /// <summary>Take <see cref="QuorumRead.Accepted"/> as the answer.</summary>
    Accept,

    /// <summary>Have the operations ordered, because this read will not be accepted.</summary>
    Order,
}

/// <summary>
/// The answer to a read: f + 1 distinct replicas gave it, none of them from a state that was too old.
/// </summary>
/// <param name="View">The newest view that f + 1 of the answering replicas named or passed; a hint.</param>
/// <param name="Sequence">The results include everything that was executed up to here.</param>
internal sealed record AcceptedRead(
    ReadOnlyMemory<byte> Results,
    View View,
    SequenceNumber Sequence,
    ReplicaSet Agreed
);

/// <summary>
/// One read of a client as a state machine. It decides when the answers of q replicas are enough, and what to do if
/// they are not.
/// </summary>
/// <remarks>
/// <para>It neither sends nor signs: its host begins by sending the read to all replicas.</para>
/// <para><b>The rule.</b> Each answer says two things: the results come from the state after e, and p was the highest
/// sequence number that the replica had ever prepared when the read arrived. Once q replicas have answered, let P be
/// the q-th smallest p: q replicas named P or less. A result is accepted when f + 1 replicas give it, each with e at or
/// above P.</para>
/// <para><b>What a read must see.</b> Let s be a sequence number that a correct replica executed before the read began.
/// Every write that a client knows to be done is at such an s, because one of its f + 1 equal replies came from a
/// correct replica. So is every state that an earlier read was answered from, because one of its f + 1 equal answers
/// came from a correct replica that had executed everything up to its e.</para>
/// <para><b>Why P is at least s.</b> A correct replica executed s after q COMMITs, or took over a checkpoint from one
/// that did. So by then the correct ones among q replicas had prepared s. Any two quorums share f + 1 replicas, so a
/// correct one of these is also among the q that named P or less. Its p is at least s, because p never goes down. Hence
/// P is at least s.</para>
/// <para><b>Why the results are right.</b> One of the f + 1 replicas that gave the accepted result is correct. It had
/// executed P or more, and so s and everything before it. Its results are what ordering the operations there would have
/// given. So a read sees every write and every read that ended before it began. It sees none that began after it ended,
/// because nothing is executed before it is asked for. If each read is placed right behind the e of that correct
/// replica, the order of execution is a linearization.</para>
/// <para><b>Any q answers will do.</b> The argument works for any q answers and any f + 1 equal results. So if more
/// than q replicas answered, the q smallest p count. f Byzantine replicas that name absurd numbers are then ignored;
/// until q others answer, they only make the client order its read. Answers of the first round still count in the
/// second, because they came after the read began. So the replicas must only catch up with what they named then, not
/// with everything prepared since.</para>
/// </remarks>
/// <param name="number">The read's number, never used before by this client.</param>
/// <param name="timeout">After this time without an acceptable answer, the operations are to be ordered.</param>
internal sealed class QuorumRead(ClusterSize cluster, ClientId client, long number, Instant now, TimeSpan timeout)
{
    private readonly ClusterSize _cluster = cluster;
    private readonly TimeSpan _pause = timeout / 64;
    private readonly Instant _giveUpAt = now.Plus(timeout);
    private readonly ReadReply?[] _newest = new ReadReply?[cluster.Replicas];
    private readonly long[] _prepared = new long[cluster.Replicas];
    private ReplicaSet _answered; // since the read began
    private ReplicaSet _answeredThisRound; // since the read was last sent
    private ReplicaSet _refusedThisRound;
    private TimeSpan _retryAfter = TimeSpan.MaxValue;
    private Instant _resendAt = Instant.Never;
    private bool _wasResent;
    private bool _isOver;

    /// <summary>When to call <see cref="Tick"/>.</summary>
    public Instant Due => Instant.Min(_resendAt, _giveUpAt);

    /// <summary>The answer, once there is one.</summary>
    public AcceptedRead? Accepted { get; private set; }

    /// <summary>True if the service has rejected an operation. It may be a write, which must be ordered.</summary>
    public static bool NeedsOrdering(ImmutableArray<OperationResult> results) =>
        results.Any(static result => result.Status == OperationStatus.Rejected);

    /// <summary>Takes an authenticated answer.</summary>
    public ReadStep OnReply(Instant now, ReadReply reply)
    {
        if (_isOver || reply.Client != client || reply.Number != number || !_cluster.Contains(reply.Sender))
            return ReadStep.Wait;

        if (reply.Status == ReadStatus.Busy)
        {
            _refusedThisRound = _refusedThisRound.With(reply.Sender);
            var after = RetryHint.Decode(reply.Results.Span, otherwise: _pause);
            // A Byzantine replica may say "never" or "at once"; that only costs this read its second chance.
            _retryAfter = TimeSpans.Min(_retryAfter, after);
        }
        else
        {
            Record(reply);
            if (FindAcceptable() is { } acceptable)
                return Accept(acceptable);
        }

        return ScheduleResend(now);
    }

    /// <summary>Handles the time-out, and resends the read when that is due.</summary>
    public ReadStep Tick(Instant now)
    {
        if (_isOver)
            return ReadStep.Wait;
        if (now >= _giveUpAt)
            return End(ReadStep.Order);
        return now < _resendAt ? ReadStep.Wait : Resend();
    }

    private void Record(ReadReply reply)
    {
        var i = reply.Sender.Index;
        _answeredThisRound = _answeredThisRound.With(reply.Sender);
        if (!_answered.Contains(reply.Sender) || reply.Prepared.Value < _prepared[i])
            _prepared[i] = reply.Prepared.Value;
        if (_newest[i] is not { } known || reply.Executed >= known.Executed)
            _newest[i] = reply;
        _answered = _answered.With(reply.Sender);
    }

    /// <summary>
    /// Finds f + 1 equal answers, none of them too old. Returns them with the lowest e among them, or null if there are
    /// none.
    /// </summary>
    private AcceptedRead? FindAcceptable()
    {
        if (_answered.Count < _cluster.Quorum)
            return null;
        var bound = QuorumPrepared();
        foreach (var candidate in _answered)
        {
            var results = _newest[candidate.Index]!.Results;
            var agreed = ReplicaSet.Empty;
            var sequence = new SequenceNumber(long.MaxValue);
            foreach (var other in _answered)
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

    /// <summary>P: the q-th smallest p.</summary>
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

    private ReadStep Accept(AcceptedRead acceptable)
    {
        Accepted = acceptable;
        return End(ReadStep.Accept);
    }

    /// <summary>
    /// Decides when to ask again: at once if all replicas have answered, a little later if some still may. The read is
    /// repeated only once.
    /// </summary>
    private ReadStep ScheduleResend(Instant now)
    {
        var haveAllReplied = new ReplicaSet(_answeredThisRound.Bits | _refusedThisRound.Bits) == _cluster.All;
        if (_answeredThisRound.Count < _cluster.Quorum && !haveAllReplied && !IsRefused)
            return ReadStep.Wait;
        if (_wasResent)
            return End(ReadStep.Order);

        var pause =
            IsRefused ? _retryAfter
            : haveAllReplied ? TimeSpan.Zero
            : _pause;
        _resendAt = Instant.Min(_resendAt, now.Plus(pause));
        return now >= _resendAt ? Resend() : ReadStep.Wait;
    }

    private bool IsRefused => _refusedThisRound.Count > _cluster.Replicas - _cluster.Quorum;

    private ReadStep Resend()
    {
        Invariant.Require(!_wasResent, "a read is resent at most once");
        _wasResent = true;
        _resendAt = Instant.Never;
        _answeredThisRound = ReplicaSet.Empty;
        _refusedThisRound = ReplicaSet.Empty;
        _retryAfter = TimeSpan.MaxValue;
        return ReadStep.Resend;
    }

    private ReadStep End(ReadStep step)
    {
        Invariant.Require(!_isOver, "a read has one outcome");
        _isOver = true;
        _resendAt = Instant.Never;
        return step;
    }
}
