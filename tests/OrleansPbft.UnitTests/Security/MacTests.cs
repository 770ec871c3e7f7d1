using System.Security.Cryptography;
using OrleansPbft.Core;

namespace OrleansPbft.Security.Tests;

/// <summary>
/// What a MAC proves: these bytes, from this sender, for this receiver, under these keys, in this cluster. It proves
/// nothing else.
/// </summary>
public sealed class MacTests : IDisposable
{
    private readonly MacCluster _cluster = new();

    [Fact]
    public void No_byte_of_an_envelope_can_be_altered()
    {
        var envelope = _cluster.Sign(0, 1, MacCluster.StatusOf(0), new FetchBatch(new(128), Digest.Of("s"u8), new(0)));

        for (var i = 0; i < envelope.Length; i++)
        {
            for (var bit = 0; bit < 8; bit++)
            {
                var altered = (byte[])envelope.Clone();
                altered[i] ^= (byte)(1 << bit);
                Assert.NotEqual(RejectReason.None, _cluster.Replicas[1].Receive(altered));
            }
        }

        Assert.Empty(_cluster.Replicas[1].Inputs);
        Assert.Equal(RejectReason.None, _cluster.Replicas[1].Receive(envelope));
    }

    [Fact]
    public void A_mac_is_valid_for_one_receiver_only()
    {
        var envelope = _cluster.Sign(0, 1, MacCluster.StatusOf(0));

        // All parties started at the same time, so they have the same generations. Only the key and the receiver
        // differ.
        Assert.Equal(_cluster.Replicas[1].Sessions.Generation, _cluster.Replicas[2].Sessions.Generation);
        Assert.Equal(RejectReason.BadMac, _cluster.Replicas[2].Receive(envelope));
        Assert.Equal(RejectReason.BadMac, _cluster.Client.Receive(envelope));
    }

    [Fact]
    public void An_envelope_sent_back_to_its_sender_is_refused()
    {
        Assert.Equal(
            RejectReason.WrongSender,
            _cluster.Replicas[0].Receive(_cluster.Sign(0, 1, MacCluster.StatusOf(0)))
        );
    }

    [Fact]
    public void A_mac_is_valid_in_one_direction_only()
    {
        var envelope = _cluster.Sign(0, 1, MacCluster.StatusOf(0));
        var reflected = (byte[])envelope.Clone();
        reflected[2 + ClusterId.Bytes + 1] = 1; // changes the sender

        Assert.Equal(RejectReason.BadMac, _cluster.Replicas[0].Receive(reflected));
    }

    [Fact]
    public void A_mac_under_an_unknown_generation_of_either_party_is_refused()
    {
        var envelope = _cluster.Sign(0, 1, MacCluster.StatusOf(0));
        var generations = envelope.Length - EnvelopeEncoding.MacBytes - (2 * sizeof(long));
        foreach (var at in new[] { generations, generations + sizeof(long) })
        {
            var altered = (byte[])envelope.Clone();
            altered[at]++;
            Assert.Equal(RejectReason.UnknownSessionKey, _cluster.Replicas[1].Receive(altered));
        }
    }

    [Fact]
    public void A_mac_from_another_cluster_is_refused()
    {
        using var other = new MacCluster(firstSecret: 11);

        Assert.Equal(RejectReason.WrongCluster, _cluster.Replicas[1].Receive(other.Sign(0, 1, MacCluster.StatusOf(0))));
    }

    /// <summary>
    /// Keys are bound to the cluster. If a replica uses one key in two clusters, its MAC keys still differ, even with
    /// equal session keys.
    /// </summary>
    [Fact]
    public void Keys_are_bound_to_cluster_and_parties_and_generations()
    {
        using var theirs = KeyPair.Create();
        byte[] Derive(ulong cluster, int self, int peer, long own, long other)
        {
            using var secret = ECDiffieHellman.Create(
                new ECParameters { Curve = ECCurve.NamedCurves.nistP256, D = [.. new byte[31], 5] }
            );
            var key = new OwnSessionKey(own, secret, 0);
            var pair = new PairKeys(
                new(cluster),
                SessionParty.Of(new ReplicaId(self)),
                key,
                SessionParty.Of(new ReplicaId(peer)),
                new(other, theirs.PublicKey, [])
            );
            return pair.Sending.Bytes.ToArray();
        }

        byte[][] keys =
        [
            Derive(1, 0, 1, 1, 1),
            Derive(2, 0, 1, 1, 1),
            Derive(1, 2, 1, 1, 1),
            Derive(1, 0, 2, 1, 1),
            Derive(1, 0, 1, 2, 1),
            Derive(1, 0, 1, 1, 2),
        ];

        Assert.Equal(keys.Length, keys.Select(Convert.ToHexString).Distinct().Count());
        Assert.Equal(keys[0], Derive(1, 0, 1, 1, 1));
    }

    [Theory]
    [InlineData(MessageKind.PrePrepare)]
    [InlineData(MessageKind.Checkpoint)]
    [InlineData(MessageKind.StableCheckpoint)]
    [InlineData(MessageKind.Suspect)]
    [InlineData(MessageKind.ViewChange)]
    [InlineData(MessageKind.NewView)]
    [InlineData(MessageKind.SessionKey)]
    internal void A_message_that_must_be_signed_is_refused_with_a_mac(MessageKind kind)
    {
        var body = new byte[kind == MessageKind.Suspect ? sizeof(long) : 8];
        var envelope = new byte[EnvelopeEncoding.HeaderBytes(kind) + body.Length + EnvelopeEncoding.MacTagBytes];
        var writer = new WireWriter(envelope);
        EnvelopeEncoding.WriteHeader(ref writer, kind, _cluster.Membership.Id, new(0), body.Length);
        writer.WriteBytes(body);
        Assert.True(
            _cluster
                .Replicas[0]
                .Sessions.TryWriteTag(
                    SessionParty.Of(new ReplicaId(1)),
                    generation: 0,
                    envelope.AsSpan(0, writer.Position),
                    envelope.AsSpan(writer.Position)
                )
        );

        Assert.Equal(RejectReason.TagNotAllowed, _cluster.Replicas[1].Receive(envelope));
    }

    [Fact]
    public void A_cluster_with_macs_accepts_signatures_too()
    {
        var vote = new Vote(VotePhase.Commit, new(1), new(2), Digest.Of("d"u8), new(0));

        Assert.Equal(RejectReason.None, _cluster.Replicas[1].Receive(_cluster.Keys.Signer(new(0)).Sign(vote)));
        Assert.Equal(
            RejectReason.None,
            _cluster
                .Replicas[1]
                .Receive(_cluster.Keys.Signer(new(0)).SignReplies([_cluster.Keys.Reply(1), _cluster.Keys.Reply(2)])[1])
        );
    }

    public void Dispose() => _cluster.Dispose();
}
