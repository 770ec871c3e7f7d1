using System.Diagnostics;
using OrleansPbft.Core;
using OrleansPbft.Security;

namespace OrleansPbft.Simulator.Network;

/// <summary>Sends a replica's messages over a <see cref="PlainWire"/>, each by itself and at once.</summary>
internal sealed class PlainEnvelopes(PlainWire wire, IEnvelopeSink sink) : IOutgoingEnvelopes
{
    public void Send(ReplicaSet to, in Effect effect, ActivityContext trace)
    {
        var envelope = wire.Sign(effect);
        foreach (var replica in to)
            sink.ToReplica(replica, envelope, trace);
    }

    public void Relay(ReplicaId to, ReadOnlyMemory<byte> envelope, ActivityContext trace) =>
        sink.ToReplica(to, envelope, trace);

    public void Answer(ReadOnlySpan<Reply> replies, ReadOnlySpan<ReadReply> reads)
    {
        var envelopes = wire.Sign(reads);
        for (var i = 0; i < envelopes.Length; i++)
            sink.ToClient(reads[i].Client, envelopes[i]);
        envelopes = wire.Sign(replies);
        for (var i = 0; i < envelopes.Length; i++)
            sink.ToClient(replies[i].Request.Client, envelopes[i]);
    }

    public void Flush()
    {
        // Messages are sent at once, so there is nothing to flush.
    }
}
