using OrleansPbft.Core;
using static OrleansPbft.Security.Tests.TestKeys;

namespace OrleansPbft.Security.Tests;

/// <summary>
/// A certificate makes a replica drop its log, so it must consist of a quorum of signed CHECKPOINTs for one state. Each
/// case is tried in a STABLE-CHECKPOINT, a VIEW-CHANGE and a NEW-VIEW. There are four replicas, and the checkpoint
/// interval is 128.
/// </summary>
public sealed class MalformedCertificateTests : IDisposable
{
    private readonly MacCluster _macs = new();

    private TestKeys Cluster => _macs.Keys;

    [Fact]
    public void Any_q_signers_make_a_certificate_and_the_empty_state_needs_none()
    {
        Expect(valid: true, Signed(0), Signed(1), Signed(2));
        Expect(valid: true, Signed(0), Signed(2), Signed(3));
        Expect(valid: true);
    }

    [Fact]
    public void A_certificate_has_exactly_q_signers()
    {
        Expect(valid: false, Signed(0));
        Expect(valid: false, Signed(0), Signed(1));
        Assert.Equal(
            RejectReason.TooLarge,
            Open(MessageKind.StableCheckpoint, Certificate(Signed(0), Signed(1), Signed(2), Signed(3)))
        );
        Assert.Equal(
            RejectReason.BadCertificate,
            Open(MessageKind.ViewChange, ViewChange(Certificate(Signed(0), Signed(1), Signed(2), Signed(3))))
        );
    }

    [Fact]
    public void Signers_ascend_so_that_none_counts_twice()
    {
        Expect(valid: false, Signed(0), Signed(0), Signed(1));
        Expect(valid: false, Signed(0), Signed(1), Signed(1));
        Expect(valid: false, Signed(0), Signed(1), Signed(0));
        Expect(valid: false, Signed(2), Signed(1), Signed(0));
    }

    [Fact]
    public void All_checkpoints_are_for_one_state()
    {
        var other = Digest.Of("other"u8);

        Expect(valid: false, Signed(0, digest: other), Signed(1), Signed(2));
        Expect(valid: false, Signed(0), Signed(1), Signed(2, digest: other));
        Expect(valid: false, Signed(0), Signed(1, sequence: 256), Signed(2));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(127)]
    [InlineData(192)]
    [InlineData(-128)]
    public void The_sequence_number_is_a_positive_multiple_of_K(long sequence) =>
        Expect(valid: false, Signed(0, sequence), Signed(1, sequence), Signed(2, sequence));

    [Fact]
    public void Each_checkpoint_is_signed_by_its_sender_for_this_cluster()
    {
        var body = Forge.Frame(Signed(2)).Body.ToArray();
        var altered = Signed(2);
        altered[^1] ^= 1;

        Expect(valid: false, Signed(0), Signed(1), altered);
        Expect(
            valid: false,
            Forge.ByReplica(Cluster, MessageKind.Checkpoint, body, R0, Cluster.Keys[3]),
            Signed(1),
            Signed(2)
        );
        Expect(
            valid: false,
            Signed(0),
            Signed(1),
            Forge.ByReplica(Cluster, MessageKind.Checkpoint, body, new(4), Cluster.Keys[2])
        );
        Expect(
            valid: false,
            Signed(0),
            Signed(1),
            Forge.ByReplica(Cluster, MessageKind.Checkpoint, body, new(2), id: new(1))
        );
    }

    /// <summary>Only a journal may leave its replica's CHECKPOINT unsigned.</summary>
    [Fact]
    public void An_unsigned_checkpoint_is_refused_even_if_it_is_the_senders_own() =>
        Expect(valid: false, Forge.WithTag(Signed(0), (byte)TagType.None), Signed(1), Signed(2));

    /// <summary>The receiver could check the MAC, but could not show the certificate to a third replica.</summary>
    [Fact]
    public void A_checkpoint_with_a_good_mac_is_refused()
    {
        var signed = Forge.Frame(Signed(0)).Signed;
        var tag = new byte[EnvelopeEncoding.MacTagBytes];
        Assert.True(_macs.Replicas[0].Sessions.TryWriteTag(SessionParty.Of(R1), generation: 0, signed.Span, tag));

        Expect(valid: false, [.. signed.Span, .. tag], Signed(1), Signed(2));
    }

    [Fact]
    public void Another_kind_of_message_with_the_same_body_is_no_checkpoint()
    {
        var body = Forge.Frame(Signed(2)).Body.ToArray();

        Expect(valid: false, Signed(0), Signed(1), Forge.ByReplica(Cluster, MessageKind.FetchBatch, body, new(2)));
        Expect(
            valid: false,
            Signed(0),
            Signed(1),
            Forge.ByReplica(Cluster, MessageKind.Checkpoint, body[..^1], new(2))
        );
        Expect(valid: false, Signed(0), Signed(1), []);
    }

    [Fact]
    public void The_certificate_must_fill_a_stable_checkpoint_exactly()
    {
        Assert.Equal(RejectReason.BadCertificate, Open(MessageKind.StableCheckpoint, []));
        Assert.Equal(
            RejectReason.BadCertificate,
            Open(MessageKind.StableCheckpoint, Certificate(Signed(0), Signed(1), Signed(2))[..^1])
        );
        Assert.Equal(RejectReason.BadCertificate, Open(MessageKind.StableCheckpoint, [0xFF, 0xFF, 0xFF, 0xFF]));
        Assert.Equal(RejectReason.Malformed, Open(MessageKind.StableCheckpoint, [.. Certificate(), 0]));
    }

    public void Dispose() => _macs.Dispose();

    private static byte[] Certificate(params byte[][] envelopes) =>
        Forge.Body(
            (ref WireWriter writer) =>
            {
                writer.WriteLength(envelopes.Length);
                foreach (var envelope in envelopes)
                {
                    writer.WriteLength(envelope.Length);
                    writer.WriteBytes(envelope);
                }
            }
        );

    /// <summary>The body of a VIEW-CHANGE for view 1, with empty prepared and pre-prepared sets.</summary>
    private static byte[] ViewChange(byte[] certificate) =>
        [1, .. new byte[7], .. certificate, .. new byte[2 * sizeof(uint)]];

    private byte[] Signed(int sender, long sequence = 128, Digest? digest = null) =>
        PeerMessages.Checkpoint(Cluster, sender, sequence, digest).Envelope.ToArray();

    private void Expect(bool valid, params byte[][] checkpoints)
    {
        var certificate = Certificate(checkpoints);
        var nested = PeerMessages.ViewChange(Cluster, R0) with
        {
            Envelope = Forge.ByReplica(Cluster, MessageKind.ViewChange, ViewChange(certificate)),
        };
        var newView = new NewView(new(1), [nested], new(default, []), R0);

        Assert.Equal(
            valid ? RejectReason.None : RejectReason.BadCertificate,
            Open(MessageKind.StableCheckpoint, certificate)
        );
        Assert.Equal(
            valid ? RejectReason.None : RejectReason.BadCertificate,
            Open(MessageKind.ViewChange, ViewChange(certificate))
        );
        Assert.Equal(
            valid ? RejectReason.None : RejectReason.BadViewChangeInNewView,
            Open(MessageKind.NewView, Forge.Body(newView.WriteBody))
        );
    }

    private RejectReason Open(MessageKind kind, byte[] body) =>
        _macs.Replicas[1].Receive(Forge.ByReplica(Cluster, kind, body));
}
