using System.Collections.Immutable;
using Orleans.GrainDirectory;
using Orleans.Placement;
using OrleansPbft.Client;
using OrleansPbft.Faults;
using OrleansPbft.Instrumentation;
using OrleansPbft.Silo.Hosts;
using OrleansPbft.Silo.Network;
using OrleansPbft.Silo.Silos;

namespace OrleansPbft.Silo;

/// <summary>
/// One replica: it keeps the state of each view and the message log, votes, executes and replies.
/// </summary>
/// <remarks>
/// The work is done by <see cref="Core.Replica"/>, and the three phases are in <see cref="Core.Agreement"/>. The grain
/// feeds it envelopes and drives its event loop. The state machine outlives the activation, so that a second activation
/// cannot vote a second time (ADR 0004).
/// </remarks>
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
