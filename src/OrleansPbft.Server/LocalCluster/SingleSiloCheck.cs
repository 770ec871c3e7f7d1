namespace OrleansPbft.Server;

/// <summary>
/// Keeps a local cluster from sharing its Orleans cluster with a second silo. Calls go to the replicas of the caller's
/// silo, so each silo would have a state of its own.
/// </summary>
/// <remarks>
/// A silo looks for other silos after it has added itself to Orleans' membership table, and before it becomes active.
/// So if two silos start at once, at least one sees the other, and stops before it has served a call. A silo that joins
/// later without this check is noticed when it becomes active.
/// </remarks>
internal sealed class SingleSiloCheck(
    IServiceProvider services,
    ILocalSiloDetails self,
    IOptions<ClusterMembershipOptions> options,
    IHostApplicationLifetime lifetime,
    ILogger<SingleSiloCheck> log
) : ILifecycleParticipant<ISiloLifecycle>
{
    public void Participate(ISiloLifecycle lifecycle)
    {
        // Also check before the silo joins, so that a refused silo usually leaves no entry in the membership table.
        lifecycle.Subscribe<SingleSiloCheck>(ServiceLifecycleStage.AfterRuntimeGrainServices - 2, RequireAloneAsync);
        lifecycle.Subscribe<SingleSiloCheck>(ServiceLifecycleStage.ApplicationServices, async cancellationToken =>
        {
            var known = await RequireAloneAsync(cancellationToken);
            _ = WatchAsync(known); // runs until the silo ends, and logs its own failure
        });
    }

    private static string DescribeRefusal(SiloAddress other) =>
        $"AddPbftLocalCluster() keeps all replicas on this silo, but the Orleans cluster also has the silo {other.Endpoint}. "
        + "Each silo would have a state of its own. Run one silo, also in a TestCluster. "
        + $"Or give each silo one replica with AddPbftOrleansClusterMember(folder): '{LaunchCommands.Console} keys init --access Open' makes the folders.";

    /// <returns>The addresses in the membership table, which belong to this silo and to dead silos.</returns>
    private async Task<HashSet<SiloAddress>> RequireAloneAsync(CancellationToken cancellationToken)
    {
        var table = await services.GetRequiredService<IMembershipTable>().ReadAllAsync(cancellationToken);
        var others = table
            .Members.Select(static row => row.Item1)
            .Where(silo => !silo.SiloAddress.Equals(self.SiloAddress));

        // A crashed silo stays in the table. Like Orleans, ignore a silo that has missed too many heartbeats.
        var silence = options.Value.IAmAliveTablePublishTimeout * options.Value.NumMissedTableIAmAliveLimit;
        var since = TimeProvider.System.GetUtcNow().UtcDateTime - silence;
        if (others.FirstOrDefault(silo => silo.Status != SiloStatus.Dead && silo.IAmAliveTime > since) is { } other)
        {
            throw new CannotJoinException(
                $"{DescribeRefusal(other.SiloAddress)} If that silo has crashed, start this one again in {silence.TotalSeconds:F0} s."
            );
        }

        return [self.SiloAddress, .. others.Select(static silo => silo.SiloAddress)];
    }

    private async Task WatchAsync(HashSet<SiloAddress> known)
    {
        try
        {
            await foreach (var silos in services.GetRequiredService<IClusterMembershipService>().MembershipUpdates)
            {
                var other = silos.Members.Values.FirstOrDefault(silo =>
                    silo.Status == SiloStatus.Active && !known.Contains(silo.SiloAddress)
                );
                if (other is null)
                    continue;
                log.StopsBesideAnotherSilo(DescribeRefusal(other.SiloAddress));
                lifetime.StopApplication();
                return;
            }
        }
        catch (Exception failure) // whatever the application's clustering throws
        {
            log.SiloWatchFailed(failure);
        }
    }
}
