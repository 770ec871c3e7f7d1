using Orleans.GrainDirectory;
using Orleans.Placement;
using OrleansPbft.Grains.Hosts;
using OrleansPbft.Grains.Silos;

namespace OrleansPbft.Grains;

/// <summary>
/// Drives the <see cref="Core.Leader"/> of one replica while the grain is active. It decides nothing about the
/// protocol.
/// </summary>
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
