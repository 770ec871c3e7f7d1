namespace OrleansPbft.Server;

/// <summary>Answers this silo's health probes, and warns the operator of problems before the probes fail.</summary>
internal sealed class HealthMonitor(
    CurrentEpoch epochs,
    SiloNodes nodes,
    CoalescingTimeProvider time,
    ILogger<HealthMonitor> log,
    MembershipTableMonitor? membershipTable = null,
    FederationConnector? client = null
) : PeriodicService(HealthTracker.Interval, time)
{
    /// <summary>
    /// While all replicas are available, only every fifth tick looks for something to log. Probes are never delayed.
    /// </summary>
    private const int TicksPerCalmCheck = 5;

    private readonly Dictionary<string, LogLimiter> _warnings = []; // by code, each at most once in ten minutes
    private readonly AvailabilityLogger _availability = new(log);
    private long _ticks;

    /// <summary>Called once a second if the silo's only replica has halted.</summary>
    public Action? OnHalted { get; set; }

    /// <summary>
    /// Healthy if a replica of this silo can vote and has a quorum. A problem with Orleans' membership table or with
    /// the silo's own client makes the silo only degraded, because the silo still serves other clients.
    /// </summary>
    public HealthCheckResult CheckReadiness()
    {
        var replicas = Check([.. nodes.All.Select(static replica => replica.Health)]);
        var problem =
            membershipTable is { HasProblem: true }
                ? "Orleans' membership table is lost or cannot be read. Run 'pbft doctor' before you restart any silo."
            : client?.Problem is { } unreached
                ? $"Its HTTP API, outbox, backups and readiness for proposals may fail, because its own client lacks connections. {unreached}"
            : null;
        return problem is null
            ? replicas
            : new(
                replicas.Status == HealthStatus.Healthy ? HealthStatus.Degraded : replicas.Status,
                $"{replicas.Description} {problem}"
            );
    }

    private HealthCheckResult Check(ReplicaHealthDocument[] replicas) =>
        replicas.MaxBy(static health => (health.IsReady, health.FaultTolerance)) is { } best
            ? new(best.IsReady ? HealthStatus.Healthy : HealthStatus.Unhealthy, best.Detail)
            : HealthCheckResult.Unhealthy(
                $"This silo runs no replica. {epochs.Cluster.Inactive ?? "It is entering the next epoch."}"
            );

    /// <summary>
    /// Reports unhealthy if only a restart can help: this silo's only replica has halted or, in a local cluster, so
    /// many have halted that no quorum remains.
    /// </summary>
    public HealthCheckResult CheckLiveness()
    {
        var (cluster, all) = (epochs.Cluster, nodes.All);
        string[] halted = [.. all.Select(static replica => replica.Halted).OfType<string>()];
        return halted.Length > Math.Max(0, all.Length - cluster.Options.Cluster.Quorum)
            ? HealthCheckResult.Unhealthy($"A replica has halted, and needs a restart. {halted[0]}")
            : HealthCheckResult.Healthy("The process answers.");
    }

    /// <summary>
    /// Waits up to a few seconds until the replicas of a local cluster are ready, so that the silo does not announce
    /// its start too early.
    /// </summary>
    public async Task WaitForLocalClusterAsync()
    {
        var began = Time.GetTimestamp();
        while (
            nodes.All.Length >= epochs.Cluster.Options.Cluster.Quorum
            && nodes.All.Any(static replica => !replica.Health.IsReady)
            && Time.GetElapsedTime(began) < HealthTracker.Timeout
        )
            await Task.Delay(TimeSpan.FromMilliseconds(10), Time);
    }

    protected override ValueTask OnTickAsync(CancellationToken stop)
    {
        if (nodes.All is [{ Halted: not null }])
            OnHalted?.Invoke();
        if (_ticks++ % TicksPerCalmCheck != 0 && _availability.IsCalm)
            return default;
        client?.Probe();
        var all = nodes.All;
        ReplicaHealthDocument[] reports = [.. all.Select(static replica => replica.Health)];
        LogReadiness(reports);
        if (all is [var replica, ..])
        {
            var health = membershipTable?.AddProblem(reports[0]) ?? reports[0] with { ClientProblem = client?.Problem };
            foreach (var finding in Doctor.ExamineMachine(replica.Id.Index, health))
                Warn(finding);
        }

        return default;
    }

    private void LogReadiness(ReplicaHealthDocument[] replicas)
    {
        var readiness = Check(replicas);
        var unavailable = replicas.Min(static replica =>
            (int?)replica.Peers.Count(static peer => peer.State != PeerHealthDocument.Available)
        );
        _availability.Observe(readiness.Status == HealthStatus.Healthy, unavailable ?? 0, readiness.Description!);
    }

    private void Warn(Finding finding)
    {
        if (!_warnings.TryGetValue(finding.Code, out var limiter))
            _warnings[finding.Code] = limiter = new(Time.TimestampFrequency, burst: 1, perSecond: 1.0 / 600);
        if (limiter.TryAdmit(Time.GetTimestamp(), out _))
            log.NeedsAttention(finding.Cause, finding.Remedy);
    }
}
