using OrleansPbft.Core;
using OrleansPbft.Cryptography;

namespace OrleansPbft.Faults;

/// <summary>Authenticates with a replica's real key, for lies and forgeries, too. Thread-safe.</summary>
/// <param name="cluster">The cluster the envelopes are for.</param>
/// <param name="replica">The owner of the key.</param>
/// <param name="keyPair">The key. It is not disposed here.</param>
internal sealed class FaultSigner(ClusterId cluster, ReplicaId replica, KeyPair keyPair) : IFaultSigner
{
    private readonly ReplicaSigner _own = new(cluster, replica, keyPair);

    /// <inheritdoc/>
    public byte[] Sign(in Effect effect) => _own.Sign(effect);

    /// <inheritdoc/>
    public byte[] Sign(in Vote vote) => _own.Sign(vote);

    /// <inheritdoc/>
    public byte[] Sign(IPeerMessage message) => _own.Sign(message);

    /// <inheritdoc/>
    public byte[][] Sign(ReadOnlySpan<Reply> replies) => _own.SignReplies(replies);

    /// <inheritdoc/>
    public byte[][] Sign(ReadOnlySpan<ReadReply> replies) => _own.SignReplies([], replies);

    /// <inheritdoc/>
    public byte[] Forge(in Vote vote) => new ReplicaSigner(cluster, vote.Sender, keyPair).Sign(vote);

    /// <inheritdoc/>
    public byte[] Forge(Reply reply)
    {
        ArgumentNullException.ThrowIfNull(reply);
        return new ReplicaSigner(cluster, reply.Sender, keyPair).SignReplies([reply])[0];
    }
}
