using Microsoft.Extensions.Options;
using Orleans.Configuration;
using OrleansPbft.Client;

namespace OrleansPbft.Server;

/// <summary>
/// Keeps a local cluster from running beside a second silo. Calls go to the replicas of the caller's silo, so each silo
/// would have a state of its own.
/// </summary>
/// <remarks>
/// A silo looks for others after it has written itself into Orleans' membership table, and before it becomes active. So
/// of two that start at once, at least one sees the other, and that one has served no call. A silo that joins later
/// and makes no such check is noticed when it becomes active.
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
        // Also before it joins, so that the usual refusal leaves nothing in the table.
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
        + $"Or give each silo one replica with AddPbftReplica(folder): '{LaunchCommands.Console} keys init --access Open' makes the folders.";

    /// <returns>All silos in the table: this one, and those that are gone.</returns>
    private async Task<HashSet<SiloAddress>> RequireAloneAsync(CancellationToken cancellationToken)
    {
        var table = await services.GetRequiredService<IMembershipTable>().ReadAllAsync(cancellationToken);
        var others = table
            .Members.Select(static one => one.Item1)
            .Where(one => !one.SiloAddress.Equals(self.SiloAddress));

        // A silo that has crashed stays in the table. Orleans too ignores one that has missed this many heartbeats.
        var silence = options.Value.IAmAliveTablePublishTimeout * options.Value.NumMissedTableIAmAliveLimit;
        var since = TimeProvider.System.GetUtcNow().UtcDateTime - silence;
        if (others.FirstOrDefault(one => one.Status != SiloStatus.Dead && one.IAmAliveTime > since) is { } other)
        {
            throw new CannotJoinException(
                $"{DescribeRefusal(other.SiloAddress)} If that silo has crashed, start this one again in {silence.TotalSeconds:F0} s."
            );
        }

        return [self.SiloAddress, .. others.Select(static one => one.SiloAddress)];
    }

    private async Task WatchAsync(HashSet<SiloAddress> known)
    {
        try
        {
            await foreach (var silos in services.GetRequiredService<IClusterMembershipService>().MembershipUpdates)
            {
                var other = silos.Members.Values.FirstOrDefault(one =>
                    one.Status == SiloStatus.Active && !known.Contains(one.SiloAddress)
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
