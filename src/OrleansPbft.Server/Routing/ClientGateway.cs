using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Node;
using OrleansPbft.Security;

namespace OrleansPbft.Server;

/// <summary>Connects the client port with the replicas, in one epoch.</summary>
internal sealed class ClientGateway(CurrentEpoch epochs, SiloNodes nodes, ReplyRouter replies) : IClientGateway
{
    private readonly SiloEpoch _epoch = epochs.Value;

    public IClientGateway Current => new ClientGateway(epochs, nodes, replies);

    public Membership Membership => _epoch.Cluster.Membership;

    // The other silos of an Orleans cluster answer any member, even one that runs no replica.
    public bool IsServing =>
        _epoch.Cluster is { Inactive: null } or { Hosted.IsEmpty: false, Elsewhere.IsEmpty: false };

    public SocketPoller? Poller => nodes.Poller;

    public CancellationToken Ended => _epoch.Ended;

    public EnvelopeVerifier Verifier => _epoch.Cluster.Verifier;

    public EnvelopeVerifier VerifierOf(ReplicaId replica) => _epoch.Cluster.VerifierOf(replica);

    public bool Serves(ReplicaId replica) => _epoch.Cluster.Callable.Contains(replica);

    public TimeSpan Charge(ReplicaId replica, ClientId client, TimeSpan cost) =>
        (nodes.Own ?? nodes.Find(replica.Index)?.Node?.Replica)?.Loop.Shares.Clients.Charge(client, cost)
        ?? TimeSpan.Zero;

    public IClientLink Attach(IReplyReceiver receiver) => new Link(_epoch, nodes, replies, receiver);

    /// <summary>
    /// Serves one connection of clients: delivers their requests to the replicas, and gets their replies from the
    /// router.
    /// </summary>
    private sealed class Link(SiloEpoch epoch, SiloNodes nodes, ReplyRouter replies, IReplyReceiver receiver)
        : IClientLink,
            IReplySink
    {
        public void Register(ClientId client) => replies.Register(client, this);

        public void Unregister(ClientId client) => replies.Unregister(client, this);

        public void Deliver(ReplicaId to, ReadOnlyMemory<byte> envelope, string? traceParent, IClientMessage? verified)
        {
            // A member's own replica gets it without a grain call, which would be two more hand-overs.
            if (!epoch.Cluster.IsLocal && epoch.Cluster.Hosted.Contains(to))
                nodes.Own?.Deliver(new(envelope, IncomingEnvelope.FromClients, traceParent, verified));
            else
                epoch.Replicas.Deliver(to, new(envelope, Envelope.FromClients, traceParent, verified));
        }

        public void Send(ReplicaId from, in Envelope envelope)
        {
            if (epoch.Cluster.Options.Cluster.Contains(from))
                receiver.Send(from, envelope.Bytes);
        }
    }
}
