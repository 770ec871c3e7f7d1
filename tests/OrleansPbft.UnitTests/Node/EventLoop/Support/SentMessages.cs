using OrleansPbft.Core;
using OrleansPbft.Security;

namespace OrleansPbft.Node.Tests.EventLoop.Support;

/// <summary>Records the messages that would have been authenticated and sent.</summary>
internal sealed class SentMessages : IOutgoingEnvelopes
{
    /// <summary>A vote, and an envelope that is passed on, have no message.</summary>
    public List<(ReplicaSet To, IPeerMessage? Message)> Messages { get; } = [];

    public int Replies { get; private set; }

    public void Send(ReplicaSet to, in Effect effect, string? traceParent) =>
        Messages.Add((to, effect.IsVote ? null : effect.Message));

    public void Relay(ReplicaId to, ReadOnlyMemory<byte> envelope, string? traceParent) =>
        Messages.Add((ReplicaSet.Empty.With(to), null));

    public void Answer(ReadOnlySpan<Reply> replies, ReadOnlySpan<ReadReply> reads) => Replies += replies.Length;

    public void Flush()
    {
        // Nothing waits here.
    }
}
