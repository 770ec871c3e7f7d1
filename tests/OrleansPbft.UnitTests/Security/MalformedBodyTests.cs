using OrleansPbft.Core;
using static OrleansPbft.Security.Tests.TestKeys;

namespace OrleansPbft.Security.Tests;

/// <summary>
/// A faulty replica or client can sign anything, but what it signs must still keep to the format and its limits.
/// </summary>
public sealed class MalformedBodyTests : IDisposable
{
    private const long TooHigh = WireLimits.MaxNumber + 1;

    private readonly TestKeys _cluster = new();

    [Theory]
    [InlineData(0, 1, RejectReason.None)]
    [InlineData(WireLimits.MaxNumber, WireLimits.MaxNumber, RejectReason.None)]
    [InlineData(-1, 1, RejectReason.Malformed)]
    [InlineData(TooHigh, 1, RejectReason.Malformed)]
    [InlineData(long.MaxValue, 1, RejectReason.Malformed)]
    [InlineData(0, 0, RejectReason.Malformed)]
    [InlineData(0, -1, RejectReason.Malformed)]
    [InlineData(0, TooHigh, RejectReason.Malformed)]
    [InlineData(0, long.MinValue, RejectReason.Malformed)]
    internal void A_vote_or_proposal_with_a_number_out_of_range_is_refused(
        long view,
        long sequence,
        RejectReason expected
    )
    {
        var payload = BatchEncoding.Null.Encoding.ToArray();
        var body = Forge.Body(
            (ref WireWriter w) =>
                MessageEncoding.WriteProposal(ref w, new(view), new(sequence), BatchEncoding.Null.Digest)
        );

        Expect(expected, Forge.ByReplica(_cluster, MessageKind.Prepare, body));
        Expect(expected, Forge.ByReplica(_cluster, MessageKind.Commit, body));
        Expect(expected, Forge.ByReplica(_cluster, MessageKind.PrePrepare, body, payload: payload));
    }

    [Theory]
    [InlineData(1, RejectReason.None)]
    [InlineData(0, RejectReason.Malformed)]
    [InlineData(-128, RejectReason.Malformed)]
    [InlineData(TooHigh, RejectReason.Malformed)]
    internal void A_checkpoint_with_a_number_out_of_range_is_refused(long sequence, RejectReason expected) =>
        Expect(
            expected,
            Forge.ByReplica(
                _cluster,
                MessageKind.Checkpoint,
                Forge.Body((ref WireWriter w) => new Checkpoint(new(sequence), default, R0).WriteBody(ref w))
            )
        );

    [Theory]
    [InlineData(0, 0, 0, RejectReason.None)]
    [InlineData(-1, 0, 0, RejectReason.Malformed)]
    [InlineData(0, -1, 0, RejectReason.Malformed)]
    [InlineData(0, 0, -1, RejectReason.Malformed)]
    [InlineData(0, 0, TooHigh, RejectReason.Malformed)]
    internal void A_status_with_a_number_out_of_range_is_refused(
        long view,
        long stable,
        long executed,
        RejectReason expected
    ) =>
        Expect(
            expected,
            Forge.ByReplica(
                _cluster,
                MessageKind.Status,
                Forge.Body(
                    (ref WireWriter w) => new Status(new(view), true, new(stable), new(executed), R0).WriteBody(ref w)
                )
            )
        );

    [Theory]
    [InlineData(WireLimits.MaxNumber, RejectReason.None)]
    [InlineData(TooHigh, RejectReason.Malformed)]
    [InlineData(-1, RejectReason.Malformed)]
    internal void A_status_with_a_highest_open_number_out_of_range_is_refused(long open, RejectReason expected) =>
        Expect(
            expected,
            Forge.ByReplica(
                _cluster,
                MessageKind.Status,
                Forge.Body(new Status(new(0), true, new(0), new(0), R0) { HighestOpen = new(open) }.WriteBody)
            )
        );

    [Theory]
    [InlineData(0, RejectReason.None)]
    [InlineData(1, RejectReason.None)]
    [InlineData(2, RejectReason.Malformed)]
    [InlineData(255, RejectReason.Malformed)]
    internal void The_active_flag_of_a_status_must_be_0_or_1(byte active, RejectReason expected)
    {
        var body = Forge.Body(new Status(new(3), true, new(128), new(130), R0).WriteBody);
        body[16] = active;

        Expect(expected, Forge.ByReplica(_cluster, MessageKind.Status, body));
        Expect(RejectReason.Malformed, Forge.ByReplica(_cluster, MessageKind.Status, body[..^1]));
    }

    [Theory]
    [InlineData(WireLimits.MaxNumber - 3, RejectReason.None)]
    [InlineData(WireLimits.MaxNumber - 2, RejectReason.Malformed)]
    [InlineData(-1, RejectReason.Malformed)]
    internal void A_status_that_gives_up_more_views_than_there_are_is_refused(long givenUp, RejectReason expected) =>
        Expect(
            expected,
            Forge.ByReplica(
                _cluster,
                MessageKind.Status,
                Forge.Body(new Status(new(3), true, new(0), new(0), R0) { ViewsGivenUp = givenUp }.WriteBody)
            )
        );

    [Theory]
    [InlineData(1, RejectReason.None)]
    [InlineData(2, RejectReason.Malformed)]
    internal void The_final_flag_of_a_suspicion_must_be_0_or_1(byte final, RejectReason expected)
    {
        var body = Forge.Body(new Suspect(new(3), R0).WriteBody);
        body[^1] = final;

        Expect(expected, Forge.ByReplica(_cluster, MessageKind.Suspect, body));
    }

    [Theory]
    [InlineData(7, 3, 1, RejectReason.None)]
    [InlineData(long.MaxValue, WireLimits.MaxNumber, 2, RejectReason.None)]
    [InlineData(7, 3, 0, RejectReason.Malformed)]
    [InlineData(7, 3, (byte)ReplyStatus.NotListed, RejectReason.None)]
    [InlineData(7, 3, (byte)ReplyStatus.NotListed + 1, RejectReason.Malformed)]
    [InlineData(7, 0, 1, RejectReason.Malformed)]
    [InlineData(7, -3, 1, RejectReason.Malformed)]
    [InlineData(7, TooHigh, 1, RejectReason.Malformed)]
    [InlineData(0, 3, 1, RejectReason.Malformed)]
    [InlineData(-7, 3, 1, RejectReason.Malformed)]
    internal void A_reply_with_an_invalid_field_is_refused(
        long session,
        long number,
        byte status,
        RejectReason expected
    )
    {
        var request = new RequestId(_cluster.Client.Client, new(session), number);
        var reply = new Reply(new(0), request, new(0), (ReplyStatus)status, default, R0);

        Expect(
            expected,
            Forge.ByReplica(
                _cluster,
                MessageKind.Reply,
                Forge.Body((ref WireWriter w) => MessageEncoding.WriteReply(ref w, reply))
            )
        );
    }

    [Fact]
    public void The_results_of_a_reply_are_limited_and_must_fill_it_exactly()
    {
        var largest = Body(Limits.MaxResultsBytes);
        var small = Body(1);

        Expect(RejectReason.None, Forge.ByReplica(_cluster, MessageKind.Reply, largest));
        Expect(RejectReason.TooLarge, Forge.ByReplica(_cluster, MessageKind.Reply, Body(Limits.MaxResultsBytes + 1)));
        Expect(RejectReason.Malformed, Forge.ByReplica(_cluster, MessageKind.Reply, [.. small, 0]));
        Expect(RejectReason.Malformed, Forge.ByReplica(_cluster, MessageKind.Reply, small[..^1]));

        byte[] Body(int results) =>
            Forge.Body((ref WireWriter w) => MessageEncoding.WriteReply(ref w, _cluster.Reply(results: results)));
    }

    [Theory]
    [InlineData(MessageKind.Prepare)]
    [InlineData(MessageKind.Commit)]
    [InlineData(MessageKind.Checkpoint)]
    [InlineData(MessageKind.Status)]
    [InlineData(MessageKind.NewView)]
    [InlineData(MessageKind.FetchBatch)]
    [InlineData(MessageKind.Batch)]
    [InlineData(MessageKind.FetchChunks)]
    [InlineData(MessageKind.Chunks)]
    [InlineData(MessageKind.Reply)]
    [InlineData(MessageKind.ReadReply)]
    [InlineData(MessageKind.PrePrepare)]
    internal void A_body_that_is_too_short_is_refused(MessageKind kind)
    {
        var payload = EnvelopeFrame.HasPayload(kind) ? BatchEncoding.Null.Encoding.ToArray() : null;

        Expect(RejectReason.Malformed, Forge.ByReplica(_cluster, kind, [], payload: payload));
        Expect(RejectReason.Malformed, Forge.ByReplica(_cluster, kind, [1, 0, 0, 0, 0, 0, 0, 0, 1], payload: payload));
    }

    [Fact]
    public void A_read_has_a_number_and_operations()
    {
        ExpectRead(RejectReason.None, 1, "op");
        ExpectRead(RejectReason.None, long.MaxValue, "op", "");
        ExpectRead(RejectReason.Malformed, 0, "op");
        ExpectRead(RejectReason.Malformed, -1, "op");
        ExpectRead(RejectReason.None, 1); // a probe
        ExpectRead(
            RejectReason.None,
            1,
            new string[Options.MaxOperationsPerRequest]
                .Select(static _ => "")
                .ToArray()
        );
        ExpectRead(
            RejectReason.TooLarge,
            1,
            new string[Options.MaxOperationsPerRequest + 1]
                .Select(static _ => "")
                .ToArray()
        );
        Expect(RejectReason.Malformed, Forge.ByClient(_cluster, [.. ReadBody(1, "op"), 0], kind: MessageKind.Read));
        Expect(RejectReason.Malformed, Forge.ByClient(_cluster, ReadBody(1, "op")[..^1], kind: MessageKind.Read));
        Expect(RejectReason.Malformed, Forge.ByClient(_cluster, [], kind: MessageKind.Read));

        void ExpectRead(RejectReason expected, long number, params string[] operations) =>
            Expect(expected, Forge.ByClient(_cluster, ReadBody(number, operations), kind: MessageKind.Read));

        static byte[] ReadBody(long number, params string[] operations) =>
            Forge.Body(
                (ref WireWriter w) => MessageEncoding.WriteRead(ref w, number, operations.Select(Bytes).ToArray())
            );
    }

    [Fact]
    public void A_read_is_never_part_of_a_batch()
    {
        var read = new Request(default, [], _cluster.Client.SignRead(1, [Bytes("get a")]).Envelope);

        Expect(
            RejectReason.BadRequestInBatch,
            Forge.Proposal(_cluster, BatchEncoding.Encode(new(0), [read]).Encoding.ToArray())
        );
    }

    [Theory]
    [InlineData(0, 1, 0, 0, 1, RejectReason.None)]
    [InlineData(2, long.MaxValue, 9, 8, 2, RejectReason.None)]
    [InlineData(-1, 1, 0, 0, 1, RejectReason.Malformed)]
    [InlineData(0, 0, 0, 0, 1, RejectReason.Malformed)]
    [InlineData(0, -1, 0, 0, 1, RejectReason.Malformed)]
    [InlineData(0, 1, -1, 0, 1, RejectReason.Malformed)]
    [InlineData(0, 1, 0, -1, 1, RejectReason.Malformed)]
    [InlineData(0, 1, TooHigh, 0, 1, RejectReason.Malformed)]
    [InlineData(0, 1, 0, TooHigh, 1, RejectReason.Malformed)]
    [InlineData(0, 1, 0, 0, 0, RejectReason.Malformed)]
    [InlineData(0, 1, 0, 0, 3, RejectReason.None)]
    [InlineData(0, 1, 0, 0, 4, RejectReason.Malformed)]
    internal void A_reply_to_a_read_with_an_invalid_field_is_refused(
        long view,
        long number,
        long executed,
        long prepared,
        byte status,
        RejectReason expected
    )
    {
        var reply = new ReadReply(
            new(view),
            _cluster.Client.Client,
            number,
            new(executed),
            new(prepared),
            (ReadStatus)status,
            new byte[3],
            R0
        );
        var body = Forge.Body((ref WireWriter w) => MessageEncoding.WriteReadReply(ref w, reply));

        Expect(expected, Forge.ByReplica(_cluster, MessageKind.ReadReply, body));
        Expect(RejectReason.Malformed, Forge.ByReplica(_cluster, MessageKind.ReadReply, [.. body, 0]));
        Expect(RejectReason.Malformed, Forge.ByReplica(_cluster, MessageKind.ReadReply, body[..^1]));
    }

    [Fact]
    public void The_results_of_a_reply_to_a_read_are_bounded()
    {
        Expect(RejectReason.None, Forge.ByReplica(_cluster, MessageKind.ReadReply, Body(Limits.MaxResultsBytes)));
        Expect(
            RejectReason.TooLarge,
            Forge.ByReplica(_cluster, MessageKind.ReadReply, Body(Limits.MaxResultsBytes + 1))
        );

        byte[] Body(int results) =>
            Forge.Body(
                (ref WireWriter w) => MessageEncoding.WriteReadReply(ref w, _cluster.ReadReply(results: results))
            );
    }

    [Fact]
    public void A_request_has_a_session_a_number_and_operations()
    {
        ExpectRequest(RejectReason.Malformed, session: 0, number: 1, "op");
        ExpectRequest(RejectReason.Malformed, session: 7, number: 1);
        ExpectRequest(RejectReason.Malformed, session: 0, number: 1);
        ExpectRequest(RejectReason.Malformed, session: 7, number: 0, "op");
        ExpectRequest(RejectReason.Malformed, session: 7, number: -1, "op");
        ExpectRequest(RejectReason.Malformed, session: 7, number: TooHigh, "op");
        ExpectRequest(RejectReason.Malformed, session: -7, number: 1, "op");
        ExpectRequest(RejectReason.None, session: long.MaxValue, number: 1, "op"); // expires in the year 2106
        ExpectRequest(RejectReason.None, session: 7, number: WireLimits.MaxNumber, "op");
    }

    [Fact]
    public void A_request_bundles_no_more_operations_than_allowed()
    {
        ExpectRequest(
            RejectReason.None,
            7,
            1,
            new string[Options.MaxOperationsPerRequest]
                .Select(_ => "")
                .ToArray()
        );
        ExpectRequest(
            RejectReason.TooLarge,
            7,
            1,
            new string[Options.MaxOperationsPerRequest + 1]
                .Select(_ => "")
                .ToArray()
        );
    }

    [Fact]
    public void The_lengths_in_a_request_must_fill_it_exactly()
    {
        var body = RequestBody(7, 1, "one", "two");

        Expect(RejectReason.Malformed, Forge.ByClient(_cluster, [.. body, 0]));
        Expect(RejectReason.Malformed, Forge.ByClient(_cluster, body[..^1]));
        Expect(RejectReason.Malformed, Forge.ByClient(_cluster, body[..20]));
        Expect(RejectReason.Malformed, Forge.ByClient(_cluster, body[..10]));
        Expect(RejectReason.TooLarge, Forge.ByClient(_cluster, [.. body[..16], 0xFF, 0xFF, 0xFF, 0xFF, .. body[20..]]));
    }

    [Fact]
    public void A_request_may_be_exactly_as_large_as_the_limit()
    {
        var room = Options.MaxRequestBytes - (int)MessageEncoding.RequestEnvelopeBytes(1, 0);

        var largest = _cluster.Client.SignRequest(OpenSession, 1, [new byte[room]]);

        Assert.Equal(Options.MaxRequestBytes, largest.Envelope.Length);
        Expect(RejectReason.None, largest.Envelope.ToArray());
        Assert.Throws<ArgumentException>(() => _cluster.Client.SignRequest(OpenSession, 1, [new byte[room + 1]]));
        Expect(RejectReason.TooLarge, Forge.ByClient(_cluster, RequestBody(7, 1, new string('x', room + 1))));
    }

    [Fact]
    public void The_client_library_refuses_to_authenticate_a_request_that_replicas_would_refuse()
    {
        ReadOnlyMemory<byte>[] one = [Bytes("op")];

        Assert.Throws<ArgumentException>(() => _cluster.Client.SignRequest(OpenSession, 0, one));
        Assert.Throws<ArgumentException>(() => _cluster.Client.SignRequest(OpenSession, TooHigh, one));
        Assert.Throws<ArgumentException>(() => _cluster.Client.SignRequest(SessionId.None, 1, one));
        Assert.Throws<ArgumentException>(() => _cluster.Client.SignRequest(OpenSession, 1, []));
        Assert.Throws<ArgumentException>(() =>
            _cluster.Client.SignRequest(OpenSession, 1, new ReadOnlyMemory<byte>[Options.MaxOperationsPerRequest + 1])
        );
    }

    [Fact]
    public void A_batch_holds_nothing_but_well_formed_requests_of_this_cluster()
    {
        var good = _cluster.Request().Envelope.ToArray();
        var vote = _cluster.Signer(R0).Sign(new Vote(VotePhase.Prepare, new(0), new(5), default, R0));
        var foreign = Forge.ByClient(_cluster, RequestBody(7, 1, "op"), id: new(1));
        var malformed = Forge.ByClient(_cluster, RequestBody(7, 0, "op"));
        // Signed as a CHECKPOINT, but readable as a request.
        var otherKind = Forge.ByClient(_cluster, RequestBody(7, 9, "op"), kind: MessageKind.Checkpoint);

        ExpectBatch(RejectReason.None, good, good);
        ExpectBatch(RejectReason.BadRequestInBatch, good, vote);
        ExpectBatch(RejectReason.BadRequestInBatch, good, []);
        ExpectBatch(RejectReason.BadRequestInBatch, good[..^1]);
        ExpectBatch(RejectReason.BadRequestInBatch, [.. good, 0]);
        ExpectBatch(RejectReason.BadRequestInBatch, foreign);
        ExpectBatch(RejectReason.BadRequestInBatch, malformed);
        ExpectBatch(RejectReason.BadRequestInBatch, otherKind);
        ExpectBatch(RejectReason.BadRequestInBatch, Forge.WithTag(good, 0));
        ExpectBatch(RejectReason.BadRequestInBatch, _cluster.Signer(R0).Sign(Proposal(_cluster.Request())));
    }

    [Fact]
    public void A_proposal_with_a_forged_request_is_marked_so_that_it_gets_no_vote()
    {
        var good = _cluster.Request();
        var forged = new Request(
            good.Id,
            [],
            (byte[])[.. good.Envelope.Span[..^1], (byte)(good.Envelope.Span[^1] ^ 1)]
        );
        var proposal = Forge.Proposal(_cluster, BatchEncoding.Encode(new(0), [good, forged]).Encoding.ToArray());

        Assert.Equal(RejectReason.None, _cluster.Verifier().TryVerify(proposal, out var input));
        Assert.True(input.PrePrepare.IsUnauthenticated);
    }

    [Fact]
    public void A_batch_keeps_within_its_limits()
    {
        var small = _cluster.Request().Envelope.ToArray();
        var large = _cluster.Client.SignRequest(OpenSession, 1, [new byte[3900]]).Envelope.ToArray();

        ExpectBatch(RejectReason.None, [.. Enumerable.Repeat(small, Options.MaxBatchSize)]);
        ExpectBatch(RejectReason.TooLarge, [.. Enumerable.Repeat(small, Options.MaxBatchSize + 1)]);
        ExpectBatch(RejectReason.None, large, large);
        ExpectBatch(RejectReason.TooLarge, large, large, large);
    }

    [Theory]
    [InlineData(0, RejectReason.None)]
    [InlineData(WireLimits.MaxTimestamp, RejectReason.None)]
    [InlineData(-1, RejectReason.Malformed)]
    [InlineData(WireLimits.MaxTimestamp + 1, RejectReason.Malformed)]
    [InlineData(long.MaxValue, RejectReason.Malformed)]
    internal void A_batch_with_a_timestamp_out_of_range_is_refused(long microseconds, RejectReason expected)
    {
        var batch = BatchEncoding.Encode(new(microseconds), [_cluster.Request()]);

        Expect(expected, Forge.Proposal(_cluster, batch.Encoding.ToArray()));
    }

    [Fact]
    public void The_lengths_in_a_batch_must_fill_it_exactly()
    {
        var payload = BatchEncoding.Encode(new(1), [_cluster.Request()]).Encoding.ToArray();

        Expect(RejectReason.Malformed, Forge.Proposal(_cluster, []));
        Expect(RejectReason.Malformed, Forge.Proposal(_cluster, [.. payload, 0]));
        Expect(RejectReason.Malformed, Forge.Proposal(_cluster, payload[..^1]));
        Expect(
            RejectReason.TooLarge,
            Forge.Proposal(_cluster, [.. payload[..8], 0xFF, 0xFF, 0xFF, 0xFF, .. payload[12..]])
        );
        Expect(RejectReason.TooLarge, Forge.Proposal(_cluster, new byte[Limits.MaxBatchEncodingBytes + 1]));
    }

    public void Dispose() => _cluster.Dispose();

    private static byte[] RequestBody(long session, long number, params string[] operations) =>
        Forge.Body(
            (ref WireWriter w) =>
                MessageEncoding.WriteRequest(ref w, new(session), number, [.. operations.Select(Bytes)])
        );

    private void ExpectRequest(RejectReason expected, long session, long number, params string[] operations) =>
        Expect(expected, Forge.ByClient(_cluster, RequestBody(session, number, operations)));

    private void ExpectBatch(RejectReason expected, params byte[][] envelopes)
    {
        var batch = BatchEncoding.Encode(new(1), [.. envelopes.Select(envelope => new Request(default, [], envelope))]);
        Expect(expected, Forge.Proposal(_cluster, batch.Encoding.ToArray()));
    }

    private void Expect(RejectReason expected, byte[] envelope) =>
        Assert.Equal(expected, _cluster.Verifier().TryVerify(envelope, out _));
}
