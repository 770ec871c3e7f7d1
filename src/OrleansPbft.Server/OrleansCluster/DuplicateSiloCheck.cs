namespace OrleansPbft.Server;

/// <summary>
/// Keeps this silo from starting while another silo runs the same member, or a member of another PBFT cluster. Two
/// processes with the same signing key could cast conflicting votes.
/// </summary>
/// <remarks>
/// The check runs after Orleans has either reached each active silo of the membership table, or has declared that silo
/// dead. So the rows of crashed silos do not count, whatever listens at their addresses now.
/// </remarks>
internal sealed class DuplicateSiloCheck(
    ReplicaFolder folder,
    ReplicaSilos silos,
    ILocalSiloDetails local,
    IClusterMembershipService membership,
    IClusterManifestProvider manifests,
    IOptions<ClusterMembershipOptions> options
) : ILifecycleParticipant<ISiloLifecycle>
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(10);

    public void Participate(ISiloLifecycle lifecycle)
    {
        lifecycle.Subscribe<DuplicateSiloCheck>(ServiceLifecycleStage.ValidateInitialConnectivity + 1, CheckAsync);
        // Two silos that start together both pass the first check. The second to become active sees the other here.
        lifecycle.Subscribe<DuplicateSiloCheck>(ServiceLifecycleStage.Active, CheckAsync);
    }

    private async Task CheckAsync(CancellationToken cancellationToken)
    {
        await WaitForManifestsAsync(cancellationToken);
        foreach (var silo in silos.Active.Where(silo => IsElsewhere(silo.Address)))
        {
            if (silo.Cluster != folder.File.Id.ToString())
            {
                throw new CannotJoinException(
                    $"The silo at {silo.Address.Endpoint} has a different cluster file than this one. Start all silos from folders that were made together."
                );
            }

            if (silo.Member == folder.Member)
            {
                throw new CannotJoinException(
                    $"The silo of {folder.Member} is already running, at {silo.Address.Endpoint}. Two processes with one key could contradict each other. "
                        + "Stop that silo first, or give this silo the folder of another member."
                );
            }
        }
    }

    private async Task WaitForManifestsAsync(CancellationToken cancellationToken)
    {
        var began = Stopwatch.GetTimestamp();
        while (membership.CurrentSnapshot.Members.Values.FirstOrDefault(LacksManifest) is { } unknown)
        {
            if (Stopwatch.GetElapsedTime(began) > options.Value.MaxJoinAttemptTime)
            {
                throw new CannotJoinException(
                    $"The active silo at {unknown.SiloAddress.Endpoint} does not say which replica it has. Check that silo, and the network on the way to it."
                );
            }

            await Task.Delay(PollInterval, cancellationToken);
        }
    }

    private bool LacksManifest(ClusterMember silo) =>
        silo.Status == SiloStatus.Active
        && IsElsewhere(silo.SiloAddress)
        && !manifests.Current.Silos.ContainsKey(silo.SiloAddress);

    private bool IsElsewhere(SiloAddress silo) => !silo.Endpoint.Equals(local.SiloAddress.Endpoint);
}
