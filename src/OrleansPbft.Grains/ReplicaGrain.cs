using System.Collections.Immutable;
using Orleans.GrainDirectory;
using Orleans.Placement;
using OrleansPbft.Client;
using OrleansPbft.Faults;
using OrleansPbft.Grains.Hosts;
using OrleansPbft.Grains.Network;
using OrleansPbft.Grains.Silos;
using OrleansPbft.Observation;

namespace OrleansPbft.Grains;

/// <summary>
/// Delivers envelopes to the <see cref="Core.Replica"/> and drives it while the grain is active. It decides nothing
/// about the protocol.
/// </summary>
[KeepAlive]
[Immovable]
[OnItsSilo]
[GrainDirectory(ReplicaDirectory.Name)]
internal sealed class ReplicaGrain(MachineHosts machines, ReplicaGrains replicas, ProtocolHistory history)
    : Grain,
        IReplicaGrain
{
    // OnActivateAsync sets these before any call.
    private ReplicaHost _machine = null!;
    private MachineHost.Claim _claim = null!;

    public override Task OnActivateAsync(CancellationToken cancellationToken)
    {
        _machine = machines.Replica(this.GetPrimaryKeyLong());
        _claim = MachineTimer.TakeOver(this, _machine);
        return Task.CompletedTask;
    }

    public override Task OnDeactivateAsync(DeactivationReason reason, CancellationToken cancellationToken) =>
        _machine.ReleaseAsync(_claim).WaitAsync(cancellationToken);

    public Task Deliver(Envelope envelope)
    {
        _machine.Deliver(envelope);
        return Task.CompletedTask;
    }

    public Task<bool> DeliverAll(int silo, ImmutableArray<Envelope> envelopes)
    {
        foreach (ref readonly var envelope in envelopes.AsSpan())
        {
            if (envelope.Origin == Envelope.FromClients)
                replicas.ListenAt(new(silo), envelope);
            _machine.Deliver(envelope);
        }

        return Task.FromResult(_machine.HasRoom(new(silo)));
    }

    public Task<ImmutableArray<UInt128>> Answer(ImmutableArray<ClientReply> replies) =>
        Task.FromResult<ImmutableArray<UInt128>>([
            .. replies.Where(reply => !replicas.Answer(reply)).Select(static reply => reply.Client).Distinct(),
        ]);

    // Not on this turn: it waits for a step of the machine, which may be sending to other grains, and Orleans holds a
    // lock of this one during its first call.
    public Task<ReplicaStatusDocument> GetStatus() => Task.Run(_machine.GetStatus);

    public Task<TraceDocument?> GetTrace(string id) => Task.Run(() => history.Find(id));

    public Task<FaultDocument> GetFault() => Task.FromResult(_machine.GetFault());

    public Task<FaultDocument> SetFault(string? mode)
    {
        if (mode is null)
            return Task.FromResult(_machine.SetFault(null));
        return Fault.TryParse(mode, out var fault, out var problem)
            ? Task.FromResult(_machine.SetFault(fault))
            : throw new ArgumentException(problem);
    }
}
