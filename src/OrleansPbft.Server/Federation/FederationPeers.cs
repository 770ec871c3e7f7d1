using OrleansPbft.Core;

namespace OrleansPbft.Server;

/// <summary>
/// Sends to the peers in a federation by links, and to clients through the listeners of this process.
/// </summary>
internal sealed class FederationPeers(ReplicaLinks links, ReplyRouter replies) : IPeers
{
    public bool UsesSockets => true;

    public void Send(ReplicaId from, ReplicaId to, in Envelope envelope) =>
        links.Send(to, envelope.Bytes, envelope.TraceParent);

    public void Reply(ReplicaId from, ClientId to, in Envelope envelope) => replies.Route(to, from, envelope);

    public void OnRejected(ReplicaId self, ReplicaId from, RejectReason reason)
    {
        if (from != self)
            links.OnRejected(from, reason);
    }
}
