using Orleans.GrainDirectory;
using Orleans.Placement;
using OrleansPbft.Silo.Hosts;
using OrleansPbft.Silo.Silos;

namespace OrleansPbft.Silo;

/// <summary>
/// Orders requests into batches and broadcasts them as PRE-PREPAREs, while its replica is the primary.
/// </summary>
/// <remarks>
/// The work is done by <see cref="Core.Leader"/>, whose event loop the grain drives. Requests reach it from its replica
/// without a grain call.
/// </remarks>
[KeepAlive]
[Immovable]
[OnItsSilo]
[GrainDirectory(ReplicaDirectory.Name)]
internal sealed class LeaderGrain(MachineHosts machines) : Grain, ILeaderGrain
{
    // OnActivateAsync sets these before any call.
    private LeaderHost _machine = null!;
    private MachineHost.Claim _claim = null!;

    public override Task OnActivateAsync(CancellationToken cancellationToken)
    {
        _machine = machines.Leader(this.GetPrimaryKeyLong());
        _claim = MachineTimer.TakeOver(this, _machine);
        return Task.CompletedTask;
    }

    public override Task OnDeactivateAsync(DeactivationReason reason, CancellationToken cancellationToken) =>
        _machine.ReleaseAsync(_claim).WaitAsync(cancellationToken);

    public Task Wake() => Task.CompletedTask; // the call has activated the grain, and that is all it is for

    public Task<LeaderStatus> GetStatus() => Task.Run(_machine.GetStatus); // not on this turn: see ReplicaGrain
}
