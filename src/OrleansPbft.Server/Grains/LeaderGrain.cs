using Orleans.GrainDirectory;
using Orleans.Placement;

namespace OrleansPbft.Server;

/// <summary>
/// Orders requests into batches and broadcasts them as PRE-PREPAREs, while its replica is the primary.
/// </summary>
/// <remarks>
/// The work is done by <see cref="Core.Leader"/>, whose event loop the grain drives. Requests reach it from its replica
/// without a grain call.
/// </remarks>
[KeepAlive]
[Immovable]
[MemberSiloPlacement]
[GrainDirectory(ReplicaDirectory.Name)]
internal sealed class LeaderGrain(MachineHosts machines) : Grain, ILeaderGrain
{
    private MachineDriver<LeaderHost> Driver =>
        field ??= new(this, () => machines.Find(this.GetPrimaryKeyLong())?.Leader);

    public override Task OnActivateAsync(CancellationToken cancellationToken) => Wake();

    public override Task OnDeactivateAsync(DeactivationReason reason, CancellationToken cancellationToken) =>
        Driver.ReleaseAsync().WaitAsync(cancellationToken);

    public Task Wake()
    {
        Driver.Claim();
        return Task.CompletedTask;
    }

    // Not on this turn: see ReplicaGrain.
    public Task<LeaderStatus> GetStatus() =>
        Driver.Claim() is { } machine
            ? Task.Run(machine.GetStatus)
            : throw new InvalidOperationException("This silo runs no such leader.");
}
