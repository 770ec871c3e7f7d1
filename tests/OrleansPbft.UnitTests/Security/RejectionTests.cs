using OrleansPbft.Core;
using OrleansPbft.Tests;
using static OrleansPbft.Security.Tests.TestKeys;

namespace OrleansPbft.Security.Tests;

/// <summary>Every kind of message with every way not to be authentic. Each way has its own reason.</summary>
public sealed class RejectionTests : IDisposable
{
    private readonly TestKeys _cluster = new();
    private readonly TestKeys _other = new(firstSecret: 11);

    public enum Sample
    {
        Request,
        PrePrepare,
        Prepare,
        Commit,
        Checkpoint,
        StableCheckpoint,
        Status,
        Suspect,
        ViewChange,
        NewView,
        NullRequest,
        Position,
        FetchBatch,
        Batch,
        FetchChunks,
        Chunks,
        Reply,
        ReplyOfThree,
        Read,
        ReadReply,
    }

    public static TheoryData<Sample> Samples => [.. Enum.GetValues<Sample>()];

    [Theory, MemberData(nameof(Samples))]
    public void An_authentic_message_is_accepted(Sample sample) => Expect(RejectReason.None, Make(sample));

    [Theory, MemberData(nameof(Samples))]
    public void A_message_without_a_signature_is_refused(Sample sample) =>
        Expect(RejectReason.NoSignature, Forge.WithTag(Make(sample), (byte)TagType.None));

    [Theory, MemberData(nameof(Samples))]
    public void A_tag_of_unknown_type_is_refused(Sample sample) =>
        Expect(RejectReason.UnknownTag, Forge.WithTag(Make(sample), 5));

    [Theory, MemberData(nameof(Samples))]
    public void A_batch_signature_on_anything_but_a_reply_is_refused(Sample sample)
    {
        byte[] tag =
        [
            (byte)TagType.BatchSignature,
            0,
            0,
            2,
            0,
            .. new byte[Digest.Bytes + EnvelopeEncoding.SignatureBytes],
        ];

        var expected = sample is Sample.Reply or Sample.ReplyOfThree or Sample.ReadReply
            ? RejectReason.BadSignature
            : RejectReason.TagNotAllowed;
        Expect(expected, Forge.WithTag(Make(sample), tag));
    }

    [Theory, MemberData(nameof(Samples))]
    public void A_message_signed_with_the_wrong_key_is_refused(Sample sample)
    {
        var frame = Forge.Frame(Make(sample));
        var forged = frame.IsFromClient
            ? Forge.ByClient(_cluster, frame.Body.ToArray(), key: _other.Keys[0], kind: frame.Kind)
            : Forge.ByReplica(
                _cluster,
                frame.Kind,
                frame.Body.ToArray(),
                key: _cluster.Keys[1],
                payload: Payload(frame)
            );

        Expect(RejectReason.BadSignature, forged);
    }

    [Theory, MemberData(nameof(Samples))]
    public void Clients_and_replicas_cannot_send_each_others_kinds_of_message(Sample sample)
    {
        var frame = Forge.Frame(Make(sample));
        var body = frame.Body.ToArray();
        var forged = frame.IsFromClient
            ? Forge.ByReplica(_cluster, frame.Kind, body)
            : Forge.ByClient(_cluster, body, kind: frame.Kind, payload: Payload(frame));

        Expect(RejectReason.WrongSender, forged);
    }

    [Theory, MemberData(nameof(Samples))]
    public void A_message_relabelled_with_another_sender_is_refused(Sample sample)
    {
        var envelope = Make(sample);
        if (Forge.Frame(envelope).IsFromClient)
            _other.Keys[0].PublicKey.CopyTo(envelope.AsSpan(19));
        else
            envelope[19] = 2;

        Expect(RejectReason.BadSignature, envelope);
    }

    [Theory]
    [InlineData(Sample.Prepare, MessageKind.Commit, RejectReason.BadSignature)]
    [InlineData(Sample.Commit, MessageKind.Prepare, RejectReason.BadSignature)]
    [InlineData(Sample.Checkpoint, MessageKind.Prepare, RejectReason.BadSignature)]
    [InlineData(Sample.Status, MessageKind.Checkpoint, RejectReason.TooLarge)]
    [InlineData(Sample.Status, MessageKind.Reply, RejectReason.BadSignature)]
    [InlineData(Sample.Checkpoint, MessageKind.Status, RejectReason.BadSignature)]
    [InlineData(Sample.PrePrepare, MessageKind.Prepare, RejectReason.TrailingBytes)]
    [InlineData(Sample.Commit, MessageKind.PrePrepare, RejectReason.Truncated)]
    [InlineData(Sample.Checkpoint, MessageKind.FetchBatch, RejectReason.BadSignature)]
    [InlineData(Sample.Checkpoint, MessageKind.StableCheckpoint, RejectReason.BadSignature)]
    [InlineData(Sample.FetchBatch, MessageKind.Checkpoint, RejectReason.BadSignature)]
    [InlineData(Sample.FetchBatch, MessageKind.Batch, RejectReason.Truncated)]
    [InlineData(Sample.Batch, MessageKind.FetchBatch, RejectReason.TrailingBytes)]
    [InlineData(Sample.Batch, MessageKind.PrePrepare, RejectReason.BadSignature)]
    [InlineData(Sample.PrePrepare, MessageKind.Batch, RejectReason.TooLarge)]
    [InlineData(Sample.Suspect, MessageKind.Status, RejectReason.BadSignature)]
    [InlineData(Sample.Status, MessageKind.Suspect, RejectReason.TooLarge)]
    [InlineData(Sample.Suspect, MessageKind.ViewChange, RejectReason.BadSignature)]
    [InlineData(Sample.ViewChange, MessageKind.Suspect, RejectReason.TooLarge)]
    [InlineData(Sample.ViewChange, MessageKind.NewView, RejectReason.BadSignature)]
    [InlineData(Sample.NewView, MessageKind.ViewChange, RejectReason.BadSignature)]
    [InlineData(Sample.Prepare, MessageKind.ViewChange, RejectReason.BadSignature)]
    [InlineData(Sample.FetchChunks, MessageKind.Chunks, RejectReason.BadSignature)]
    [InlineData(Sample.Chunks, MessageKind.FetchChunks, RejectReason.BadSignature)]
    [InlineData(Sample.ViewChange, MessageKind.Request, RejectReason.WrongSender)]
    [InlineData(Sample.Request, MessageKind.ViewChange, RejectReason.WrongSender)]
    [InlineData(Sample.Reply, MessageKind.Request, RejectReason.WrongSender)]
    [InlineData(Sample.ReplyOfThree, MessageKind.Commit, RejectReason.TooLarge)]
    [InlineData(Sample.Request, MessageKind.Reply, RejectReason.WrongSender)]
    [InlineData(Sample.Request, MessageKind.Prepare, RejectReason.WrongSender)]
    [InlineData(Sample.Read, MessageKind.Request, RejectReason.BadSignature)]
    [InlineData(Sample.Read, MessageKind.ReadReply, RejectReason.WrongSender)]
    [InlineData(Sample.Request, MessageKind.Read, RejectReason.BadSignature)]
    [InlineData(Sample.Reply, MessageKind.ReadReply, RejectReason.BadSignature)]
    [InlineData(Sample.ReadReply, MessageKind.Reply, RejectReason.BadSignature)]
    [InlineData(Sample.ReadReply, MessageKind.Read, RejectReason.WrongSender)]
    internal void A_message_relabelled_as_another_kind_is_refused(
        Sample sample,
        MessageKind kind,
        RejectReason expected
    )
    {
        var envelope = Make(sample);
        envelope[1] = (byte)kind;

        Expect(expected, envelope);
    }

    [Fact]
    public void A_pre_prepare_without_its_batch_cannot_pass_for_a_prepare()
    {
        var frame = Forge.Frame(Make(Sample.PrePrepare));
        byte[] envelope = [.. frame.Signed.Span, (byte)TagType.Signature, .. frame.Signature.Span];
        envelope[1] = (byte)MessageKind.Prepare;

        Expect(RejectReason.BadSignature, envelope);
    }

    [Theory, MemberData(nameof(Samples))]
    public void A_message_of_another_cluster_is_refused(Sample sample) =>
        Expect(RejectReason.WrongCluster, Make(sample, _other));

    [Theory, MemberData(nameof(Samples))]
    public void A_message_relabelled_from_another_cluster_of_the_same_replicas_is_refused(Sample sample)
    {
        var frame = Forge.Frame(Make(sample));
        var otherId = new ClusterId(_cluster.Membership.Id.Value + 1);
        var body = frame.Body.ToArray();
        var envelope = frame.IsFromClient
            ? Forge.ByClient(_cluster, body, id: otherId)
            : Forge.ByReplica(_cluster, frame.Kind, body, id: otherId, payload: Payload(frame));
        Expect(RejectReason.WrongCluster, envelope);

        frame.Signed.Span.Slice(2, ClusterId.Bytes).CopyTo(envelope.AsSpan(2));

        Expect(RejectReason.BadSignature, envelope);
    }

    [Theory, MemberData(nameof(Samples))]
    [Trait("Category", "Long")]
    public void A_message_with_an_altered_body_is_refused(Sample sample)
    {
        var envelope = Make(sample);
        var frame = Forge.Frame(envelope);
        var start = frame.Signed.Length - frame.Body.Length;

        for (var i = start; i < frame.Signed.Length; i++)
            ExpectAltered(RejectReason.BadSignature, envelope, i);
    }

    [Theory, MemberData(nameof(Samples))]
    [Trait("Category", "Long")]
    public void A_message_with_an_altered_signature_is_refused(Sample sample)
    {
        var envelope = Make(sample);
        var frame = Forge.Frame(envelope);
        var end = EnvelopeFrame.HasPayload(frame.Kind)
            ? frame.Signed.Length + EnvelopeEncoding.SignatureTagBytes
            : envelope.Length;

        for (var i = end - EnvelopeEncoding.SignatureBytes; i < end; i++)
            ExpectAltered(RejectReason.BadSignature, envelope, i);
    }

    [Theory]
    [Trait("Category", "Long")]
    [InlineData(Sample.PrePrepare)]
    [InlineData(Sample.Batch)]
    public void A_message_with_an_altered_payload_is_refused(Sample sample)
    {
        var envelope = Make(sample);
        var payload = Forge.Frame(envelope).Payload.Length;

        for (var i = envelope.Length - payload; i < envelope.Length; i++)
            ExpectAltered(RejectReason.DigestMismatch, envelope, i);
    }

    [Theory, MemberData(nameof(Samples))]
    public void A_message_with_trailing_bytes_is_refused(Sample sample)
    {
        Expect(RejectReason.TrailingBytes, [.. Make(sample), 0]);
        Expect(RejectReason.TrailingBytes, [.. Make(sample), .. Make(sample)]);
    }

    [Theory, MemberData(nameof(Samples))]
    public void A_message_truncated_at_any_length_is_refused(Sample sample)
    {
        var envelope = Make(sample);

        foreach (var length in PropertyCheck.Cases(Enumerable.Range(0, envelope.Length)))
            Expect(RejectReason.Truncated, envelope[..length]);
    }

    [Theory, MemberData(nameof(Samples))]
    [Trait("Category", "Nightly")]
    [Trait("Category", "Sweep")]
    public void A_message_with_any_changed_bit_is_refused(Sample sample)
    {
        var envelope = Make(sample);
        var verifier = _cluster.Verifier();

        foreach (var i in PropertyCheck.Cases(Enumerable.Range(0, 8 * envelope.Length)))
        {
            var bit = (byte)(1 << (i % 8));
            envelope[i / 8] ^= bit;
            Assert.NotEqual(RejectReason.None, verifier.TryVerify(envelope, out var input));
            Assert.Equal(InputKind.None, input.Kind);
            envelope[i / 8] ^= bit;
        }
    }

    [Theory, MemberData(nameof(Samples))]
    public void A_message_with_an_invalid_header_field_is_refused(Sample sample)
    {
        ExpectWith(RejectReason.UnknownVersion, sample, at: 0, 0);
        ExpectWith(RejectReason.UnknownVersion, sample, at: 0, 2);
        ExpectWith(RejectReason.UnknownKind, sample, at: 1, 0);
        ExpectWith(RejectReason.UnknownKind, sample, at: 1, (byte)(Enum.GetValues<MessageKind>().Max() + 1));
        ExpectWith(RejectReason.UnknownKind, sample, at: 1, 255);
        ExpectWith(RejectReason.Malformed, sample, at: 18, 2);
    }

    [Theory]
    [InlineData(4)]
    [InlineData(64)]
    [InlineData(255)]
    public void A_message_of_a_replica_outside_the_cluster_is_refused(byte index)
    {
        var body = Forge.Frame(Make(Sample.Commit)).Body.ToArray();

        Expect(
            RejectReason.SenderNotInCluster,
            Forge.ByReplica(_cluster, MessageKind.Commit, body, new(index), _other.Keys[0])
        );
    }

    [Fact]
    public void A_body_that_is_too_long_for_its_kind_is_refused_before_it_arrives()
    {
        foreach (var sample in Enum.GetValues<Sample>())
        {
            var envelope = Make(sample);
            var start = Forge.Frame(envelope).Signed.Length - Forge.Frame(envelope).Body.Length;
            envelope.AsSpan(start - 4, 4).Fill(0xFF);

            Expect(RejectReason.TooLarge, envelope[..start]);
        }
    }

    [Fact]
    public void A_request_of_an_unlisted_client_is_refused()
    {
        var request = _cluster.Request();
        var listed = _cluster.Verifier(ClientAccess.Listed([request.Id.Client]));
        var notListed = _cluster.Verifier(ClientAccess.Listed([_other.Keys[0].PublicKey.ClientId]));

        Assert.Equal(RejectReason.None, listed.TryVerify(request.Envelope, out _));
        Assert.Equal(RejectReason.ClientNotAllowed, notListed.TryVerify(request.Envelope, out _));
        // Inside a proposal the request passes, because the replicated list of clients is checked at execution.
        Assert.Equal(RejectReason.None, notListed.TryVerify(_cluster.Signer(R0).Sign(Proposal(request)), out _));
    }

    /// <summary>The list of allowed clients may have changed since the batch was proposed.</summary>
    [Fact]
    public void A_fetched_batch_needs_no_listed_clients()
    {
        var request = _cluster.Request();
        var notListed = _cluster.Verifier(ClientAccess.Listed([_other.Keys[0].PublicKey.ClientId]));
        var fetched = new FetchedBatch(new(5), BatchEncoding.Encode(new(1), [request]), R0);

        Assert.Equal(RejectReason.None, notListed.TryVerify(_cluster.Signer(R0).Sign(fetched), out _));
        Assert.Equal(RejectReason.ClientNotAllowed, notListed.TryVerify(request.Envelope, out _));
    }

    [Fact]
    public void A_client_whose_key_is_not_on_the_curve_is_refused()
    {
        var body = Forge.Frame(Make(Sample.Request)).Body.ToArray();

        Expect(RejectReason.BadKey, Forge.ByClient(_cluster, body, claimed: default(PublicKey)));
        Expect(
            RejectReason.BadKey,
            Forge.ByClient(_cluster, body, claimed: new PublicKey(Enumerable.Repeat((byte)0xFF, 64).ToArray()))
        );
    }

    public void Dispose()
    {
        _cluster.Dispose();
        _other.Dispose();
    }

    private static byte[]? Payload(EnvelopeFrame frame) =>
        EnvelopeFrame.HasPayload(frame.Kind) ? frame.Payload.ToArray() : null;

    private byte[] Make(Sample sample, TestKeys? of = null)
    {
        var cluster = of ?? _cluster;
        var signer = cluster.Signer(R0);
        return sample switch
        {
            Sample.Request => cluster.Request().Envelope.ToArray(),
            Sample.PrePrepare => signer.Sign(Proposal(cluster.Request(1), cluster.Request(2))),
            Sample.Prepare => signer.Sign(new Vote(VotePhase.Prepare, new(0), new(5), Digest.Of("d"u8), R0)),
            Sample.Commit => signer.Sign(new Vote(VotePhase.Commit, new(0), new(5), Digest.Of("d"u8), R0)),
            Sample.Checkpoint => signer.Sign(new Checkpoint(new(128), Digest.Of("s"u8), R0)),
            Sample.StableCheckpoint => signer.Sign(new StableCheckpoint(PeerMessages.Certificate(cluster), R0)),
            Sample.Status => signer.Sign(new Status(new(0), true, new(128), new(130), R0)),
            Sample.Suspect => signer.Sign(new Suspect(new(1), R0)),
            Sample.ViewChange => signer.Sign(PeerMessages.ViewChange(cluster, R0)),
            Sample.NewView => signer.Sign(PeerMessages.NewView(cluster, R0)),
            Sample.NullRequest => signer.Sign(new NullRequest(new(5), R0)),
            Sample.Position => signer.Sign(new PositionMessage(new(new(2, 7, 90), new byte[64]), Kept: null, R0)),
            Sample.FetchBatch => signer.Sign(new FetchBatch(new(5), Digest.Of("d"u8), R0)),
            Sample.Batch => signer.Sign(
                new FetchedBatch(new(5), Proposal(cluster.Request(1), cluster.Request(2)).Batch, R0)
            ),
            Sample.FetchChunks => signer.Sign(new FetchChunks(new(128), [ChunkId.Index, PeerMessages.Id(1, 0xAB)], R0)),
            Sample.Chunks => signer.Sign(
                new Chunks(
                    new(128),
                    [new(ChunkId.Index, Bytes("header")), new(PeerMessages.Id(2, 0x50), Bytes("c"))],
                    R0
                )
            ),
            Sample.Reply => signer.SignReplies([cluster.Reply()])[0],
            Sample.ReplyOfThree => signer.SignReplies([cluster.Reply(1), cluster.Reply(2), cluster.Reply(3)])[1],
            Sample.Read => cluster.Client.SignRead(9, [Bytes("get a")]).Envelope.ToArray(),
            Sample.ReadReply => signer.SignReplies([], [cluster.ReadReply()])[0],
            _ => throw new ArgumentOutOfRangeException(nameof(sample)),
        };
    }

    private void Expect(RejectReason expected, byte[] envelope)
    {
        Assert.Equal(expected, _cluster.Verifier().TryVerify(envelope, out var input));
        Assert.Equal(expected == RejectReason.None, input.Kind != InputKind.None);
    }

    private void ExpectWith(RejectReason expected, Sample sample, int at, byte value)
    {
        var envelope = Make(sample);
        envelope[at] = value;
        Expect(expected, envelope);
    }

    private void ExpectAltered(RejectReason expected, byte[] envelope, int at)
    {
        envelope[at] ^= 0x01;
        Expect(expected, envelope);
        envelope[at] ^= 0x01;
    }
}
