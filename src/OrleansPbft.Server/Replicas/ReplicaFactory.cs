namespace OrleansPbft.Server;

/// <summary>Makes replicas with the clock, the network, the settings and the telemetry of this silo.</summary>
internal sealed class ReplicaFactory(
    IOptions<PbftOptions> options,
    ClusterKind kind,
    HostClock clock,
    IPeers peers,
    ReplicaMetrics metrics,
    FailureLog failures,
    CallQuarantine quarantine,
    AddedServices application,
    ILogger<ReplicaHost> log
)
{
    private readonly PbftOptions _options = options.Value;

    /// <param name="journal">The opened journal; null if the replica keeps its state only in memory.</param>
    /// <param name="wake">Tells whoever runs the replica's event loop that there is new work.</param>
    /// <exception cref="JournalException">The replica cannot recover from the journal.</exception>
    public ReplicaHost Create(
        SiloEpoch epoch,
        ReplicaId id,
        IReplicatedService[] services,
        RecoveredJournal? journal,
        Action wake
    )
    {
        var (cluster, began) = (epoch.Cluster, clock.Now);
        if (journal is not null && services.OfType<IEndorsedService>().Any())
            quarantine.Open(_options.JournalDirectory, () => application.ProgramOf(services).Identify().ToString());
        var resources = new ReplicaResources
        {
            Clock = clock,
            Network = new PeerSink(id, peers),
            Wake = wake,

            RunInBackground = new JobThreads().Start,
            RunAtLowPriority = static job => _ = LowPriority.Run(job),
            ServiceThread = new ServiceThread(id, quarantine, clock.Time),
            ListQuarantines = quarantine.Describe,
            Observe = Observe,
            Log = log,
            SessionKeys = new() { Lifetime = _options.SessionKeyLifetime },
            StateCacheBytes = (long)_options.StateCacheMiB << 20,
            AllowsFaults = _options.FaultInjection.Enabled,
            VerifiesInParallel = true,
            Disk = _options.HasJournals ? new(_options.JournalDirectory) : null,
            OnRejected = (peer, reason) => peers.OnRejected(id, peer, reason),
            OnOperationFailed = failures.Report,
        };
        var host = new ReplicaHost(cluster, id, services, ReplicaStorage.Of(journal), resources);
        if (quarantine.HasOpenTrials)
            host.Observers.Add(host.Inspect(replica => new PardonObserver(quarantine, replica)));
        return host;

        ReplicaObserver Observe(Replica replica)
        {
            var observer = new ReplicaObserver(
                id,
                replica,
                cluster.Membership.Id,
                cluster.Options,
                epoch.History,
                metrics,
                clock,
                log
            )
            {
                Calls = services.OfType<ICallRecorder>().FirstOrDefault(),
                OrderingGrain = kind.OrderingGrain,
                Services = cluster.Info.Services,
            };
            if (journal is not null)
                observer.OnRecovered(began, clock.Now);
            return observer;
        }
    }
}
