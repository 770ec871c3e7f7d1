namespace OrleansPbft.Server;

/// <summary>
/// Connects outside clients directly with this silo's replica, on the replica's thread and without grain calls. Used in
/// a federation.
/// </summary>
internal sealed record FederationGateway(CurrentEpoch Epochs, SiloNodes Nodes, ReplyRouter Router, NodeThread Thread)
    : ClientGateway(Epochs, Nodes)
{
    public override SocketPoller Poller => Thread.Poller;

    public override IClientLink Attach(IReplyReceiver replies) => new ClientLink(this, replies);

    private sealed class ClientLink(FederationGateway gateway, IReplyReceiver receiver) : IClientLink, IReplySink
    {
        public void Register(ClientId client) => gateway.Router.Register(client, this);

        public void Unregister(ClientId client) => gateway.Router.Unregister(client, this);

        public void Deliver(ReplicaId to, ReadOnlyMemory<byte> envelope, ActivityContext trace, IClientMessage? opened)
        {
            gateway.Router.TryRegisterRequest(envelope, this);
            gateway.Nodes.Own?.Deliver(new(envelope, IncomingEnvelope.FromClients, trace, opened));
        }

        public void Send(ReplicaId from, in Envelope envelope)
        {
            if (gateway.Membership.Cluster.Contains(from))
                receiver.Send(from, envelope.Bytes);
        }
    }
}
