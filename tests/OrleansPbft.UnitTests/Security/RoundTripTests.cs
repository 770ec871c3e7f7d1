using OrleansPbft.Core;
using static OrleansPbft.Security.Tests.TestKeys;

namespace OrleansPbft.Security.Tests;

/// <summary>An authenticated message decodes as the same message, with the sender that the tag proves.</summary>
public sealed class RoundTripTests : IDisposable
{
    private readonly TestKeys _cluster = new();

    [Theory]
    [InlineData(VotePhase.Prepare)]
    [InlineData(VotePhase.Commit)]
    internal void A_vote_decodes_as_it_was_sent(VotePhase phase)
    {
        var vote = new Vote(phase, new(3), new(41), Digest.Of("batch"u8), R1);

        var reason = _cluster.Verifier().TryVerify(_cluster.Signer(R1).Sign(vote), out var input);

        Assert.Equal(RejectReason.None, reason);
        Assert.Equal(InputKind.Vote, input.Kind);
        Assert.Equal(vote, input.Vote);
    }

    [Fact]
    public void A_checkpoint_and_a_status_round_trip()
    {
        var checkpoint = new Checkpoint(new(128), Digest.Of("state"u8), R1);
        var status = new Status(new(2), false, new(128), new(140), R1) { ViewsGivenUp = 3, HighestOpen = new(153) };

        Assert.Equal(
            RejectReason.None,
            _cluster.Verifier().TryVerify(_cluster.Signer(R1).Sign(checkpoint), out var first)
        );
        Assert.Equal(
            RejectReason.None,
            _cluster.Verifier().TryVerify(_cluster.Signer(R1).Sign(status), out var second)
        );

        Assert.Equal(checkpoint, first.Checkpoint);
        Assert.Equal(status, second.Status);
        Assert.Equal(
            RejectReason.None,
            _cluster.Verifier().TryVerify(_cluster.Signer(R1).Sign(status with { IsActive = true }), out var third)
        );
        Assert.Equal(status with { IsActive = true }, third.Status);
    }

    [Fact]
    public void A_suspicion_and_a_view_change_round_trip_and_keep_their_bytes()
    {
        var suspicion = _cluster.Signer(R1).Sign(new Suspect(new(2), R1));
        var viewChange = _cluster.Signer(R1).Sign(PeerMessages.ViewChange(_cluster, R1));

        Assert.Equal(RejectReason.None, _cluster.Verifier().TryVerify(suspicion, out var first));
        Assert.Equal(RejectReason.None, _cluster.Verifier().TryVerify(viewChange, out var second));

        Assert.Equal((new View(2), R1), (first.Suspect.View, first.Suspect.Sender));
        Assert.True(second.ViewChange.HasSameContent(PeerMessages.ViewChange(_cluster, R1)));
        Assert.Equal(viewChange, second.ViewChange.Envelope.ToArray());
    }

    [Fact]
    public void A_new_view_keeps_its_view_changes_as_their_senders_authenticated_them()
    {
        var newView = PeerMessages.NewView(_cluster, R1);
        var envelope = _cluster.Signer(R1).Sign(newView);

        Assert.Equal(RejectReason.None, _cluster.Verifier().TryVerify(envelope, out var input));

        var opened = input.NewView;
        Assert.Equal((newView.View, newView.Decision, R1), (opened.View, opened.Decision, opened.Sender));
        Assert.Equal(envelope, opened.Envelope.ToArray());
        Assert.Equal(
            newView.ViewChanges.Select(static viewChange => viewChange.Envelope.ToArray()),
            opened.ViewChanges.Select(static viewChange => viewChange.Envelope.ToArray())
        );
        for (var i = 0; i < opened.ViewChanges.Length; i++)
            Assert.True(opened.ViewChanges[i].HasSameContent(newView.ViewChanges[i]));
    }

    [Fact]
    public void A_new_primary_authenticates_its_own_view_change_within_its_new_view()
    {
        var others = PeerMessages.NewView(_cluster, R1);
        var newView = new NewView(
            others.View,
            others.ViewChanges.SetItem(1, PeerMessages.ViewChange(_cluster, R1)),
            others.Decision,
            R1
        );

        Assert.Equal(
            RejectReason.None,
            _cluster.Verifier().TryVerify(_cluster.Signer(R1).Sign(newView), out var input)
        );

        Assert.Equal(
            RejectReason.None,
            _cluster.Verifier().TryVerify(input.NewView.ViewChanges[1].Envelope, out var own)
        );
        Assert.True(own.ViewChange.HasSameContent(PeerMessages.ViewChange(_cluster, R1)));
        Assert.Throws<ArgumentException>(() =>
            _cluster.Signer(new(2)).Sign(new NewView(newView.View, newView.ViewChanges, newView.Decision, new(2)))
        );
    }

    [Fact]
    public void A_batch_and_its_fetch_request_round_trip()
    {
        var batch = Proposal(_cluster.Request(1), _cluster.Request(2, "x")).Batch;
        var fetch = new FetchBatch(new(5), batch.Digest, R1);

        Assert.Equal(RejectReason.None, _cluster.Verifier().TryVerify(_cluster.Signer(R1).Sign(fetch), out var first));
        Assert.Equal(
            RejectReason.None,
            _cluster.Verifier().TryVerify(_cluster.Signer(R1).Sign(new FetchedBatch(new(5), batch, R1)), out var second)
        );

        Assert.Equal(fetch, first.FetchBatch);
        var opened = second.Batch;
        Assert.Equal((new SequenceNumber(5), batch.Digest, R1), (opened.Sequence, opened.Batch.Digest, opened.Sender));
        Assert.Equal(batch.Encoding.ToArray(), opened.Batch.Encoding.ToArray());
        for (var i = 0; i < 2; i++)
            AssertSameRequest(batch.Requests[i], opened.Batch.Requests[i]);
    }

    [Fact]
    public void Chunks_and_their_fetch_request_round_trip()
    {
        ChunkId[] ids = [ChunkId.Index, PeerMessages.Id(1, 0xAB), PeerMessages.Id(2, 0x12)];
        var fetch = new FetchChunks(new(256), [.. ids], R1);
        var chunks = new Chunks(new(256), [new(ids[2], Bytes("an entry")), new(ids[0], default)], R1);

        Assert.Equal(RejectReason.None, _cluster.Verifier().TryVerify(_cluster.Signer(R1).Sign(fetch), out var first));
        Assert.Equal(
            RejectReason.None,
            _cluster.Verifier().TryVerify(_cluster.Signer(R1).Sign(chunks), out var second)
        );

        Assert.Equal((new SequenceNumber(256), R1), (first.FetchChunks.Sequence, first.FetchChunks.Sender));
        Assert.Equal(ids, first.FetchChunks.Ids);
        Assert.Equal((new SequenceNumber(256), R1), (second.Chunks.Sequence, second.Chunks.Sender));
        Assert.Equal(
            chunks.Items.Select(static c => (c.Id, Convert.ToHexString(c.Bytes.Span))),
            second.Chunks.Items.Select(static c => (c.Id, Convert.ToHexString(c.Bytes.Span)))
        );
    }

    [Fact]
    public void A_request_round_trips_and_keeps_its_bytes()
    {
        var signedRequest = _cluster.Request(number: 9, "get a", "", "put b 2");

        var reason = _cluster.Verifier().TryVerify(signedRequest.Envelope, out var input);

        Assert.Equal(RejectReason.None, reason);
        Assert.Equal(new RequestId(_cluster.ClientKey.PublicKey.ClientId, OpenSession, 9), input.Request.Id);
        AssertSameRequest(signedRequest, input.Request);
    }

    [Fact]
    public void A_session_keeps_its_expiry_on_the_wire()
    {
        var expiry = new Instant(4_000_000_000_000_000); // in the year 2096, beyond 31 bits of seconds
        var request = _cluster.Client.SignRequest(SessionId.Create(expiry, random: -1), 1, [Bytes("op")]);

        Assert.Equal(RejectReason.None, _cluster.Verifier().TryVerify(request.Envelope, out var input));

        Assert.Equal((request.Id, expiry), (input.Request.Id, input.Request.Id.Session.Expiry));
    }

    [Fact]
    public void A_replica_signs_its_own_checkpoint_within_a_certificate_and_leaves_the_others_as_they_are()
    {
        var signed = PeerMessages.Certificate(_cluster);
        var certificate = new CheckpointCertificate(
            signed.Id,
            signed.Checkpoints.SetItem(1, signed.Checkpoints[1] with { Envelope = default })
        );

        Assert.Equal(
            RejectReason.None,
            _cluster
                .Verifier()
                .TryVerify(_cluster.Signer(R1).Sign(new StableCheckpoint(certificate, R1)), out var input)
        );

        var opened = input.StableCheckpoint.Certificate;
        Assert.Equal((signed.Id, R1), (opened.Id, input.StableCheckpoint.Sender));
        Assert.Equal(signed.Checkpoints[2].Envelope.ToArray(), opened.Checkpoints[2].Envelope.ToArray());
        Assert.Equal(RejectReason.None, _cluster.Verifier().TryVerify(opened.Checkpoints[1].Envelope, out var own));
        Assert.Equal(signed.Checkpoints[1], own.Checkpoint);
        Assert.Throws<ArgumentException>(() => _cluster.Signer(R0).Sign(new StableCheckpoint(certificate, R0)));
    }

    [Fact]
    public void A_proposal_opens_with_its_batch_and_every_request_in_it()
    {
        var proposal = Proposal(_cluster.Request(1), _cluster.Request(2, "x"), _cluster.Request(5, ""));
        var envelope = _cluster.Signer(R0).Sign(proposal);

        var reason = _cluster.Verifier().TryVerify(envelope, out var input);

        Assert.Equal(RejectReason.None, reason);
        var opened = input.PrePrepare;
        Assert.Equal(
            (proposal.View, proposal.Sequence, proposal.Digest, R0),
            (opened.View, opened.Sequence, opened.Digest, opened.Sender)
        );
        Assert.Equal(proposal.Batch.Timestamp, opened.Batch.Timestamp);
        Assert.Equal(proposal.Batch.Encoding.ToArray(), opened.Batch.Encoding.ToArray());
        Assert.Equal(envelope, opened.Envelope.ToArray());
        Assert.Equal(3, opened.Batch.Requests.Length);
        for (var i = 0; i < 3; i++)
            AssertSameRequest(proposal.Batch.Requests[i], opened.Batch.Requests[i]);
    }

    [Fact]
    public void The_null_batch_can_be_proposed()
    {
        var proposal = new PrePrepare(new(1), new(5), BatchEncoding.Null, R1);

        var reason = _cluster.Verifier().TryVerify(_cluster.Signer(R1).Sign(proposal), out var input);

        Assert.Equal(RejectReason.None, reason);
        Assert.Equal(BatchEncoding.Null.Digest, input.PrePrepare.Digest);
        Assert.Empty(input.PrePrepare.Batch.Requests);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    [InlineData(7)]
    [InlineData(8)]
    [InlineData(100)]
    public void Replies_authenticated_together_open_one_by_one(int count)
    {
        var replies = Enumerable
            .Range(1, count)
            .Select(i => _cluster.Reply(number: i, results: i, sender: R1))
            .ToArray();

        var envelopes = _cluster.Signer(R1).SignReplies(replies);

        var verifier = _cluster.Verifier();
        for (var i = 0; i < count; i++)
        {
            Assert.Equal(RejectReason.None, verifier.TryVerify(envelopes[i], out var input));
            var (expected, opened) = (replies[i], input.Reply);
            Assert.Equal(
                (expected.View, expected.Request, expected.Sequence, expected.Status, R1),
                (opened.View, opened.Request, opened.Sequence, opened.Status, opened.Sender)
            );
            Assert.Equal(expected.Results.ToArray(), opened.Results.ToArray());
        }
    }

    [Fact]
    public void A_read_round_trips()
    {
        var signedRead = _cluster.Client.SignRead(long.MaxValue, [Bytes("get a"), Bytes("")]);

        Assert.Equal(RejectReason.None, _cluster.Verifier().TryVerify(signedRead.Envelope, out var input));

        Assert.Equal(InputKind.Read, input.Kind);
        var read = input.Read;
        Assert.Equal((signedRead.Client, long.MaxValue), (read.Client, read.Number));
        Assert.Equal(
            signedRead.Operations.Select(static o => o.ToArray()),
            read.Operations.Select(static o => o.ToArray())
        );
        Assert.Equal(signedRead.Envelope.ToArray(), read.Envelope.ToArray());
        Assert.Throws<ArgumentException>(() => _cluster.Client.SignRead(0, [Bytes("get a")]));
        Assert.True(_cluster.Client.SignRead(1, []).IsProbe);
        Assert.Throws<ArgumentException>(() => _cluster.Client.SignRead(1, [new byte[Options.MaxRequestBytes]]));
    }

    [Theory]
    [InlineData(0, 1)]
    [InlineData(0, 3)]
    [InlineData(2, 1)]
    [InlineData(3, 5)]
    public void Replies_to_reads_are_authenticated_with_the_other_replies(int replyCount, int readCount)
    {
        var replies = Enumerable
            .Range(1, replyCount)
            .Select(i => _cluster.Reply(number: i, results: i, sender: R1))
            .ToArray();
        var reads = Enumerable
            .Range(1, readCount)
            .Select(i => _cluster.ReadReply(number: i, results: i, sender: R1))
            .ToArray();

        var envelopes = _cluster.Signer(R1).SignReplies(replies, reads);

        Assert.Equal(replyCount + readCount, envelopes.Length);
        for (var i = 0; i < envelopes.Length; i++)
        {
            Assert.Equal(RejectReason.None, _cluster.Verifier().TryVerify(envelopes[i], out var input));
            if (i < replyCount)
            {
                Assert.Equal(replies[i].Request, input.Reply.Request);
                continue;
            }

            var (expected, opened) = (reads[i - replyCount], input.ReadReply);
            Assert.Equal(
                (
                    expected.View,
                    expected.Client,
                    expected.Number,
                    expected.Executed,
                    expected.Prepared,
                    expected.Status,
                    R1
                ),
                (
                    opened.View,
                    opened.Client,
                    opened.Number,
                    opened.Executed,
                    opened.Prepared,
                    opened.Status,
                    opened.Sender
                )
            );
            Assert.Equal(expected.Results.ToArray(), opened.Results.ToArray());
        }
    }

    [Fact]
    public void More_replies_than_one_signature_covers_are_authenticated_under_several()
    {
        var reply = _cluster.Reply(sender: R1);
        var replies = Enumerable.Repeat(reply, EnvelopeEncoding.MaxBatchSignatureLeaves + 1).ToArray();

        var envelopes = _cluster.Signer(R1).SignReplies(replies);

        var verifier = _cluster.Verifier();
        Assert.Equal(RejectReason.None, verifier.TryVerify(envelopes[0], out _));
        Assert.Equal(RejectReason.None, verifier.TryVerify(envelopes[^2], out _));
        Assert.Equal(RejectReason.None, verifier.TryVerify(envelopes[^1], out _));
        Assert.Empty(_cluster.Signer(R1).SignReplies([]));
    }

    [Fact]
    public void A_replica_refuses_to_authenticate_another_replicas_message_or_a_missing_one()
    {
        Assert.Throws<ArgumentException>(() =>
            _cluster.Signer(R1).Sign(new Vote(VotePhase.Prepare, default, new(1), default, R0))
        );
        Assert.Throws<ArgumentException>(() => _cluster.Signer(R1).Sign(new Suspect(new(1), R0)));
        Assert.Throws<ArgumentNullException>(() => _cluster.Signer(R1).Sign(default(Effect)));
    }

    public void Dispose() => _cluster.Dispose();

    private static void AssertSameRequest(Request expected, Request actual)
    {
        Assert.Equal(expected.Id, actual.Id);
        Assert.Equal(expected.Envelope.ToArray(), actual.Envelope.ToArray());
        Assert.Equal(expected.Operations.Select(o => o.ToArray()), actual.Operations.Select(o => o.ToArray()));
    }
}
