using OrleansPbft.Core;

namespace OrleansPbft.Client;

/// <summary>
/// Finds the users of one key whose calls delay the other users, and paces them (ADR 0081). The lock of the owning
/// dispatcher guards this object.
/// </summary>
/// <remarks>
/// Replicas end a request after a user's long or failing call. So the last call that ran in a slow or shortened request
/// is suspect. A user who is suspect twice in a row is <em>isolated</em>: each call has a request of its own, and its
/// latency then shows what the call costs. One quick call ends the isolation.
/// </remarks>
internal sealed class SlowUsers
{
    private const int MaxSuspects = 1024;

    /// <summary>Leaves an isolated user a third of the time, which is less than the key's share for long calls.</summary>
    private const int RestFactor = 2;

    /// <summary>The usual latency follows a faster request at once, and slower requests over about this many.</summary>
    private const int Smoothing = 32;

    private readonly Dictionary<int, (bool IsIsolated, TimeSpan Delay, Instant RestsUntil)> _suspects = [];
    private TimeSpan? _usualLatency;
    private (int User, Instant ActiveUntil) _latest;
    private Instant _previousActiveUntil; // of the latest user other than that
    private QueuedCall? _isolatedCall;

    /// <summary>
    /// When an isolated user's next call may leave. One such call is under way at a time, so that none seems slow because
    /// of another.
    /// </summary>
    public Instant NextTurnOf(int user) =>
        Instant.Min(
            OthersActiveUntil(user),
            _isolatedCall is { HasEnded: false, Node: null } ? Instant.Never : _suspects[user].RestsUntil
        );

    /// <summary>Nobody is isolated unless other users are active.</summary>
    public bool IsIsolated(int user, Instant now) =>
        _suspects.GetValueOrDefault(user).IsIsolated && now < OthersActiveUntil(user);

    public void OnCalled(QueuedCall call)
    {
        if (call.User == QueuedCall.NoUser)
            return;
        if (call.User != _latest.User)
            _previousActiveUntil = _latest.ActiveUntil;
        _latest = (call.User, call.Submitted.Plus(TimeLimits.ClientThrottle));
    }

    public void OnIsolated(QueuedCall call) => _isolatedCall = call;

    /// <summary>Learns from a request or read that has ended.</summary>
    /// <param name="ran">The calls that ran, in order; at least one.</param>
    /// <param name="isCut">True if further calls were not executed.</param>
    /// <param name="hasFailed">True if the replicas could not finish the last call alike, which ends their batch.</param>
    public void OnEnded(ReadOnlySpan<QueuedCall> ran, bool isCut, bool hasFailed, Instant now)
    {
        var last = ran[^1];
        var latency = now.Since(last.TakenAt);
        var usual = _usualLatency ?? latency;
        var delay = hasFailed ? TimeSpans.Max(latency, TimeLimits.Turn) : latency - usual;
        var isSlow = hasFailed || delay >= TimeSpans.Max(usual, TimeLimits.LongCall);
        if (last != _isolatedCall)
            _usualLatency = TimeSpans.Min(latency, usual + ((latency - usual) / Smoothing));

        var isSuspect = isSlow || (isCut && latency >= TimeLimits.LongCall);
        foreach (var call in isSuspect ? [] : ran)
            _suspects.Remove(call.User);
        if (isSuspect && last.User != QueuedCall.NoUser)
            Suspect(last, delay, now);
    }

    private Instant OthersActiveUntil(int user) => user == _latest.User ? _previousActiveUntil : _latest.ActiveUntil;

    private void Suspect(QueuedCall call, TimeSpan delay, Instant now)
    {
        if (_suspects.Count == MaxSuspects)
            _suspects.Clear();
        var wasSuspect = _suspects.TryGetValue(call.User, out var before);

        // One long delay may be a view change, so the shorter of two counts.
        var rest = call == _isolatedCall ? RestFactor * TimeSpans.Min(delay, before.Delay) : TimeSpan.Zero;
        _suspects[call.User] = (wasSuspect, delay, now.Plus(TimeSpans.Min(rest, TimeLimits.ClientThrottle)));
    }
}
