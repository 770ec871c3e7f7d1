using OrleansPbft.Simulator.Drafts;
using OrleansPbft.Tests;

namespace OrleansPbft.Core.Tests;

/// <summary>A client that sends its next request or read after each answer. All times are in milliseconds.</summary>
/// <param name="Work">How long a replica takes for all calls of one message.</param>
/// <param name="Pause">The client's think time.</param>
internal sealed record Load(double Work, int Calls = 1, double Pause = 0)
{
    public bool IsRead { get; init; }

    /// <summary>True for the keys of one organisation. Each other key is its own.</summary>
    public bool IsOfOrganisation { get; init; }

    public double StartsAt { get; init; }

    public int InFlight { get; init; } = 1;

    /// <summary>The client pauses only after every so many answers.</summary>
    public int Burst { get; init; } = 1;

    /// <summary>How many of the calls, from the first on, are those of subscribers. A request of those is a poll.</summary>
    public int BackgroundCalls { get; init; }
}

/// <summary>What one client has got from a <see cref="SharedCluster"/>.</summary>
/// <param name="Rate">Answers a second.</param>
/// <param name="IsReported">True if a replica reports the client as throttled.</param>
internal sealed record Outcome(double Rate, TimeSpan Slowest, bool IsReported);

/// <summary>Four whole nodes on a virtual clock, whose speeds vary by a fifth, and a client for each load.</summary>
internal sealed class SharedCluster
{
    private static readonly ReadOnlyMemory<byte> Call = ServiceAddress.Add("call"u8.ToArray(), 1, 2);
    private static readonly ReadOnlyMemory<byte> BackgroundCall = ServiceAddress.Add("poll"u8.ToArray(), 1, 2);

    private readonly DraftCluster _cluster;
    private readonly Load[] _loads;
    private readonly List<TimeSpan>[] _latencies;

    private SharedCluster(DraftCluster cluster, Load[] loads)
    {
        (_cluster, _loads) = (cluster, loads);
        _latencies = Array.ConvertAll(loads, static _ => new List<TimeSpan>());
        cluster.TimingOf = (_, client) =>
        {
            var work = TimeSpan.FromMilliseconds(loads[client].Work);
            return new(cluster.Random.Between(0.8 * work, work), Calls: loads[client].Calls);
        };
    }

    /// <summary>Returns what each client gets once the bursts are used up.</summary>
    public static Outcome[] Run(params Load[] loads)
    {
        HashSet<ClientId> organisation = [];
        using var cluster = new DraftCluster(seed: 4, () => new Service(organisation), Call);
        organisation.UnionWith(
            from load in loads.Index()
            where load.Item.IsOfOrganisation
            select cluster.Wire.ClientOf(load.Index)
        );
        var (warmUp, measured) = loads is [{ Work: < 100 }] ? (1, 4) : (4, 25); // these have an even pace
        return new SharedCluster(cluster, loads).Measure(warmUp, measured);
    }

    private Outcome[] Measure(int warmUpSeconds, int seconds)
    {
        foreach (var (client, load) in _loads.Index())
        {
            for (var sender = 0; sender < load.InFlight; sender++)
                _cluster.Time.After(TimeSpan.FromMilliseconds(load.StartsAt), () => Send(client, number: 1));
        }

        var start = PassWholeTurns(warmUpSeconds);
        Array.ForEach(_latencies, static latencies => latencies.Clear());
        var period = PassWholeTurns(seconds).Since(start);
        var reported = _cluster.Replicas.SelectMany(static replica => replica.ClientShares.Describe());
        return
        [
            .. _latencies.Select(
                (latencies, client) =>
                    new Outcome(
                        latencies.Count / period.TotalSeconds,
                        latencies.DefaultIfEmpty(period).Max(),
                        reported.Any(throttle => throttle.Client == $"{_cluster.Wire.ClientOf(client)}")
                    )
            ),
        ];
    }

    /// <summary>Ends with an answer to the first client, because a part of a long turn would distort its rate.</summary>
    private Instant PassWholeTurns(int seconds)
    {
        _cluster.Pass(TimeSpan.FromSeconds(seconds));
        var (answers, deadline) = (_latencies[0].Count, _cluster.Time.Now.Plus(TimeLimits.Client));
        while (_latencies[0].Count == answers)
            Assert.True(_cluster.Time.RunNext(deadline), "The first client starves.");
        return _cluster.Time.Now;
    }

    private void Send(int client, int number)
    {
        var (load, began) = (_loads[client], _cluster.Time.Now);
        var delay = _cluster.Replicas.Max(static replica => replica.ClientShares.ScheduledWorkDelay);
        if (load is { IsRead: false, BackgroundCalls: > 0 } && delay > TimeSpan.Zero)
        {
            _cluster.Time.After(delay, () => Send(client, number)); // as a silo does with its polls
            return;
        }

        ReadOnlyMemory<byte>[] calls =
        [
            .. Enumerable.Repeat(BackgroundCall, load.BackgroundCalls),
            .. Enumerable.Repeat(Call, load.Calls - load.BackgroundCalls),
        ];
        _cluster.Call(client, calls, load.IsRead, _ =>
        {
            _latencies[client].Add(_cluster.Time.Now.Since(began));
            var pause = TimeSpan.FromMilliseconds(number % load.Burst == 0 ? load.Pause : 0);
            _cluster.Time.After(pause, () => Send(client, number + 1));
        });
    }

    private sealed class Service(HashSet<ClientId> organisation) : FakeEndorsedService("Shared/1"), IClientList
    {
        public int PermanentClients => 1;

        public void SetPermanent(IEnumerable<(ClientId Client, string Name)> clients) =>
            throw new NotSupportedException("This cluster has no configuration.");

        public ClientId AllowedBy(ClientId client) => organisation.Contains(client) ? new(UInt128.MaxValue) : default;

        public bool Allows(ClientId client) => true;

        public bool IsInherited(ClientId client) => false;

        public void RemoveInherited(ClientId client) =>
            throw new NotSupportedException("This cluster has no configuration.");

        public override bool IsPoll(ReadOnlySpan<byte> operation) => operation.SequenceEqual("poll"u8);

        protected override byte[] Query(StateTable table, ReadOnlySpan<byte> operation) => [];
    }
}
