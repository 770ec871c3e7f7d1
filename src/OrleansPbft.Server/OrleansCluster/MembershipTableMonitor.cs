namespace OrleansPbft.Server;

/// <summary>Notices when Orleans' membership table cannot be read, or has lost data.</summary>
/// <remarks>
/// Running silos continue with their cached membership, so the cluster seems healthy. But a silo that restarts cannot
/// join them again, and a rolling restart would take the quorum away. The table is not repaired, because Orleans relies
/// on its version never going back.
/// </remarks>
internal sealed class MembershipTableMonitor(
    IMembershipTable table,
    IClusterMembershipService membership,
    ILocalSiloDetails local,
    IOptions<ClusterMembershipOptions> options,
    TimeProvider time
) : PeriodicService(TimeSpan.FromTicks(Math.Min(MaxInterval.Ticks, options.Value.TableRefreshTimeout.Ticks)), time)
{
    private static readonly TimeSpan MaxInterval = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan ReadTimeout = TimeSpan.FromSeconds(10);

    private volatile string? _problem;

    public bool HasProblem => _problem is not null;

    /// <summary>Adds the table's problem, if there is any, to the health of this silo's replica.</summary>
    public ReplicaHealthDocument? AddProblem(ReplicaHealthDocument? health) =>
        health is not null && _problem is { } problem
            ? health with
            {
                MembershipTableProblem = problem,
                IsSafeToStop = false,
            }
            : health;

    protected override async ValueTask OnTickAsync(CancellationToken stop)
    {
        var known = membership.CurrentSnapshot; // taken before the read, so an intact table cannot be older
        if (known.GetSiloStatus(local.SiloAddress) != SiloStatus.Active)
            return;
        try
        {
            var read = await table.ReadAllAsync(stop).WaitAsync(ReadTimeout, Time, stop);
            _problem =
                read.TryGet(local.SiloAddress) is null ? "The table has lost data: the silo's own row is missing."
                : read.Version.Version < known.Version.Value ? "The table has lost data: its version has gone back."
                : null;
        }
        catch (Exception failure) // the application's membership provider can throw anything
        {
            if (!stop.IsCancellationRequested)
                _problem = $"The table cannot be read: {failure.Message}";
        }
    }
}
