using OrleansPbft.Core;

namespace OrleansPbft.Client;

/// <summary>
/// Which users of a key have lately called, and how long requests and reads usually take. The <see cref="SlowUsers"/> of
/// both dispatchers share this object, because a slow read delays writes too, and a slow write delays reads. Thread-safe.
/// </summary>
internal sealed class RecentCalls
{
    /// <summary>The usual latency follows a faster answer at once, and slower answers over about this many.</summary>
    private const int Smoothing = 32;

    /// <summary>A grain's write takes seven message delays, and its read two.</summary>
    private const int ReadsPerWrite = 4;

    private readonly Lock _gate = new();
    private readonly Kind _reads = new();
    private readonly Kind _requests = new();

    public void OnCalled(QueuedCall call, bool isRead)
    {
        if (call.User == QueuedCall.NoUser)
            return;
        lock (_gate)
            KindOf(isRead).OnCalled(call);
    }

    public void OnAnswered(TimeSpan latency, bool isRead)
    {
        lock (_gate)
        {
            var usual = KindOf(isRead).Latency ?? latency;
            KindOf(isRead).Latency = TimeSpans.Min(latency, usual + ((latency - usual) / Smoothing));
        }
    }

    public Instant OthersActiveUntil(int user)
    {
        lock (_gate)
            return Instant.Max(_reads.OthersActiveUntil(user), _requests.OthersActiveUntil(user));
    }

    /// <summary>Returns the latency with which to compare a request or read that has just ended.</summary>
    /// <remarks>
    /// If all reads are slow reports, their usual latency is that of a report. So calls that may be long are also compared
    /// with the other kind. Writes may be slow for other reasons, and are compared with reads only if one user makes them all.
    /// </remarks>
    public TimeSpan UsualLatencyOf(ReadOnlySpan<QueuedCall> calls, bool isRead, Instant now)
    {
        var latency = now.Since(calls[^1].TakenAt);
        lock (_gate)
        {
            var usual = KindOf(isRead).Latency ?? latency;
            if (latency < calls.Length * TimeLimits.LongCall || KindOf(!isRead).Latency is not { } other)
                return usual;
            if (isRead)
                return TimeSpans.Min(usual, other / ReadsPerWrite);
            return now < _requests.OthersActiveUntil(calls[^1].User)
                ? usual
                : TimeSpans.Min(usual, (other * ReadsPerWrite) + TimeLimits.LongCall);
        }
    }

    private Kind KindOf(bool isRead) => isRead ? _reads : _requests;

    private sealed class Kind
    {
        private (int User, Instant ActiveUntil) _latest;
        private Instant _previousActiveUntil; // of the latest user other than that

        public TimeSpan? Latency { get; set; }

        public void OnCalled(QueuedCall call)
        {
            if (call.User != _latest.User)
                _previousActiveUntil = _latest.ActiveUntil;
            _latest = (call.User, call.Submitted.Plus(TimeLimits.ClientThrottle));
        }

        public Instant OthersActiveUntil(int user) => user == _latest.User ? _previousActiveUntil : _latest.ActiveUntil;
    }
}
