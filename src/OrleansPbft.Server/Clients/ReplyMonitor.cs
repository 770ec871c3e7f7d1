using OrleansPbft.Client;
using OrleansPbft.Core;

namespace OrleansPbft.Server;

/// <summary>
/// Compares the replies of different replicas to the same request as they pass through this silo. A difference is
/// recorded as a diagnostic event that names the operation, which is probably nondeterministic.
/// </summary>
/// <remarks>
/// If the replicas share an Orleans cluster, the monitor sees the replies to all clients that connect through this
/// silo. Otherwise it sees only the replies to clients inside this silo.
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

    // The results are a slice of the envelope's buffer. Copy them, because the comparison retains them, which would
    // otherwise keep the whole buffer alive.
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
