namespace OrleansPbft.Server;

/// <summary>Reaches peers and clients of the same Orleans cluster, of one silo or several.</summary>
internal sealed class GrainPeers(CurrentEpoch epochs) : IPeers
{
    public void Send(ReplicaId from, ReplicaId to, in Envelope envelope) => epochs.Value.Replicas.Deliver(to, envelope);

    public void Reply(ReplicaId from, ClientId to, in Envelope envelope) =>
        epochs.Value.Replicas.Reply(from, to, envelope);
}
