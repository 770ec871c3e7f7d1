namespace OrleansPbft.Core;

/// <summary>
/// The three time-outs that end a view: its primary is absent, it makes no progress, or its term is over. A
/// <em>term</em> is the fixed time after which the next replica becomes the primary. That view change is a
/// <em>rotation</em>.
/// </summary>
/// <remarks>
/// <para>The first two time-outs double with each view that makes no progress, up to a limit, so that a slow network
/// eventually gets enough time. The term ends however well the primary seems to work. It limits the harm of a primary
/// that is slow or censors clients without being detected (docs/internals/agreement.md#the-primary-rotates).</para>
/// <para>A new view discards a running trial, but must still wait for it. A view should thus not end in mid-trial.
/// Replicas begin a trial at different times, and only the primary knows whether a draft is under way. Therefore the
/// primary ends its own term, and its peers allow it <em>overtime</em>: as much of the new view's time-out as the
/// primary has not used. A faulty primary could have wasted that time anyway
/// (docs/internals/endorsement.md#time).</para>
/// </remarks>
/// <param name="hasDrafts">False if no service needs endorsements. There is no overtime then.</param>
internal sealed class ViewTimers(ProtocolOptions options, bool hasDrafts)
{
    private static readonly Instant LongAgo = new(long.MinValue / 2);

    private readonly Instant[] _heardAt = [.. Enumerable.Repeat(LongAgo, options.Cluster.Replicas)];
    private readonly Instant[] _goneUntil = [.. Enumerable.Repeat(LongAgo, options.Cluster.Replicas)];
    private Instant _listeningSince;
    private Instant _waitingSince = Instant.Never;
    private Instant _busyAt = LongAgo; // when a request last waited or was executed
    private Instant _progressAt = LongAgo;
    private Instant _termBegan = LongAgo;
    private bool _isTermPending; // from a view change until the first trial or progress
    private TimeSpan _overtime;
    private int _viewsWithoutProgress;
    private Instant _trialBegan = Instant.Never; // while a trial runs
    private TimeSpan _termExtension; // until the next batch is executed
    private Instant _peersDue = LongAgo; // until when peers may run a call that this replica could not finish

    /// <summary>
    /// How long a request must have waited before a silent primary is suspected. If a tick is late by more than this
    /// time, this replica's own process is taken to have been paused.
    /// </summary>
    private TimeSpan Grace => options.SilenceTimeout / 6;

    private Instant TermEnds => _termBegan.Plus(options.PrimaryTerm);

    private Instant RotationDue => Instant.Max(TermEnds.Plus(_overtime + _termExtension), _peersDue);

    private Instant ProgressDue =>
        Instant.Max(
            _waitingSince.Plus(
                _viewsWithoutProgress == 0 ? options.RequestTimeout : BackOff(options.ViewChangeTimeout)
            ),
            _peersDue
        );

    public void ResetSilence(Instant now) => _listeningSince = now;

    /// <summary>
    /// Restarts the silence timer after this process was paused, because messages of the primary may be waiting unread.
    /// </summary>
    public void OnWokenLate(TimeSpan delay, Instant now)
    {
        if (delay > Grace)
            ResetSilence(now);
    }

    public void OnHeard(ReplicaId peer, Instant now) => _heardAt[peer.Index] = now;

    public void OnGone(ReplicaId peer, Instant until) => _goneUntil[peer.Index] = until;

    public void OnNewView()
    {
        _viewsWithoutProgress++;
        _isTermPending = true;
        _waitingSince = Instant.Never;
    }

    /// <summary>Notes that the view works. Its term begins with its first trial or progress.</summary>
    public void OnProgress(Instant now)
    {
        BeginPendingTerm(now);
        _viewsWithoutProgress = 0;
        _progressAt = now;
        _termExtension = TimeSpan.Zero;
        _peersDue = LongAgo;
        _waitingSince = Instant.Never;
    }

    /// <summary>Notes that a request waits or was executed. After a pause of a whole term, the term begins again, so a
    /// cluster that is hardly used keeps its primary.</summary>
    public void OnBusy(Instant now)
    {
        if (now >= _busyAt.Plus(options.PrimaryTerm))
            BeginTerm(now);
        _busyAt = now;
    }

    /// <summary>
    /// Pauses the time-outs while this replica runs the grain calls of a draft. A time-out that has expired stays
    /// expired. The host ends a trial that hangs.
    /// </summary>
    /// <remarks>A new view discards the trial, so a call that is slower than a time-out would otherwise never end.</remarks>
    public void OnTrialStarted(Instant now)
    {
        BeginPendingTerm(now);
        OnBusy(now);
        _trialBegan = now;
    }

    /// <summary>Moves the deadlines in proportion to the trial, so that a cheap draft gains a primary no time.</summary>
    /// <remarks>
    /// A trial extends the term by its duration, until the next batch. If extensions added up, the term of a busy primary
    /// would hardly ever end.
    /// </remarks>
    /// <param name="isFinished">
    /// False if this replica has refused or abandoned a call. It cannot tell how long its peers need for that call, so
    /// it allows them the longest job.
    /// </param>
    public void OnTrialEnded(Instant now, bool isFinished)
    {
        Invariant.Require(_trialBegan <= now, "a trial ends after it has begun");
        var duration = now.Since(_trialBegan);
        if (_waitingSince != Instant.Never)
            _waitingSince = Instant.Min(_waitingSince.Plus(duration), now);
        _termExtension = duration;
        if (!isFinished)
            _peersDue = _trialBegan.Plus(TimeLimits.LongestJob);
        _trialBegan = Instant.Never;
    }

    /// <summary>
    /// Records whether this replica is now waiting for the primary. The time-outs for silence and progress run only
    /// while it waits.
    /// </summary>
    public void SetWaiting(bool isWaiting, Instant now) =>
        _waitingSince = isWaiting ? Instant.Min(_waitingSince, now) : Instant.Never;

    /// <summary>Returns true in the last fifth of the term, and after it.</summary>
    public bool IsTermEnding(Instant now) => WasBusySince(_termBegan.Plus(options.PrimaryTerm * 0.8), now);

    /// <summary>Returns true after the term, whatever overtime and trials add to it.</summary>
    public bool IsTermOver(Instant now) => WasBusySince(TermEnds, now);

    /// <summary>
    /// Returns true if the view works and the fraction <paramref name="share"/> of its term has passed. A SUSPECT gives
    /// no reason. So diagnostics use this method to tell a rotation from a failure.
    /// </summary>
    /// <remarks>A view works if it made progress within the last half of the time-out for silence.</remarks>
    public bool IsRotationExpected(double share, Instant now) =>
        WasBusySince(_termBegan.Plus(options.PrimaryTerm * share), now)
        && now < _progressAt.Plus(options.SilenceTimeout / 2);

    /// <summary>
    /// Returns true if the primary may have resigned for its term without recent progress: after a slow trial, or for a
    /// request that ends a pause and that this replica has not seen.
    /// </summary>
    public bool IsResignationDue(double share, Instant now) =>
        hasDrafts
        && !_isTermPending
        && now >= _termBegan.Plus(options.PrimaryTerm * share)
        && now < _busyAt.Plus(options.PrimaryTerm);

    /// <summary>Returns true after the term, its overtime and its extension.</summary>
    public bool IsRotationDue(Instant now) => Instant.Min(now, _trialBegan) >= RotationDue && IsTermOver(now);

    /// <summary>Returns true if a time-out for a failure expires within half of the time-out for silence.</summary>
    public bool IsTimeoutNear(ReplicaId primary, Instant now) =>
        FindExpired(primary, now.Plus(options.SilenceTimeout / 2))
            is not (SuspicionCause.None or SuspicionCause.TermEnded);

    /// <summary>Returns the time-out that has expired, if any.</summary>
    public SuspicionCause FindExpired(ReplicaId? primary, Instant now)
    {
        if (primary is { } other && now < _goneUntil[other.Index])
            return SuspicionCause.PrimaryGone;
        var counted = Instant.Min(now, _trialBegan);
        if (primary is { } quiet && counted >= SilenceDue(quiet))
            return SuspicionCause.PrimarySilent;
        if (counted >= ProgressDue)
            return _viewsWithoutProgress == 0 ? SuspicionCause.NoProgress : SuspicionCause.NewViewOverdue;
        return IsRotationDue(now) ? SuspicionCause.TermEnded : SuspicionCause.None;
    }

    /// <summary>When the next time-out expires. Nothing expires unless this replica waits.</summary>
    public Instant NextDue(ReplicaId primary, Instant now)
    {
        return _waitingSince == Instant.Never || _trialBegan != Instant.Never
            ? Instant.Never
            : Instant.Min(Future(SilenceDue(primary)), Instant.Min(Future(ProgressDue), Future(RotationDue)));

        Instant Future(Instant due) => due > now ? due : Instant.Never;
    }

    private void BeginPendingTerm(Instant now)
    {
        if (_isTermPending)
            BeginTerm(now);
        _isTermPending = false;
    }

    private void BeginTerm(Instant now)
    {
        var unused = options.ViewChangeTimeout - now.Since(Instant.Min(_waitingSince, now));
        _termBegan = now;
        _overtime = hasDrafts ? TimeSpans.Max(unused, TimeSpan.Zero) : TimeSpan.Zero;
    }

    private Instant SilenceDue(ReplicaId primary) =>
        Instant.Max(
            Instant.Max(_heardAt[primary.Index], _listeningSince).Plus(BackOff(options.SilenceTimeout)),
            _waitingSince.Plus(Grace)
        );

    /// <summary>Returns true if the view works, was busy at <paramref name="time"/> or later, and has not fallen idle.</summary>
    private bool WasBusySince(Instant time, Instant now) =>
        _viewsWithoutProgress == 0 && _busyAt >= time && now < _busyAt.Plus(options.RequestTimeout);

    private TimeSpan BackOff(TimeSpan timeout)
    {
        var limit = timeout > options.MaxViewChangeTimeout ? timeout : options.MaxViewChangeTimeout;
        for (var i = 1; i < _viewsWithoutProgress && timeout < limit; i++)
            timeout *= 2;
        return timeout < limit ? timeout : limit;
    }
}
