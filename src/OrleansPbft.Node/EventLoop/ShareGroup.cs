using OrleansPbft.Core;

namespace OrleansPbft.Node;

/// <summary>A member of a <see cref="ShareGroup"/>: a key or an organisation.</summary>
internal abstract class Shareholder
{
    /// <summary>All work beside other busy members. Its times are those of the group's virtual clock.</summary>
    public TimeShare Work { get; } = new(TimeLimits.RequestBurst, TimeLimits.ClientThrottle);

    public TimeShare LongCalls { get; } = new(TimeLimits.LongCallBurst, TimeLimits.ClientThrottle);

    /// <inheritdoc cref="ClientDemand.PatienceAt"/>
    public abstract TimeSpan PatienceAt(in ShareTime time);

    /// <summary>True if the member has been active within a period, and could be served now.</summary>
    public abstract bool HasCalled(TimeSpan within, in ShareTime time);

    public bool IsBusy(in ShareTime time) => PatienceAt(time) > TimeSpan.Zero;
}

/// <summary>Divides time among the organisations, or among the keys of one organisation. Not thread-safe.</summary>
/// <remarks>
/// <b>A member in debt yields to busy members that owe less.</b> Debts are paid off by a virtual clock, as in WF2Q+. That
/// clock runs at least as fast as the real one, and never lags behind the busy member that owes least. So that member
/// never yields.
/// </remarks>
internal sealed class ShareGroup : Shareholder
{
    /// <summary>
    /// The share that a member may always have. It is below a half, because some of its cost cannot be measured.
    /// </summary>
    public const double Fraction = 0.4;

    private const int MaxTracked = 16;
    private const int OwedTurns = 2;

    /// <summary>A member yields at most this long at a time, because the others may catch up or leave.</summary>
    private static readonly TimeSpan MaxRecheck = 5 * TimeLimits.ThinkTime;

    private static readonly TimeSpan MinRecheck = TimeLimits.ThinkTime / 5;

    private readonly List<Shareholder> _callers = []; // the most recent last
    private readonly List<Shareholder> _busy = []; // those that owe least; some may no longer be busy
    private TimeSpan _virtualLead; // of the virtual clock over the real one
    private Instant _allPaidAt; // on the virtual clock

    public override TimeSpan PatienceAt(in ShareTime time) =>
        FindBusy(except: null, time)?.PatienceAt(time) ?? TimeSpan.Zero;

    public override bool HasCalled(TimeSpan within, in ShareTime time) => HasCaller(except: null, within, time);

    public bool HasCaller(Shareholder? except, TimeSpan within, in ShareTime time)
    {
        foreach (var other in _callers)
        {
            if (other != except && other.HasCalled(within, time))
                return true;
        }

        return false;
    }

    public void TrackCaller(Shareholder member)
    {
        if (!_callers.Remove(member) && _callers.Count == MaxTracked)
            _callers.RemoveAt(0);
        _callers.Add(member);
    }

    public void TrackBusy(Shareholder member, ShareTime time)
    {
        if (_busy.Contains(member))
            return;
        _busy.Add(member);
        if (_busy.Count <= MaxTracked)
            return;
        var dropped = member;
        foreach (var other in _busy)
            dropped = RankOf(other) > RankOf(dropped) ? other : dropped;
        _busy.Remove(dropped);

        Instant RankOf(Shareholder other) => other.IsBusy(time) ? other.Work.ThrottledUntil : Instant.Never;
    }

    /// <summary>Charges for work that has just ended. Returns false if no other member is busy.</summary>
    /// <remarks>
    /// Debts add up only where the member could have been held back: beside a busy member, and for requests at the primary.
    /// Elsewhere it owes only its last turns. It does owe those, because a replica may learn only after a long turn that
    /// others were waiting, or become the primary.
    /// </remarks>
    public bool TryCharge(Shareholder member, in ClientCost cost, int weight, in ShareTime time)
    {
        var virtualNow = time.Now.Plus(_virtualLead);
        var surcharge = (weight * (cost.Time + cost.Surcharge)) - cost.Time;
        var lastTurns = TimeSpans.Min(TimeLimits.ClientThrottle, OwedTurns * (cost.Time + surcharge) / Fraction);
        var limit = Instant.Max(member.Work.ThrottledUntil, virtualNow.Plus(lastTurns));

        // A member may catch up only with a member that is ahead of the clock. Otherwise it could save up for a burst.
        var maxLag = _allPaidAt > virtualNow.Plus(-cost.Time) ? TimeLimits.ClientActivity : TimeSpan.Zero;
        member.Work.Charge(virtualNow, cost.Time, Fraction, surcharge, maxLag);
        var rival = FindBusy(member, time);
        if (rival is null || cost.IsOrderedByPeer)
            member.Work.LimitTo(limit);
        if (rival is null)
            return false;

        // Nobody catches up with scheduled work, which has no callers. A client could otherwise earn credit by causing it.
        if (member is not ShareGroup { _callers: [] })
            _allPaidAt = Instant.Max(_allPaidAt, member.Work.ThrottledUntil);
        var least = member.IsBusy(time)
            ? Instant.Min(member.Work.ThrottledUntil, rival.Work.ThrottledUntil)
            : rival.Work.ThrottledUntil;
        _virtualLead = Instant.Max(virtualNow, least.Plus(TimeLimits.RequestBurst / Fraction)).Since(time.Now);
        return true;
    }

    /// <summary>When to ask again whether a member must yield. It is not in the future if the member need not.</summary>
    public Instant YieldsUntil(Shareholder member, in ShareTime time)
    {
        if (
            PaidAt(member) <= time.Now
            || FindBusy(member, time) is not { } rival
            || rival.Work.ThrottledUntil >= member.Work.ThrottledUntil
        )
            return default;
        var recheck = TimeSpans.Min(TimeSpans.Max(rival.PatienceAt(time), MinRecheck), MaxRecheck);
        return Instant.Min(PaidAt(member), time.Now.Plus(recheck));
    }

    public bool IsInDebt(Shareholder member, Instant now) =>
        PaidAt(member) > now || member.LongCalls.ThrottledUntil > now;

    public bool Tracks(Shareholder member) => _busy.Contains(member) || _callers.Contains(member);

    private Instant PaidAt(Shareholder member) => member.Work.ThrottledUntil.Plus(-_virtualLead);

    /// <summary>Finds the busy member that owes least.</summary>
    private Shareholder? FindBusy(Shareholder? except, in ShareTime time)
    {
        Shareholder? least = null;
        foreach (var other in _busy)
        {
            if (other != except && !(least?.Work.ThrottledUntil <= other.Work.ThrottledUntil) && other.IsBusy(time))
                least = other;
        }

        return least;
    }
}
