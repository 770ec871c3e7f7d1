using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Checks that a quorum of replicas answers the application's client.</summary>
internal sealed class ClientHealthCheck(IPbftClient client, EpochFollower connection, ClusterTarget target)
    : IHealthCheck
{
    public async Task<HealthCheckResult> CheckHealthAsync(
        HealthCheckContext context,
        CancellationToken cancellationToken = default
    )
    {
        var cluster = connection.Cluster;
        try
        {
            if (cluster.Configuration is { } configuration)
            {
                // This read needs no role, and exists whichever services the cluster runs.
                await client
                    .For(IConfigurationService.ServiceName)
                    .QueryAsync([new ReadMember(configuration.Members[0].Name).Encode()], cancellationToken);
            }
            // A cluster without a configuration is a local cluster, so its one process is asked.
            else if ((await target.AskSiloAsync(cancellationToken)).Id != cluster.Id)
            {
                return HealthCheckResult.Unhealthy(
                    $"{target.Name} now serves another cluster. Restart this application."
                );
            }

            return HealthCheckResult.Healthy($"The cluster {cluster.Id} answers.");
        }
        catch (PbftException failure)
        {
            return HealthCheckResult.Unhealthy(failure.Message, failure);
        }
    }
}
