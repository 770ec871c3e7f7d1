using OrleansPbft.Client;
using OrleansPbft.Core;

namespace OrleansPbft.Server;

/// <summary>
/// Compares the replies that pass through a member's silo, so that an event names a nondeterministic operation.
/// </summary>
/// <remarks>
/// In an Orleans cluster, those are the replies to all clients of this silo. In a federation, they are the replies to
/// the silo's own clients.
/// </remarks>
internal sealed class ReplyMonitor(CurrentEpoch epochs, ILogger<ReplyMonitor> log) : IClientObserver
{
    /// <summary>
    /// Reads the replies in an envelope on its way to a client. Only the client can verify the envelope. Unverified
    /// replies are acceptable here, because they only lead to a diagnostic event.
    /// </summary>
    public void OnRouted(ReadOnlyMemory<byte> envelope)
    {
        var cluster = epochs.Cluster;
        if (
            EnvelopeFrame.TryRead(envelope, cluster.Verifier.Limits, out var frame) != RejectReason.None
            || !cluster.Options.Cluster.Contains(frame.Replica)
        )
            return;
        Read(frame);
        var pack = new WireReader(frame.Body);
        if (frame.Kind != MessageKind.Pack || !pack.TryReadUInt16(out _))
            return;
        while (
            pack.TryReadByte(out var kind)
            && pack.TryReadLength(out var length)
            && pack.TryReadBytes(length, out var body)
        )
            Read(frame.InPack((MessageKind)kind, body));
    }

    // The results are copied, because the comparison keeps them, and would keep their whole envelope.
    public void OnReply(Reply reply)
    {
        var epoch = epochs.Value;
        if (epoch.Cluster.Options.Cluster.Contains(reply.Sender))
            epoch.History.Compare(
                new(reply.View, reply.Request, reply.Sequence, reply.Status, reply.Results.ToArray(), reply.Sender),
                log
            );
    }

    public void OnSent(RequestId request, ReplicaSet to) { }

    public void OnRejected(RequestId request, RejectReason reason) { }

    private void Read(in EnvelopeFrame frame)
    {
        if (
            frame.Kind == MessageKind.Reply
            && MessageEncoding.TryRead(frame, epochs.Cluster.Verifier.Limits, out var input) == RejectReason.None
        )
            OnReply(input.Reply);
    }
}
