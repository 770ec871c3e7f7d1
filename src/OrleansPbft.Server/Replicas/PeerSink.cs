namespace OrleansPbft.Server;

/// <summary>Sends the envelopes of one replica to its peers and clients.</summary>
internal sealed class PeerSink(ReplicaId self, IPeers peers) : IEnvelopeSink
{
    public void ToReplica(ReplicaId to, ReadOnlyMemory<byte> envelope, ActivityContext trace) =>
        peers.Send(self, to, new(envelope, self.Index, trace));

    public void ToBackups(ReplicaSet backups, PrePrepare proposal, ActivityContext trace) =>
        peers.Broadcast(new(proposal, backups, trace));

    public void ToClient(ClientId to, ReadOnlyMemory<byte> envelope) =>
        peers.Reply(self, to, new(envelope, self.Index));
}
