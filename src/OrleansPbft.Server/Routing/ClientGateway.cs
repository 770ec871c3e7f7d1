using OrleansPbft.Core;
using OrleansPbft.Security;

namespace OrleansPbft.Server;

/// <summary>Connects the client port with the replica grains of this silo, in one epoch.</summary>
internal sealed class ClientGateway(CurrentEpoch epochs, ReplyRouter replies) : IClientGateway
{
    private readonly SiloEpoch _epoch = epochs.Value;

    public IClientGateway Current => new ClientGateway(epochs, replies);

    public Membership Membership => _epoch.Cluster.Membership;

    // The other silos of an Orleans cluster answer any member, even one that runs no replica.
    public bool IsServing =>
        _epoch.Cluster is { Inactive: null } or { Hosted.IsEmpty: false, Elsewhere.IsEmpty: false };

    public CancellationToken Ended => _epoch.Ended;

    public EnvelopeVerifier Verifier => _epoch.Cluster.Verifier;

    public EnvelopeVerifier VerifierOf(ReplicaId replica) => _epoch.Cluster.VerifierOf(replica);

    public bool Serves(ReplicaId replica) => _epoch.Cluster.Callable.Contains(replica);

    public IClientLink Attach(IReplyReceiver receiver) => new Link(_epoch, replies, receiver);

    /// <summary>
    /// Serves one connection of clients: delivers their requests to the replicas, and gets their replies from the
    /// router.
    /// </summary>
    private sealed class Link(SiloEpoch epoch, ReplyRouter replies, IReplyReceiver receiver) : IClientLink, IReplySink
    {
        public void Register(ClientId client) => replies.Register(client, this);

        public void Unregister(ClientId client) => replies.Unregister(client, this);

        public void Deliver(
            ReplicaId to,
            ReadOnlyMemory<byte> envelope,
            string? traceParent,
            IClientMessage? verified
        ) => epoch.Replicas.Deliver(to, new(envelope, Envelope.FromClients, traceParent, verified));

        public void Send(ReplicaId from, in Envelope envelope)
        {
            if (epoch.Cluster.Options.Cluster.Contains(from))
                receiver.Send(from, envelope.Bytes);
        }
    }
}
