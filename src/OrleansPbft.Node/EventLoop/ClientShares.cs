using OrleansPbft.Admin;
using OrleansPbft.Core;

namespace OrleansPbft.Node;

/// <summary>Decides which clients must let their turns pass, in all queues of a replica (ADR 0081). Thread-safe.</summary>
/// <remarks>
/// <para><b>A client in debt yields to busy clients that owe less</b>, and only for as long as they stay busy
/// (<see cref="ClientDemand"/>). Debts are paid off by a virtual clock, as in WF2Q+. That clock runs at least as fast as
/// the real one, and never lags behind the busy client that owes least. So that client is never throttled.</para>
/// <para><b>Long calls and floods have fixed shares beside any other caller</b>, because they delay even a light client.
/// Only their senders ever wait for an idle replica.</para>
/// </remarks>
/// <param name="organisationOf">See <see cref="ReplicatedState.OrganisationOf"/>. By default each client is its own.</param>
internal sealed class ClientShares(HostClock clock, Func<ClientId, ClientId>? organisationOf = null)
{
    /// <summary>
    /// The share that a client may always have. It is below a half, because the rounds of agreement take time too.
    /// </summary>
    private const double Fraction = 0.4;

    /// <summary>
    /// Scheduled work counts this many times, because the client whose calls schedule that work has its own share too.
    /// </summary>
    private const int ScheduledWeight = 3;

    private const int MaxTracked = 16;
    private const int MinPruned = 4096;

    /// <summary>A client yields at most this long at a time, because the other clients may catch up or leave.</summary>
    private static readonly TimeSpan Recheck = 5 * TimeLimits.ThinkTime;

    private readonly Lock _gate = new();
    private readonly Dictionary<ClientId, ClientAccount> _accounts = [];
    private readonly ClientAccount _scheduled = new(client: default, organisation: default);
    private readonly List<ClientAccount> _callers = []; // the most recent last
    private readonly List<ClientAccount> _busy = []; // those that owe least; some may no longer be busy
    private readonly List<ClientAccount> _heavy = [];
    private TimeSpan _virtualLead; // of the virtual clock over the real one
    private TimeSpan _stalled; // by how much the clock of ClientDemand lags behind the real one
    private int _pruneAt = MinPruned;

    /// <summary>How long a silo should wait before it polls for scheduled work; zero or less if it need not.</summary>
    public TimeSpan ScheduledWorkDelay
    {
        get
        {
            var now = clock.Now;
            lock (_gate)
                return Throttle(_scheduled, now).Since(now);
        }
    }

    /// <summary>When to ask again whether a client may be served. It is not in the future if the client may be now.</summary>
    public Instant ThrottledUntil(ClientId client)
    {
        lock (_gate)
            return _accounts.TryGetValue(client, out var account) ? Throttle(account, clock.Now) : default;
    }

    /// <summary>Notes that a caller waits for a request or a read. Do not report background operations.</summary>
    /// <param name="isPrompt">True to assume that the client has asked at once after its last answer.</param>
    public void OnAsked(RequestId id, bool isRead, bool isPrompt = false)
    {
        lock (_gate)
        {
            var account = AccountOf(id.Client);
            account.Demand.OnAsked(id, isRead, isPrompt, clock.Now.Plus(-_stalled));
            if (!_callers.Remove(account) && _callers.Count == MaxTracked)
                _callers.RemoveAt(0);
            _callers.Add(account);
        }
    }

    /// <param name="now">Equal for answers that leave together.</param>
    public void OnAnswered(RequestId id, Instant now)
    {
        lock (_gate)
        {
            if (!_accounts.TryGetValue(id.Client, out var account))
                return;
            account.Demand.OnAnswered(id, now.Plus(-_stalled));
            if (IsBusy(account, now) && !_busy.Contains(account))
                TrackBusy(account, now);
        }
    }

    /// <summary>Notes that the replica could not receive for a time, which therefore makes no client seem slow.</summary>
    public void OnStalled(TimeSpan duration)
    {
        lock (_gate)
            _stalled += duration;
    }

    /// <summary>Charges a client for work that has just ended.</summary>
    /// <returns>How long the client must wait now; zero or less if it need not.</returns>
    public TimeSpan Charge(ClientId client, in ClientCost cost)
    {
        var now = clock.Now;
        lock (_gate)
        {
            var account = AccountOf(client);
            Charge(account, cost, now);
            return Throttle(account, now).Since(now);
        }
    }

    /// <summary>
    /// Charges for a poll, which is a request that a silo sends as a client to make the replicas run the due scheduled
    /// work. That work has its own account, because the polling client has not caused it.
    /// </summary>
    /// <returns>True if the poll came before <see cref="ScheduledWorkDelay"/> had passed. Its sender must then pay too.</returns>
    public bool ChargeScheduledWork(in ClientCost cost)
    {
        var now = clock.Now;
        lock (_gate)
        {
            var isEarly = Throttle(_scheduled, now) > now;
            Charge(_scheduled, cost, now);
            return isEarly;
        }
    }

    /// <summary>Forgets all clients and their debts, so that a benchmark need not wait for those between two attacks.</summary>
    public void Clear()
    {
        lock (_gate)
        {
            _accounts.Clear();
            _callers.Clear();
            _busy.Clear();
            _heavy.Clear();
        }
    }

    /// <summary>Lists the clients that have lately waited longest.</summary>
    public ThrottleDocument[] Describe()
    {
        var now = clock.Now;
        lock (_gate)
            return
            [
                .. _accounts
                    .Values.Select(account => account.Describe(now))
                    .OfType<ThrottleDocument>()
                    .OrderByDescending(static throttle => throttle.Seconds)
                    .Take(MaxTracked),
            ];
    }

    private void Charge(ClientAccount account, in ClientCost cost, Instant now)
    {
        var caller = FindCaller(account, now, cost.Time);
        if (FindBusy(account, now) is { } rival)
        {
            var total =
                (cost.Time + cost.Surcharge)
                * Weigh(account, caller is not null && IsBusy(caller, now) ? caller : rival, cost.Time, now);
            account.Work.Charge(now.Plus(_virtualLead), cost.Time, Fraction, total - cost.Time);
            var least = IsBusy(account, now)
                ? Instant.Min(account.Work.ThrottledUntil, rival.Work.ThrottledUntil)
                : rival.Work.ThrottledUntil;
            _virtualLead = Instant
                .Max(now.Plus(_virtualLead), least.Plus(TimeLimits.RequestBurst / Fraction))
                .Since(now);
        }

        if (caller is null)
            return;
        if (cost.IsOfMessage)
            account.Messages.Charge(now, cost.Time, Fraction, cost.Surcharge);
        if (cost.LongCalls > TimeSpan.Zero)
            account.LongCalls.Charge(
                now,
                cost.LongCalls,
                Fraction,
                cost.LongCalls * (Weigh(account, caller, cost.Time, now) - 1)
            );
    }

    private Instant Throttle(ClientAccount account, Instant now)
    {
        var until = account.BlockedUntil;
        var paidAt = account.Work.ThrottledUntil.Plus(-_virtualLead);
        if (
            paidAt > now
            && FindBusy(account, now) is { } rival
            && rival.Work.ThrottledUntil < account.Work.ThrottledUntil
        )
        {
            var rivalLeavesAt = Instant.Min(rival.Demand.BusyUntil.Plus(_stalled), now.Plus(Recheck));
            until = Instant.Max(until, Instant.Min(paidAt, rivalLeavesAt));
        }

        if (until <= now)
            return default;
        if (IsBusy(account, now))
            account.Demand.See(until.Plus(-_stalled)); // its messages are not read meanwhile
        account.OnThrottled(now, until);
        return until;
    }

    /// <summary>
    /// Returns how many times a turn counts. Towards other organisations, the keys of one organisation that take large
    /// turns have one share together.
    /// </summary>
    private int Weigh(ClientAccount account, ClientAccount rival, TimeSpan turn, Instant now) =>
        account == _scheduled ? ScheduledWeight
        : turn < TimeLimits.ThinkTime || rival.Organisation == account.Organisation ? 1
        : CountHeavy(account, now);

    private int CountHeavy(ClientAccount account, Instant now)
    {
        _heavy.RemoveAll(other => other == account || other.HeavyUntil < now);
        _heavy.Add(account);
        account.HeavyUntil = now.Plus(2 * TimeLimits.ClientThrottle);
        return _heavy.Count(other => other.Organisation == account.Organisation);
    }

    private bool IsBusy(ClientAccount account, Instant now) =>
        account.Demand.BusyUntil > now.Plus(-_stalled) && account.BlockedUntil <= now;

    /// <summary>Finds the busy client that owes least.</summary>
    private ClientAccount? FindBusy(ClientAccount except, Instant now)
    {
        ClientAccount? least = null;
        foreach (var other in _busy)
        {
            if (other != except && IsBusy(other, now) && !(least?.Work.ThrottledUntil <= other.Work.ThrottledUntil))
                least = other;
        }

        return least;
    }

    /// <summary>Finds an active caller that could be served now, of another organisation if possible.</summary>
    /// <param name="work">The duration of the work that has just ended, for which that caller may have been waiting.</param>
    private ClientAccount? FindCaller(ClientAccount except, Instant now, TimeSpan work)
    {
        var since = now.Plus(-_stalled - work - TimeLimits.ClientActivity);
        ClientAccount? found = null;
        foreach (var other in _callers)
        {
            if (other == except || other.Demand.SeenAt < since || other.BlockedUntil > now)
                continue;
            if (other.Organisation != except.Organisation)
                return other;
            found = other;
        }

        return found;
    }

    private void TrackBusy(ClientAccount account, Instant now)
    {
        _busy.Add(account);
        if (_busy.Count <= MaxTracked)
            return;
        var dropped = account;
        foreach (var other in _busy)
            dropped = RankOf(other) > RankOf(dropped) ? other : dropped;
        _busy.Remove(dropped);

        Instant RankOf(ClientAccount other) => IsBusy(other, now) ? other.Work.ThrottledUntil : Instant.Never;
    }

    private ClientAccount AccountOf(ClientId client)
    {
        if (_accounts.TryGetValue(client, out var account))
            return account;
        if (_accounts.Count >= _pruneAt)
            Prune(clock.Now);
        return _accounts[client] = new(client, organisationOf?.Invoke(client) ?? client);
    }

    /// <summary>Few accounts remain, because a debt takes at least <see cref="TimeLimits.RequestBurst"/> of the time.</summary>
    private void Prune(Instant now)
    {
        foreach (var (client, account) in _accounts)
        {
            var owes = account.BlockedUntil > now || account.Work.ThrottledUntil > now.Plus(_virtualLead);
            if (!owes && !_busy.Contains(account) && !_callers.Contains(account))
                _accounts.Remove(client);
        }

        _pruneAt = _accounts.Count + MinPruned;
    }
}
