using OrleansPbft.Core;
using OrleansPbft.Tests;

namespace OrleansPbft.Client.Tests;

/// <summary>What is read from replies before any part of them is verified.</summary>
public sealed class ReplyHeaderTests
{
    /// <summary>The client opens a PACK of replies only if somebody waits for one of them.</summary>
    [Fact]
    public void A_pack_is_needed_if_a_client_waits_for_any_reply_in_it()
    {
        using var replicas = new SignedReplicas();
        var limits = new WireLimits(replicas.Options);
        ClientId client = new(77);
        var reply = replicas.Sign(0, new(client, new(1), 4), ReplyStatus.Executed, SignedReplicas.Results("r"));
        var read = replicas.SignRead(0, client, 5, SignedReplicas.Results("r"));
        var pack = PackOf(limits, reply, read);
        List<(MessageKind, RequestId)> asked = [];

        Assert.False(ReplyHeader.AnyInPack(pack, limits, (kind, request) =>
            {
                asked.Add((kind, request));
                return false;
            }));
        Assert.Equal(
            [
                (MessageKind.Reply, new RequestId(client, new(1), 4)),
                (MessageKind.ReadReply, new RequestId(client, SessionId.None, 5)),
            ],
            asked
        );
        Assert.True(ReplyHeader.AnyInPack(pack, limits, static (_, request) => request.Number == 5));
        Assert.False(ReplyHeader.AnyInPack(reply, limits, static (_, _) => true)); // it is not a PACK
        // Must not throw, wherever the bytes end.
        for (var cut = 1; cut < pack.Length; cut++)
            ReplyHeader.AnyInPack(pack.AsMemory(0, cut), limits, static (_, _) => false);

        // A false length ends the search.
        var lying = (byte[])pack.Clone();
        lying.AsSpan(EnvelopeEncoding.HeaderBytes(MessageKind.Pack) + 3, 4).Fill(0xFF);
        Assert.False(ReplyHeader.AnyInPack(lying, limits, static (_, _) => true));
    }

    private static byte[] PackOf(WireLimits limits, params byte[][] envelopes)
    {
        var body = new byte[1024];
        var writer = new WireWriter(body);
        writer.WriteUInt16((ushort)envelopes.Length);
        foreach (var envelope in envelopes)
        {
            Assert.Equal(RejectReason.None, EnvelopeFrame.TryRead(envelope, limits, out var frame));
            writer.WriteByte((byte)frame.Kind);
            writer.WriteLength(frame.Body.Length);
            writer.WriteBytes(frame.Body.Span);
        }

        var pack = new byte[
            EnvelopeEncoding.HeaderBytes(MessageKind.Pack) + writer.Position + EnvelopeEncoding.MacTagBytes
        ];
        var whole = new WireWriter(pack);
        EnvelopeEncoding.WriteHeader(ref whole, MessageKind.Pack, new(1), new(0), writer.Position);
        whole.WriteBytes(body.AsSpan(0, writer.Position));
        whole.WriteByte((byte)TagType.Mac);
        return pack;
    }
}
