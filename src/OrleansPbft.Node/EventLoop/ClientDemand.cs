using OrleansPbft.Core;

namespace OrleansPbft.Node;

/// <summary>One moment on the clocks of <see cref="ClientShares"/>.</summary>
/// <param name="Listening">Stands still while the replica cannot receive, which therefore makes no client seem slow.</param>
/// <param name="Idle">For how long in all the replica has had neither a job nor a batch under way.</param>
internal readonly record struct ShareTime(Instant Now, Instant Listening, TimeSpan Idle)
{
    /// <summary>Also stands still while the replica is idle.</summary>
    public Instant Working => Listening.Plus(-Idle);
}

/// <summary>Tells whether a client is <em>busy</em>, so that others should yield to it. Not thread-safe.</summary>
/// <remarks>
/// A busy client leaves a gap after each answer. If another client's long turn began in every gap, that client would set
/// the pace. So a client stays busy through its gaps, as in anticipatory disk scheduling (Iyer and Druschel, 2001).
/// It earns that <em>patience</em> only by being served, and spends it all the time, except while it is throttled, or
/// has asked again and waits for a replica that works. So a message that is parked or dropped gains its sender nothing.
/// </remarks>
internal sealed class ClientDemand
{
    /// <summary>
    /// A request earns this part of its delay, because a starved client gets few answers. A read does not, because its
    /// sender can have it parked.
    /// </summary>
    private const double DelayFraction = 1.0 / 16;

    /// <summary>Below zero, so that a single call makes nobody busy.</summary>
    private static readonly TimeSpan MinPatience = -3 * TimeLimits.ThinkTime;

    private (RequestId Id, Instant AskedAt)? _request; // the newest, if it has no answer
    private (RequestId Id, Instant AskedAt)? _read;
    private (RequestId Id, Instant AskedAt)? _timed; // on the working clock; only one, so that no delay counts twice
    private TimeSpan _timedAge;
    private TimeSpan _patience = MinPatience; // at SeenAt
    private TimeSpan _idleWhenSeen;
    private Instant _answeredAt;
    private bool _isThinking; // has not asked since its last answer, although it may wait for further answers

    /// <summary>When the client last asked, was served, or was kept from asking, on the listening clock.</summary>
    public Instant SeenAt { get; private set; }

    /// <summary>How much longer the client may be anticipated; zero or less if it is not busy.</summary>
    public TimeSpan PatienceAt(in ShareTime time)
    {
        var silence = time.Listening.Since(SeenAt);
        var spent = IsWaiting(time) && !_isThinking ? TimeSpans.Min(silence, time.Idle - _idleWhenSeen) : silence;
        return _patience - TimeSpans.Max(TimeSpan.Zero, spent);
    }

    /// <param name="age">For how long the client has already waited at other replicas.</param>
    public void OnAsked(RequestId id, bool isRead, TimeSpan age, in ShareTime time)
    {
        if (!IsWaiting(time))
            (_request, _read, _timed, _isThinking) = (null, null, null, true);
        if (_isThinking)
            SeenAt = Instant.Min(SeenAt.Plus(age), time.Listening);
        Settle(time, earned: TimeSpan.Zero);
        _isThinking = false;
        if (_timed is null)
            _timedAge = age;
        if (isRead)
            _read = (id, time.Listening);
        else if (_request?.Id is not { } newest || newest.Session != id.Session || newest.Number < id.Number)
            (_request, _timed) = ((id, time.Listening), _timed ?? (id, time.Working));
    }

    public void OnServed(TimeSpan work, in ShareTime time)
    {
        if (IsWaiting(time))
            Settle(time, earned: work);
    }

    public void OnAnswered(RequestId id, in ShareTime time)
    {
        if (!IsWaiting(time))
            return; // the answer to a background operation
        var now = time.Listening;
        if (now > _answeredAt)
            Settle(time, earned: TimeLimits.ThinkTime);
        if (_timed is { } timed && timed.Id == id)
            Settle(time, earned: EarnedBy(time.Working.Since(timed.AskedAt)));
        (_answeredAt, _isThinking) = (now, true);
        if (_timed?.Id == id || _timed?.AskedAt < time.Working.Plus(-TimeLimits.ClientActivity))
            _timed = null;
        var lostBefore = now.Plus(-TimeLimits.ClientActivity);
        if (_request?.Id == id || _request?.AskedAt < lostBefore)
            _request = null;
        if (_read?.Id == id || _read?.AskedAt < lostBefore)
            _read = null;
    }

    /// <summary>Notes that the client's messages will not be read for a time.</summary>
    public void OnThrottled(TimeSpan wait, in ShareTime time)
    {
        Settle(time, earned: TimeSpan.Zero);
        SeenAt = Instant.Max(SeenAt, time.Listening.Plus(wait));
    }

    /// <remarks>
    /// After a long turn, a client also waits for the slower replicas. If it were not anticipated meanwhile, the next long
    /// turn would begin, and it would never become busy again. So a request of many calls then earns its age too.
    /// </remarks>
    private TimeSpan EarnedBy(TimeSpan delay) =>
        TimeSpans.Max(DelayFraction * delay, TimeSpans.Min(_timedAge, delay - TimeLimits.Turn));

    private bool IsWaiting(in ShareTime time) =>
        (_request ?? _read) is not null && time.Listening.Since(SeenAt) <= TimeLimits.LongestJob;

    private void Settle(in ShareTime time, TimeSpan earned)
    {
        _patience = TimeSpans.Min(TimeSpans.Max(PatienceAt(time), MinPatience) + earned, TimeLimits.TrialSlice);
        (SeenAt, _idleWhenSeen) = (Instant.Max(SeenAt, time.Listening), time.Idle);
    }
}
