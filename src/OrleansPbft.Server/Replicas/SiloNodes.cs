using System.Collections.Immutable;
using Microsoft.Extensions.Options;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Node;
using OrleansPbft.Storage;

namespace OrleansPbft.Server;

/// <summary>The nodes of this process, each with its thread: all of a local cluster, or the one of a member.</summary>
internal sealed class SiloNodes : IDisposable
{
    private readonly CurrentEpoch _epochs;
    private readonly PbftOptions _options;
    private readonly IPeers _peers;
    private readonly IGrainFactory _grains;
    private readonly ReplicaMetrics _metrics;
    private readonly FailureLog _failures;
    private readonly ILogger _log;
    private readonly HostClock _clock;
    private readonly ImmutableArray<NodeThread> _threads;

    /// <summary>Makes the nodes of a local cluster at once. That of a member comes with <see cref="CreateMember"/>.</summary>
    public SiloNodes(
        CurrentEpoch epochs,
        IOptions<PbftOptions> options,
        AddedServices services,
        IServiceProvider provider,
        TimeProvider time,
        LocalJournals journals,
        IPeers peers,
        IGrainFactory grains,
        ReplicaMetrics metrics,
        FailureLog failures,
        ILogger<ReplicaHost> log
    )
    {
        (_epochs, _options, _peers, _grains) = (epochs, options.Value, peers, grains);
        (_metrics, _failures, _log, _clock) = (metrics, failures, log, new(time));
        var cluster = epochs.Cluster;
        var count = cluster.IsLocal ? cluster.Hosted.Length : 1;

        // Grain calls arrive on the thread pool. It can spare one thread for flushes, but not one for each of many nodes.
        var usesThreadPool = !peers.UsesSockets && (count == 1 || !_options.HasJournals);
        _threads =
        [
            .. Enumerable
                .Range(0, count)
                .Select(_ => new NodeThread(_clock, Activate) { UsesThreadPool = usesThreadPool }),
        ];
        metrics.Observe(() => All.Select(static one => one.Gauges));
        metrics.ObserveHealth(() => All.Select(static one => (one.Id.Index, one.Health)));
        if (!cluster.IsLocal)
            return;

        var all = cluster.Hosted.Select(_ => services.Create(cluster, provider)).ToArray();
        var recovered = journals.Open(cluster, new ApplicationProgram(provider, all[0]));
        foreach (var id in cluster.Hosted)
            _threads[id.Index].Node = new(
                CreateReplica(epochs.Value, id, all[id.Index], recovered.GetValueOrDefault(id))
            );
    }

    /// <summary>The replicas that this process runs now.</summary>
    public ImmutableArray<ReplicaHost> All =>
        [.. _threads.Select(static one => one.Node?.Replica).OfType<ReplicaHost>()];

    /// <summary>The replica of a member's silo; null while it runs none.</summary>
    public ReplicaHost? Own => _threads is [var only] ? only.Node?.Replica : null;

    /// <summary>True while the grains of all nodes have activations, so that their loops run.</summary>
    public bool AreActive => _threads.All(static one => one.IsActive);

    /// <summary>The poller of the thread that should read a member's connections; null in a local cluster.</summary>
    public SocketPoller? Poller => _epochs.Cluster.IsLocal ? null : _threads[0].Poller;

    /// <summary>Makes the node of a member's silo.</summary>
    public PbftNode CreateMember(IMemberHost host) => _threads[0].Node = new(host, _clock, _threads[0].Wake);

    /// <summary>Makes a replica for one of the nodes.</summary>
    /// <param name="journal">Null if it keeps none.</param>
    public ReplicaHost CreateReplica(SiloEpoch epoch, ReplicaId id, IStateMachine[] services, RecoveredJournal? journal)
    {
        var (cluster, began) = (epoch.Cluster, _clock.Now);
        var resources = new ReplicaResources
        {
            Clock = _clock,
            Network = new PeerSink(id, _peers),
            Wake = _threads[cluster.IsLocal ? id.Index : 0].Wake,

            // A job can take a second. On the thread pool, it would hold up sockets and timers.
            RunInBackground = static job =>
                new Thread(job.Invoke) { IsBackground = true, Name = "pbft job" }.UnsafeStart(),
            Observe = Observe,
            Log = _log,
            SessionKeys = new() { Lifetime = _options.SessionKeyLifetime },
            StateCacheBytes = (long)_options.StateCacheMiB << 20,
            AllowsFaults = _options.FaultInjection.Enabled,
            VerifiesInParallel = true,
            Disk = _options.HasJournals ? new(_options.JournalDirectory) : null,
            OnRejected = (peer, reason) => _peers.OnRejected(id, peer, reason),
            OnOperationFailed = _failures.Report,
        };
        return ReplicaHost.Create(cluster, id, services, journal, resources);

        ReplicaObserver Observe(Replica replica)
        {
            var observer = new ReplicaObserver(
                id,
                replica,
                cluster.Membership.Id,
                cluster.Options,
                epoch.History,
                _metrics,
                _clock,
                _log
            )
            {
                Calls = services.OfType<ICallRecorder>().FirstOrDefault(),
            };
            if (journal is not null)
                observer.OnRecovered(began, _clock.Now);
            return observer;
        }
    }

    /// <summary>Starts the threads, and completes when the grains are active and each replica has made its first step.</summary>
    public async Task StartAsync(CancellationToken cancellationToken)
    {
        foreach (var (index, thread) in _threads.Index())
            thread.Start($"pbft node {index}");

        // The threads would retry for ever. These calls fail with the reason if a grain cannot be activated.
        foreach (var key in All.Select(static one => one.Cluster!.GrainKeyOf(one.Id)))
        {
            await _grains.GetGrain<IReplicaGrain>(key).GetFault().WaitAsync(cancellationToken);
            await _grains.GetGrain<ILeaderGrain>(key).Wake();
        }

        while (
            _threads.Any(static one => one.Node.Replica is { HasStepped: false, Halted: null, DiskFullReason: null })
        )
            await Task.Delay(TimeSpan.FromMilliseconds(1), cancellationToken);
    }

    /// <summary>Stops all nodes for good. Their status can still be read.</summary>
    public Task StopAsync() => Task.WhenAll(_threads.Select(static one => one.StopAsync()));

    /// <summary>Gets the host of replica <paramref name="id"/>.</summary>
    /// <exception cref="ArgumentOutOfRangeException">This process runs no such replica.</exception>
    public ReplicaHost Replica(long id) =>
        All.FirstOrDefault(one => one.Id.Index == id)
        ?? throw new ArgumentOutOfRangeException(nameof(id), id, $"There is no replica {id} in this process.");

    /// <summary>Finds the node of the grains with this key; null if it is not in this process.</summary>
    public NodeThread? Find(long grainKey)
    {
        var cluster = _epochs.Cluster;
        return cluster.ReplicaOf(grainKey) is { } id && cluster.Hosted.IndexOf(id) is >= 0 and var index
            ? _threads[index]
            : null;
    }

    /// <summary>Reads a service of the replica that has executed the most; null if none runs.</summary>
    public TResult? TryInspect<TService, TResult>(Func<TService, TResult?> read)
        where TResult : class => All.MaxBy(static one => one.Gauges.LastExecuted)?.InspectService(read);

    public void Dispose()
    {
        foreach (var thread in _threads)
            thread.Dispose();
    }

    /// <summary>One-way calls, which the node's thread repeats until both grains are active.</summary>
    private void Activate(PbftNode node)
    {
        var key = node.Replica!.Cluster!.GrainKeyOf(node.Replica.Id);
        _grains.GetGrain<IReplicaGrain>(key).Wake().Ignore();
        _grains.GetGrain<ILeaderGrain>(key).Wake().Ignore();
    }
}
