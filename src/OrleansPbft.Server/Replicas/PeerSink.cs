using OrleansPbft.Core;
using OrleansPbft.Security;

namespace OrleansPbft.Server;

/// <summary>Sends the envelopes of one replica to its peers and clients.</summary>
internal sealed class PeerSink(ReplicaId self, IPeers peers) : IEnvelopeSink
{
    public void ToReplica(ReplicaId to, ReadOnlyMemory<byte> envelope, string? traceParent) =>
        peers.Send(self, to, new(envelope, self.Index, traceParent));

    public void ToBackups(ReplicaSet backups, PrePrepare proposal, string? traceParent) =>
        peers.Broadcast(new(proposal, backups, traceParent));

    public void ToClient(ClientId to, ReadOnlyMemory<byte> envelope) =>
        peers.Reply(self, to, new(envelope, self.Index));
}
