namespace OrleansPbft.Client;

/// <summary>
/// Throttles the users of one client key whose calls delay the other users
/// (docs/internals/fairness.md#fair-queuing-of-clients). Requests and reads share this object, because a slow read
/// delays writes too, and a slow write delays reads. Thread-safe.
/// </summary>
/// <remarks>
/// A client sees only latencies. But replicas end a request after a user's long or failing call, so the last call that
/// ran in a slow request is probably the cause. Its user is put on probation. After each further slow request on
/// probation, that user is paused. Quick requests shorten the probation, because other clients cause delays too.
/// </remarks>
internal sealed class SlowUsers
{
    private const int MaxSuspects = 1024;

    /// <summary>A pause of twice the delay leaves the other users two thirds of the time.</summary>
    private const int PauseFactor = 2;

    /// <summary>The probation outlasts the pause.</summary>
    private const int ProbationFactor = 4;

    /// <summary>The usual latency follows a faster answer at once, and slower answers over about this many.</summary>
    private const int Smoothing = 32;

    /// <summary>A grain's write takes seven message delays, and its read two.</summary>
    private const int ReadsPerWrite = 4;

    private readonly Lock _gate = new();
    private readonly Dictionary<int, (Instant ProbationEnds, Instant? PausedUntil)> _suspects = [];
    private readonly Traffic _reads = new();
    private readonly Traffic _writes = new();

    public void OnCalled(QueuedCall call, bool isRead)
    {
        if (call.User == QueuedCall.NoUser)
            return;
        lock (_gate)
            (isRead ? _reads : _writes).OnCalled(call);
    }

    /// <summary>
    /// When a throttled user may call again, which may be in the past. Null if the user is not throttled, as nobody is
    /// unless other users have lately called.
    /// </summary>
    public Instant? PausedUntil(int user, Instant now)
    {
        lock (_gate)
            return
                _suspects.TryGetValue(user, out var suspect)
                && now < suspect.ProbationEnds
                && (_reads.HasOtherUser(user, now) || _writes.HasOtherUser(user, now))
                ? suspect.PausedUntil
                : null;
    }

    /// <summary>Learns from a request or read that has ended.</summary>
    /// <param name="ran">The calls that ran, in order; at least one.</param>
    /// <param name="isCut">True if further calls were not executed.</param>
    /// <param name="hasFailed">True if the replicas could not finish the last call alike, which ends their batch.</param>
    public void OnEnded(ReadOnlySpan<QueuedCall> ran, bool isRead, bool isCut, bool hasFailed, Instant now)
    {
        var last = ran[^1];
        lock (_gate)
        {
            var traffic = isRead ? _reads : _writes;
            var latency = now.Since(last.TakenAt);
            // The wait behind the previous request does not count.
            var took = TimeSpans.Min(latency, now.Since(traffic.AnsweredAt));
            var usual = traffic.Latency ?? latency;
            traffic.Latency = TimeSpans.Min(latency, usual + ((latency - usual) / Smoothing));
            traffic.AnsweredAt = now;

            // If one user makes all reads or all writes, their usual latency is that of this user's calls. So calls that
            // may be long are also compared with the other kind.
            if (took >= ran.Length * TimeLimits.LongCall && !traffic.HasOtherUser(last.User, now))
                usual = TimeSpans.Min(usual, (isRead ? _writes.Latency : ReadsPerWrite * _reads.Latency) ?? usual);
            var delay = hasFailed ? TimeSpans.Max(took, TimeLimits.Turn) : took - usual;
            var hasLongCall = isCut && took >= TimeLimits.LongCall;
            if (!hasFailed && !hasLongCall && delay < TimeSpans.Max(usual, TimeLimits.LongCall))
                OnQuick(ran, now);
            else if (last.User != QueuedCall.NoUser)
                OnSlow(last, TimeSpans.Max(delay, TimeLimits.LongCall), now);
        }
    }

    private void OnSlow(QueuedCall call, TimeSpan delay, Instant now)
    {
        if (_suspects.Count == MaxSuspects)
            _suspects.Clear();
        var (probationEnds, pausedUntil) = _suspects.GetValueOrDefault(call.User);
        _suspects[call.User] = (
            Extend(probationEnds, ProbationFactor * delay, 2 * TimeLimits.ClientThrottle),
            call.TakenAt < probationEnds
                ? Extend(pausedUntil ?? now, PauseFactor * delay, TimeLimits.ClientThrottle)
                : null
        );

        Instant Extend(Instant end, TimeSpan by, TimeSpan limit) =>
            Instant.Min(Instant.Max(end, now).Plus(by), now.Plus(limit));
    }

    private void OnQuick(ReadOnlySpan<QueuedCall> ran, Instant now)
    {
        foreach (var call in ran)
        {
            if (_suspects.Remove(call.User, out var suspect) && now < suspect.ProbationEnds)
                _suspects[call.User] = suspect with
                {
                    ProbationEnds = suspect.ProbationEnds.Plus(-TimeLimits.LongCall / ran.Length),
                };
        }
    }

    /// <summary>Latency statistics for all reads, or for all writes.</summary>
    private sealed class Traffic
    {
        private (int User, Instant ActiveUntil) _latest;
        private Instant _otherActiveUntil; // of the latest user other than that

        public TimeSpan? Latency { get; set; }

        public Instant AnsweredAt { get; set; }

        public void OnCalled(QueuedCall call)
        {
            if (call.User != _latest.User)
                _otherActiveUntil = _latest.ActiveUntil;
            _latest = (call.User, call.Submitted.Plus(TimeLimits.ClientThrottle));
        }

        public bool HasOtherUser(int user, Instant now) =>
            now < (user == _latest.User ? _otherActiveUntil : _latest.ActiveUntil);
    }
}
