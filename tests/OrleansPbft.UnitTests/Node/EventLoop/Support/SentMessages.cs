using System.Diagnostics;
using OrleansPbft.Core;
using OrleansPbft.Security;

namespace OrleansPbft.Node.Tests.EventLoop.Support;

/// <summary>Records the messages that would have been authenticated and sent.</summary>
internal sealed class SentMessages : IOutgoingEnvelopes
{
    /// <summary>The messages with their receivers. The message is null for a vote and for a relayed envelope.</summary>
    public List<(ReplicaSet To, IPeerMessage? Message)> Messages { get; } = [];

    public int Replies { get; private set; }

    public void Send(ReplicaSet to, in Effect effect, ActivityContext trace) =>
        Messages.Add((to, effect.IsVote ? null : effect.Message));

    public void Relay(ReplicaId to, ReadOnlyMemory<byte> envelope, ActivityContext trace) =>
        Messages.Add((ReplicaSet.Empty.With(to), null));

    public void Answer(ReadOnlySpan<Reply> replies, ReadOnlySpan<ReadReply> reads) => Replies += replies.Length;

    public void Flush()
    {
        // Messages are recorded at once, so there is nothing to flush.
    }
}
