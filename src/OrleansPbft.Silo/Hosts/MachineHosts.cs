using System.Collections.Immutable;
using Microsoft.Extensions.Options;
using OrleansPbft.Core;
using OrleansPbft.Cryptography;
using OrleansPbft.EventLoop;
using OrleansPbft.Instrumentation;
using OrleansPbft.Instrumentation.Metrics;
using OrleansPbft.Journal;
using OrleansPbft.Silo.Network;
using OrleansPbft.Silo.Programs;

namespace OrleansPbft.Silo.Hosts;

/// <summary>Makes the machines of all replicas of this process, each only once.</summary>
internal sealed class MachineHosts : IDisposable
{
    private readonly List<SessionKeys> _sessions = [];
    private readonly ImmutableArray<ReplicaHost> _replicas; // in the order of _hosted, as are the leaders
    private readonly ImmutableArray<LeaderHost> _leaders;
    private readonly ImmutableArray<ReplicaId> _hosted;
    private readonly Dictionary<ReplicaId, IStateMachine[]> _services;

    public MachineHosts(
        PbftCluster cluster,
        IOptions<PbftOptions> options,
        AddedServices services,
        IServiceProvider provider,
        TimeProvider time,
        ReplicaJournals journals,
        IPeers peers,
        IGrainFactory grains,
        ReplicaMetrics metrics,
        ProtocolHistory history,
        FailureLog failures,
        ILoggerFactory logs
    )
    {
        var clock = new HostClock(time);
        var sessionOptions = new SessionKeyOptions { Lifetime = options.Value.SessionKeyLifetime };
        var mayFail = options.Value.FaultInjection.Enabled;
        var replicas = ImmutableArray.CreateBuilder<ReplicaHost>(cluster.Hosted.Length);
        var leaders = ImmutableArray.CreateBuilder<LeaderHost>(cluster.Hosted.Length);
        var opening = clock.Now;
        peers = new LocalPeers(id => Replica(id.Index), peers);
        _services = cluster.Hosted.ToDictionary(static id => id, _ => services.Create(cluster, provider));
        journals.Open(cluster, new ApplicationProgram(provider, _services[cluster.Hosted[0]]));
        foreach (var id in cluster.Hosted)
        {
            var keys = new ReplicaKeys(
                cluster.SignerOf(id),
                cluster.CreateSessions(id, sessionOptions, time),
                cluster.FaultSignerOf(id)
            );
            if (keys.Sessions is { } sessions)
                _sessions.Add(sessions);
            var faults = mayFail ? new FaultSwitch(id, new PeerSink(id, peers), time) : null;
            var state = new ReplicatedState(cluster.Options, cluster.Id, _services[id]);
            var machine = new Replica(id, cluster.Options, state);
            var journal = journals.Recover(id, machine);
            // Not for what was executed again: that was logged the first time.
            state.OnOperationFailed = failures.Report;
            var replicaLog = logs.CreateLogger<ReplicaHost>();
            var observer = new ReplicaObserver(
                id,
                machine,
                cluster.Id,
                cluster.Options,
                history,
                metrics,
                clock,
                replicaLog
            );
            if (journal is not NullJournal)
                observer.OnRecovered(opening, clock.Now);
            leaders.Add(
                new(
                    new(id, cluster.Options),
                    keys,
                    cluster.Verifier,
                    cluster.Options,
                    clock,
                    journal,
                    peers,
                    metrics,
                    faults,
                    observer.Leader,
                    logs.CreateLogger<LeaderHost>()
                )
            );
            replicas.Add(
                new(
                    machine,
                    keys,
                    cluster.CreateVerifier(id, keys.Sessions),
                    cluster.Options,
                    clock,
                    journal,
                    peers,
                    new(leaders[^1], grains),
                    metrics,
                    faults,
                    observer,
                    replicaLog
                )
            );
        }

        _hosted = cluster.Hosted;
        _replicas = replicas.MoveToImmutable();
        _leaders = leaders.MoveToImmutable();
        metrics.Observe(
            () => _replicas.Select(static replica => replica.Gauges),
            () => _leaders.Select(static leader => (leader.Id.Index, leader.GetStatus().Queued))
        );
    }

    /// <summary>Gets the host of replica <paramref name="id"/>.</summary>
    /// <exception cref="ArgumentOutOfRangeException">This process has no such replica.</exception>
    public ReplicaHost Replica(long id) => _replicas[IndexOf(id)];

    /// <summary>Gets the host of the leader beside replica <paramref name="id"/>.</summary>
    /// <exception cref="ArgumentOutOfRangeException">This process has no such replica.</exception>
    public LeaderHost Leader(long id) => _leaders[IndexOf(id)];

    /// <summary>Reads a service of the replica that has executed the most.</summary>
    public TResult Inspect<TService, TResult>(Func<TService, TResult> read)
    {
        var replica = _replicas.MaxBy(static one => one.Gauges.LastExecuted)!;
        return replica.Inspect(() => read(_services[replica.Id].OfType<TService>().Single()));
    }

    /// <summary>Erases all session keys.</summary>
    public void Dispose()
    {
        foreach (var sessions in _sessions)
            sessions.Dispose();
    }

    private int IndexOf(long id)
    {
        for (var i = 0; i < _hosted.Length; i++)
        {
            if (_hosted[i].Index == id)
                return i;
        }

        throw new ArgumentOutOfRangeException(nameof(id), id, $"There is no replica {id} in this process.");
    }
}
