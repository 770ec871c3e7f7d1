namespace OrleansPbft.Server;

/// <summary>Passes messages from the links of one epoch to this silo's replica in that epoch.</summary>
internal sealed class PeerInbox(ReplicaHost replica, SiloEpoch epoch) : IPeerInbox
{
    public bool HasRoom(ReplicaId from) => replica.HasRoom(from);

    public void OnGone(ReplicaId peer) => replica.OnGone(peer);

    public void Forget(ReplicaId from) => replica.Forget(from);

    public void Deliver(ReplicaId from, ReadOnlyMemory<byte> envelope, string? traceParent)
    {
        // Not through the grain, whose queue a peer could fill. But a call activates it.
        if (replica.IsDriven)
            replica.Deliver(new(envelope, from.Index, traceParent));
        else
            epoch.Replicas.Deliver(replica.Id, new(envelope, from.Index, traceParent));
    }
}
