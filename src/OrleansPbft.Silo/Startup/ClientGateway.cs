using OrleansPbft.Core;
using OrleansPbft.Cryptography;
using OrleansPbft.Links;
using OrleansPbft.Silo.Network;

namespace OrleansPbft.Silo;

/// <summary>Connects the client port with the replica grains of this silo.</summary>
internal sealed class ClientGateway(PbftCluster cluster, ReplyRouter replies, ReplicaGrains replicas) : IClientGateway
{
    public ClusterId Cluster => cluster.Id;

    public EnvelopeVerifier Verifier => cluster.Verifier;

    public EnvelopeVerifier VerifierOf(ReplicaId replica) => cluster.VerifierOf(replica);

    public bool Serves(ReplicaId replica) => cluster.Callable.Contains(replica);

    public IClientLink Attach(IReplyReceiver receiver) => new Link(replicas, replies, receiver);

    /// <summary>
    /// Serves one connection of clients: delivers their requests to the replicas, and gets their replies from the
    /// router.
    /// </summary>
    private sealed class Link(ReplicaGrains replicas, ReplyRouter replies, IReplyReceiver receiver)
        : IClientLink,
            IReplySink
    {
        public void Register(ClientId client) => replies.Register(client, this);

        public void Unregister(ClientId client) => replies.Unregister(client, this);

        public void Deliver(ReplicaId to, ReadOnlyMemory<byte> envelope, string? traceParent, IClientMessage? opened) =>
            replicas.Deliver(to, new(envelope, Envelope.FromClients, traceParent, opened));

        public void Send(ReplicaId from, in Envelope envelope) => receiver.Send(from, envelope.Bytes);
    }
}
