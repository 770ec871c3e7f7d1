using OrleansPbft.Core;
using OrleansPbft.Silo.Hosts;

namespace OrleansPbft.Silo.Network;

/// <summary>Takes the messages that peers in other processes send to replicas of this one.</summary>
internal sealed class ReplicaInbox
{
    private readonly MachineHosts _machines;
    private readonly ReplicaGrains _replicas;

    internal ReplicaInbox(MachineHosts machines, ReplicaGrains replicas)
    {
        _machines = machines;
        _replicas = replicas;
    }

    /// <summary>
    /// True if there is room for more messages of a peer. Without room they may be lost, so a transport that can make
    /// the peer wait should do so.
    /// </summary>
    /// <param name="to">A replica of this process.</param>
    /// <param name="from">The peer.</param>
    public bool HasRoom(ReplicaId to, ReplicaId from) => _machines.Replica(to.Index).HasRoom(from);

    /// <summary>Drops the waiting messages of a peer that was disconnected for what it sent.</summary>
    /// <param name="to">A replica of this process.</param>
    /// <param name="from">The peer.</param>
    public void Forget(ReplicaId to, ReplicaId from) => _machines.Replica(to.Index).Forget(from);

    /// <summary>Tells a replica of this process that the process of a peer is gone.</summary>
    public void OnGone(ReplicaId to, ReplicaId peer) => _machines.Replica(to.Index).OnGone(peer);

    /// <summary>Delivers an envelope. Never waits and never throws.</summary>
    /// <param name="to">A replica of this process.</param>
    /// <param name="envelope">Its origin must be the peer that the transport has authenticated.</param>
    public void Deliver(ReplicaId to, in Envelope envelope)
    {
        // Not through the grain, whose queue a peer could fill. But a call activates it.
        var replica = _machines.Replica(to.Index);
        if (replica.IsDriven)
            replica.Deliver(envelope);
        else
            _replicas.Deliver(to, envelope);
    }
}
