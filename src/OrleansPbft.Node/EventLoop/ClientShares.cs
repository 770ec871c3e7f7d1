using OrleansPbft.Admin;
using OrleansPbft.Core;

namespace OrleansPbft.Node;

/// <summary>Decides which clients must let their turns pass, in all queues of a replica (ADR 0081). Thread-safe.</summary>
/// <remarks>
/// <para><b>Busy organisations share the time, and the busy keys of each share its part</b> (<see cref="ShareGroup"/>).
/// So nothing that an organisation does with its keys changes what the others get.</para>
/// <para><b>Long calls and floods have fixed shares beside any other caller</b>, because they delay even a light client.
/// Only their senders ever wait for an idle replica.</para>
/// </remarks>
/// <param name="organisationOf">See <see cref="ReplicatedState.OrganisationOf"/>. By default each client is its own.</param>
internal sealed class ClientShares(HostClock clock, Func<ClientId, ClientId>? organisationOf = null)
{
    /// <summary>
    /// Scheduled work counts this many times, because the client whose calls schedule that work has its own share too.
    /// </summary>
    private const int ScheduledWeight = 3;

    private const int MaxDescribed = 16;
    private const int MinPruned = 4096;

    private readonly Lock _gate = new();
    private readonly Dictionary<ClientId, ClientAccount> _accounts = [];
    private readonly Dictionary<ClientId, ShareGroup> _organisations = [];
    private ShareGroup _all = new();
    private ClientAccount _scheduled = new(client: default, organisation: new());
    private TimeSpan _stalled;
    private Instant _listensUntil = Instant.Never;
    private TimeSpan _idle; // before _idleSince
    private Instant? _idleSince; // on the listening clock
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
    /// <param name="age">For how long the client has already waited at other replicas.</param>
    public void OnAsked(RequestId id, bool isRead, TimeSpan age = default)
    {
        lock (_gate)
        {
            var account = AccountOf(id.Client);
            account.Demand.OnAsked(id, isRead, age, TimeAt(clock.Now));
            account.Organisation.TrackCaller(account);
            _all.TrackCaller(account.Organisation);
        }
    }

    /// <param name="now">Equal for answers that leave together.</param>
    public void OnAnswered(RequestId id, Instant now)
    {
        lock (_gate)
        {
            if (!_accounts.TryGetValue(id.Client, out var account))
                return;
            var time = TimeAt(now);
            account.Demand.OnAnswered(id, time);
            if (!account.IsBusy(time))
                return;
            account.Organisation.TrackBusy(account, time);
            _all.TrackBusy(account.Organisation, time);
        }
    }

    /// <summary>Notes whether the replica has neither a job nor a batch under way from now on.</summary>
    public void SetIdle(bool isIdle)
    {
        lock (_gate)
        {
            var time = TimeAt(clock.Now);
            (_idle, _idleSince) = (time.Idle, isIdle ? time.Listening : null);
        }
    }

    /// <summary>Notes that the replica could not receive for a time, which therefore makes no client seem slow.</summary>
    public void OnStalled(TimeSpan duration)
    {
        lock (_gate)
            _stalled += clock.Now < _listensUntil ? duration : TimeSpan.Zero;
    }

    /// <summary>
    /// Notes whether the replica, as a backup, now begins to wait for a batch. Requests queue up unseen at the primary
    /// meanwhile, so only the beginning of a long wait makes their clients seem slow.
    /// </summary>
    public void OnNextBatch(bool isAwaited)
    {
        lock (_gate)
        {
            var now = clock.Now;
            _stalled += now.Since(Instant.Min(now, _listensUntil));
            _listensUntil = isAwaited ? now.Plus(TimeLimits.LongCall) : Instant.Never;
        }
    }

    /// <summary>Charges a client for work that has just ended.</summary>
    /// <returns>How long the client must wait now; zero or less if it need not.</returns>
    public TimeSpan Charge(ClientId client, in ClientCost cost)
    {
        var now = clock.Now;
        lock (_gate)
        {
            var account = AccountOf(client);
            Charge(account, cost, weight: 1, TimeAt(now));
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
            Charge(_scheduled, cost, ScheduledWeight, TimeAt(now));
            return isEarly;
        }
    }

    /// <summary>Forgets all clients and their debts, so that a benchmark need not wait for those between two attacks.</summary>
    public void Clear()
    {
        lock (_gate)
        {
            _accounts.Clear();
            _organisations.Clear();
            (_all, _scheduled) = (new(), new(client: default, organisation: new()));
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
                    .Take(MaxDescribed),
            ];
    }

    private ShareTime TimeAt(Instant now)
    {
        var listening = Instant.Min(now, _listensUntil).Plus(-_stalled);
        return new(now, listening, _idle + listening.Since(_idleSince ?? listening));
    }

    private void Charge(ClientAccount account, in ClientCost cost, int weight, in ShareTime time)
    {
        var (organisation, now) = (account.Organisation, time.Now);
        if (!cost.IsOfMessage)
            account.Demand.OnServed(cost.Time, time);
        var hasHalf = _all.TryCharge(organisation, cost, weight, time);
        organisation.TryCharge(account, cost, hasHalf ? 2 * weight : weight, time);

        var lately = cost.Time + TimeLimits.ClientActivity; // a caller may have been waiting for this work
        var delaysOthers = _all.HasCaller(except: organisation, lately, time);
        if (!delaysOthers && !organisation.HasCaller(except: account, lately, time))
            return;
        if (cost.IsOfMessage)
            account.Messages.Charge(now, cost.Time, ShareGroup.Fraction, cost.Surcharge);
        if (cost.LongCalls <= TimeSpan.Zero)
            return;
        account.LongCalls.Charge(now, cost.LongCalls, ShareGroup.Fraction, (weight - 1) * cost.LongCalls);
        if (delaysOthers)
            organisation.LongCalls.Charge(now, cost.LongCalls, ShareGroup.Fraction);
        account.LongCallsPaidAt = Instant.Max(account.LongCalls.ThrottledUntil, organisation.LongCalls.ThrottledUntil);
    }

    private Instant Throttle(ClientAccount account, Instant now)
    {
        var (organisation, time) = (account.Organisation, TimeAt(now));
        var yieldsUntil = Instant.Max(_all.YieldsUntil(organisation, time), organisation.YieldsUntil(account, time));
        var until = Instant.Max(account.BlockedUntil, yieldsUntil);
        if (until <= now)
            return default;
        if (account.IsBusy(time))
            account.Demand.OnThrottled(until.Since(now), time);
        account.OnThrottled(now, until);
        return until;
    }

    private ClientAccount AccountOf(ClientId client)
    {
        if (_accounts.TryGetValue(client, out var account))
            return account;
        if (_accounts.Count >= _pruneAt)
            Prune(clock.Now);
        var id = organisationOf?.Invoke(client) ?? client;
        return _accounts[client] = new(client, _organisations.GetValueOrDefault(id) ?? (_organisations[id] = new()));
    }

    /// <summary>Few accounts remain, because a debt takes at least <see cref="TimeLimits.RequestBurst"/> of the time.</summary>
    private void Prune(Instant now)
    {
        HashSet<ShareGroup> used = [];
        foreach (var (client, account) in _accounts)
        {
            var organisation = account.Organisation;
            var owes = account.BlockedUntil > now || organisation.IsInDebt(account, now);
            if (owes || (_all.Tracks(organisation) && organisation.Tracks(account)))
                used.Add(organisation);
            else
                _accounts.Remove(client);
        }

        foreach (var (id, organisation) in _organisations)
        {
            if (!used.Contains(organisation) && !_all.IsInDebt(organisation, now))
                _organisations.Remove(id);
        }

        _pruneAt = _accounts.Count + MinPruned;
    }
}
