using System.Collections.Immutable;
using Microsoft.Extensions.Options;
using OrleansPbft.Core;
using OrleansPbft.Node;
using OrleansPbft.Security;
using OrleansPbft.Services;
using OrleansPbft.Storage;

namespace OrleansPbft.Server;

/// <summary>Makes the machines of all replicas of this process, each only once in an epoch.</summary>
internal sealed class MachineHosts : IDisposable
{
    private readonly PbftOptions _options;
    private readonly TimeProvider _time;
    private readonly ReplicaJournals _journals;
    private readonly IPeers _peers;
    private readonly IGrainFactory _grains;
    private readonly ReplicaMetrics _metrics;
    private readonly FailureLog _failures;
    private readonly ILoggerFactory _logs;
    private volatile Running _running;

    /// <summary>Makes the machines of a local cluster at once. Those of a member come with <see cref="Run"/>.</summary>
    public MachineHosts(
        CurrentEpoch epochs,
        IOptions<PbftOptions> options,
        AddedServices services,
        IServiceProvider provider,
        TimeProvider time,
        ReplicaJournals journals,
        IPeers peers,
        IGrainFactory grains,
        ReplicaMetrics metrics,
        FailureLog failures,
        ILoggerFactory logs
    )
    {
        (_options, _time, _journals, _peers, _grains) = (options.Value, time, journals, peers, grains);
        (_metrics, _failures, _logs) = (metrics, failures, logs);
        var cluster = epochs.Cluster;
        _running = new(cluster, []);
        metrics.Observe(
            () => _running.Machines.Select(static one => one.Replica.Gauges),
            () => _running.Machines.Select(static one => (one.Leader.Id.Index, one.Leader.GetStatus().Queued))
        );
        metrics.ObserveHealth(() => _running.Machines.Select(static one => (one.Replica.Id.Index, one.Replica.Health)));
        if (!cluster.IsLocal)
            return;
        var clock = new HostClock(time);
        var opening = clock.Now;
        var all = cluster.Hosted.Select(_ => services.Create(cluster, provider)).ToArray();
        journals.Open(cluster, new ApplicationProgram(provider, all[0]));
        _running = new(
            cluster,
            [.. cluster.Hosted.Select(id => Create(epochs.Value, id, all[id.Index], clock, opening, onEnded: null))]
        );
    }

    /// <summary>The epoch of the machines that run.</summary>
    public PbftCluster Cluster => _running.Cluster;

    /// <summary>The machines that run.</summary>
    public ImmutableArray<Machines> All => _running.Machines;

    /// <summary>The replica of a member's silo; null while it runs none.</summary>
    public ReplicaHost? Own => _running.Machines is [var only] ? only.Replica : null;

    /// <summary>Makes a member's machines from its open journal.</summary>
    /// <param name="epoch">Their epoch.</param>
    /// <param name="services">The replica's services.</param>
    /// <param name="onEnded">Is called, perhaps often, once the replica has certified the end of its epoch.</param>
    public Machines Create(SiloEpoch epoch, IStateMachine[] services, Action onEnded)
    {
        var clock = new HostClock(_time);
        return Create(epoch, epoch.Cluster.Hosted[0], services, clock, clock.Now, onEnded);
    }

    /// <summary>
    /// Makes the machines that a member would have in a proposed epoch, without state and journal. They must never run.
    /// </summary>
    public Machines CreateTrial(SiloEpoch epoch, IStateMachine[] services)
    {
        var clock = new HostClock(_time);
        return Create(epoch, epoch.Cluster.Hosted[0], services, clock, clock.Now, onEnded: null, isTrial: true);
    }

    /// <summary>
    /// Lets a member's machines run from the next call to their grains. They send at once, so their epoch must be the
    /// current one.
    /// </summary>
    public void Run(PbftCluster cluster, Machines machines) => _running = new(cluster, [machines]);

    /// <summary>Has the grains of this process's replicas drive their machines.</summary>
    /// <remarks>
    /// It waits for as long as a replica needs to execute its journal, which may be longer than a grain call may take.
    /// </remarks>
    public async Task ActivateAsync()
    {
        var (cluster, machines) = _running;
        var keys = machines.Select(one => cluster.GrainKeyOf(one.Replica.Id));
        Task activated;
        do
        {
            activated = Task.WhenAll(
                keys.SelectMany(key =>
                    (Task[])
                        [
                            _grains.GetGrain<ILeaderGrain>(key).GetStatus(),
                            _grains.GetGrain<IReplicaGrain>(key).GetStatus(),
                        ]
                )
            );
            await activated.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        } while (activated.Exception?.InnerException is TimeoutException); // Orleans has logged it
        await activated;
    }

    /// <summary>
    /// Stops all machines for good, and erases their session keys. Completes when their loops have stopped.
    /// </summary>
    public async Task StopAsync()
    {
        var (cluster, machines) = _running;
        await Task.WhenAll(
            machines.SelectMany(static one => new[] { one.Leader.StopAsync(), one.Replica.StopAsync() })
        );
        if (cluster.IsLocal)
            return; // its status can still be read
        // Its last CHECKPOINT may be what the others wait for, and nothing may go to the next epoch's peers.
        await Task.WhenAll(
            machines.SelectMany(static one => new[] { one.Leader.WhenSentAsync(), one.Replica.WhenSentAsync() })
        );
        Dispose();
        _running = new(cluster, []);
    }

    /// <summary>Gets the host of replica <paramref name="id"/>.</summary>
    /// <exception cref="ArgumentOutOfRangeException">This process runs no such replica.</exception>
    public ReplicaHost Replica(long id) => Get(id).Replica;

    /// <summary>Gets the host of the leader beside replica <paramref name="id"/>.</summary>
    /// <exception cref="ArgumentOutOfRangeException">This process runs no such replica.</exception>
    public LeaderHost Leader(long id) => Get(id).Leader;

    /// <summary>Finds the machines of the grains with this key; null while this process does not run them.</summary>
    public Machines? Find(long grainKey)
    {
        var (cluster, machines) = _running;
        var replica = cluster.ReplicaOf(grainKey);
        foreach (var one in machines)
        {
            if (one.Replica.Id == replica)
                return one;
        }

        return null;
    }

    /// <summary>Reads a service of the replica that has executed the most; null if none runs.</summary>
    public TResult? TryInspect<TService, TResult>(Func<TService, TResult?> read)
        where TResult : class =>
        _running.Machines.MaxBy(static one => one.Replica.Gauges.LastExecuted) is { } furthest
            ? furthest.Replica.Inspect(_ => read(furthest.Services.OfType<TService>().Single()))
            : null;

    /// <summary>Erases all session keys.</summary>
    public void Dispose()
    {
        foreach (var one in _running.Machines)
            one.Sessions.Dispose();
    }

    private Machines Get(long id) =>
        _running.Machines.FirstOrDefault(one => one.Replica.Id.Index == id)
        ?? throw new ArgumentOutOfRangeException(nameof(id), id, $"There is no replica {id} in this process.");

    private Machines Create(
        SiloEpoch epoch,
        ReplicaId id,
        IStateMachine[] services,
        HostClock clock,
        Instant opening,
        Action? onEnded,
        bool isTrial = false
    )
    {
        var cluster = epoch.Cluster;
        ReplicaHost replica = null!; // nothing is sent before it is made
        var peers = new LocalPeers(() => replica, _peers, epoch.Ended);
        var sessions = cluster.CreateSessions(id, new() { Lifetime = _options.SessionKeyLifetime }, _time);
        var keys = new ReplicaKeys(cluster.SignerOf(id), sessions, cluster.FaultSignerOf(id));
        var faults = _options.FaultInjection.Enabled ? new FaultSwitch(id, new PeerSink(id, peers), _time) : null;
        var ledger = services.OfType<LedgerService>().SingleOrDefault();
        ledger?.Signer = (cluster.Id, cluster.KeyOf(id));
        var pages = isTrial ? new(new MemoryPageStorage()) : _journals.CreatePages(id);
        var state = new ReplicatedState(cluster.Options, cluster.Id, pages, services);
        var machine = new Replica(id, cluster.Options, state);
        var journal = isTrial ? new NullJournal() : _journals.Recover(id, machine);
        // Not for what was executed again: that was logged the first time.
        state.OnOperationFailed = _failures.Report;
        var replicaLog = _logs.CreateLogger<ReplicaHost>();
        var observer = new ReplicaObserver(
            id,
            machine,
            cluster.Membership.Id,
            cluster.Options,
            epoch.History,
            _metrics,
            clock,
            replicaLog
        );
        if (journal is not NullJournal)
            observer.OnRecovered(opening, clock.Now);
        var leader = new LeaderHost(
            new(id, cluster.Options),
            keys,
            cluster.Verifier,
            cluster.Options,
            clock,
            journal,
            peers,
            _metrics,
            faults,
            observer.Leader,
            _logs.CreateLogger<LeaderHost>()
        );
        replica = new(
            machine,
            keys,
            cluster.CreateVerifier(id, sessions),
            cluster.Options,
            clock,
            journal,
            peers,
            new(leader, _grains, cluster.GrainKeyOf(id)),
            _metrics,
            faults,
            observer,
            replicaLog
        )
        {
            OnEnded = onEnded,
            Ledger = ledger,
            LacksState =
                machine.IsStateDamaged
                && state.Pages.Storage is var disk
                && disk.List(default, 1) is []
                && disk.Damage == 0,
            LacksProgram = cluster.Configuration is { Program.IsEmpty: true },
            Disk = _options.HasJournals ? new(_options.JournalDirectory) : null,
        };
        leader.Halting += replica.Halt; // they share the journal, and status and probes ask only the replica
        return new(replica, leader, services, sessions);
    }

    /// <summary>What this process runs for one replica.</summary>
    internal sealed record Machines(
        ReplicaHost Replica,
        LeaderHost Leader,
        IStateMachine[] Services,
        SessionKeys Sessions
    );

    private sealed record Running(PbftCluster Cluster, ImmutableArray<Machines> Machines);
}
