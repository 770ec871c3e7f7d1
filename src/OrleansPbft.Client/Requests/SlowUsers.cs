using OrleansPbft.Core;

namespace OrleansPbft.Client;

/// <summary>
/// Finds the users of one key whose calls delay the other users, and paces them (ADR 0081). The lock of the owning
/// dispatcher guards this object.
/// </summary>
/// <remarks>
/// Replicas end a request after a user's long or failing call. So the last call that ran in a slow or shortened request
/// is suspect, and its user gets a debt, which time and quick calls pay off. A user who is suspect again before that is
/// <em>isolated</em> until the debt is paid: each call has a request of its own, whose latency shows what the call costs.
/// </remarks>
internal sealed class SlowUsers(RecentCalls recent, bool isRead)
{
    private const int MaxSuspects = 1024;

    /// <summary>Leaves an isolated user a third of the time, which is less than the key's share for long calls.</summary>
    private const int RestFactor = 2;

    /// <summary>A debt outlasts the rest, so that the user's next calls are isolated too.</summary>
    private const int DebtFactor = 4;

    private readonly Dictionary<
        int,
        (bool IsIsolated, Instant PaidAt, Instant RestsUntil, Instant DelayEnded)
    > _suspects = [];
    private QueuedCall? _isolatedCall;
    private Instant _isolatedDelayEnded;

    private bool IsIsolatedCallUnderWay => _isolatedCall is { HasEnded: false, Node: null };

    /// <summary>
    /// When an isolated user's next call may leave. One such call is under way at a time, so that none seems slow because
    /// of another.
    /// </summary>
    public Instant NextTurnOf(int user) =>
        Instant.Min(
            recent.OthersActiveUntil(user),
            IsIsolatedCallUnderWay ? Instant.Never : _suspects[user].RestsUntil
        );

    /// <summary>Nobody is isolated unless other users are active.</summary>
    public bool IsIsolated(int user, Instant now) =>
        _suspects.TryGetValue(user, out var suspect)
        && suspect.IsIsolated
        && now < suspect.PaidAt
        && now < recent.OthersActiveUntil(user);

    public void OnCalled(QueuedCall call) => recent.OnCalled(call, isRead);

    public void OnIsolated(QueuedCall call) => _isolatedCall = call;

    /// <summary>Learns from a request or read that has ended.</summary>
    /// <param name="ran">The calls that ran, in order; at least one.</param>
    /// <param name="isCut">True if further calls were not executed.</param>
    /// <param name="hasFailed">True if the replicas could not finish the last call alike, which ends their batch.</param>
    public void OnEnded(ReadOnlySpan<QueuedCall> ran, bool isCut, bool hasFailed, Instant now)
    {
        var last = ran[^1];
        var latency = now.Since(last.TakenAt);
        var usual = recent.UsualLatencyOf(ran, isRead, now);
        var delay = hasFailed ? TimeSpans.Max(latency, TimeLimits.Turn) : latency - usual;
        var isSlow = hasFailed || delay >= TimeSpans.Max(usual, TimeLimits.LongCall);
        if (last != _isolatedCall)
            recent.OnAnswered(latency, isRead);

        var hasWaitedForIsolated =
            last != _isolatedCall && (IsIsolatedCallUnderWay || last.TakenAt < _isolatedDelayEnded);
        if (!isSlow && !(isCut && latency >= TimeLimits.LongCall))
            Credit(ran, now);
        else if (last.User != QueuedCall.NoUser && (isCut || hasFailed || !hasWaitedForIsolated))
            Suspect(last, TimeSpans.Max(delay, TimeLimits.LongCall), now);
    }

    private void Suspect(QueuedCall call, TimeSpan delay, Instant now)
    {
        if (_suspects.Count == MaxSuspects)
            _suspects.Clear();
        var (_, paidAt, _, delayEnded) = _suspects.GetValueOrDefault(call.User);
        if (call != _isolatedCall && call.TakenAt < delayEnded)
            return; // one stall delays all requests that are under way
        var debt = Instant.Max(paidAt, now).Since(now) + (DebtFactor * delay);
        var rest = TimeSpan.Zero;
        if (call == _isolatedCall)
            (rest, _isolatedDelayEnded) = (TimeSpans.Min(RestFactor * delay, TimeLimits.ClientThrottle), now);
        _suspects[call.User] = (
            IsIsolated: call.TakenAt < paidAt,
            PaidAt: now.Plus(TimeSpans.Min(debt, 2 * TimeLimits.ClientThrottle)),
            RestsUntil: now.Plus(rest),
            DelayEnded: now
        );
    }

    /// <summary>A quick request pays a little, which soon frees a user whom other clients or a view change have delayed.</summary>
    private void Credit(ReadOnlySpan<QueuedCall> ran, Instant now)
    {
        foreach (var call in ran)
        {
            if (_suspects.Remove(call.User, out var suspect) && now < suspect.PaidAt)
                _suspects[call.User] = suspect with { PaidAt = suspect.PaidAt.Plus(-TimeLimits.LongCall / ran.Length) };
        }
    }
}
