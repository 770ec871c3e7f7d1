namespace OrleansPbft.Node;

/// <summary>Signs everything with a replica's real key, including forgeries. Thread-safe.</summary>
/// <param name="keyPair">The caller keeps ownership.</param>
internal sealed class FaultSigner(ClusterId cluster, ReplicaId replica, KeyPair keyPair) : IFaultSigner
{
    private readonly ReplicaSigner _own = new(cluster, replica, keyPair);

    public byte[] Sign(in Effect effect) => _own.Sign(effect);

    public byte[] Sign(in Vote vote) => _own.Sign(vote);

    public byte[] Sign(IPeerMessage message) => _own.Sign(message);

    public byte[][] Sign(ReadOnlySpan<Reply> replies) => _own.SignReplies(replies);

    public byte[][] Sign(ReadOnlySpan<ReadReply> replies) => _own.SignReplies([], replies);

    public byte[] Forge(in Vote vote) => new ReplicaSigner(cluster, vote.Sender, keyPair).Sign(vote);

    public byte[] Forge(Reply reply) => new ReplicaSigner(cluster, reply.Sender, keyPair).SignReplies([reply])[0];
}
