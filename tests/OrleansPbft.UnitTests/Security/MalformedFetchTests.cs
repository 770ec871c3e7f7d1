using OrleansPbft.Core;
using static OrleansPbft.Security.Tests.TestKeys;

namespace OrleansPbft.Security.Tests;

/// <summary>
/// Tests signed but malformed suspicions, requests for batches and chunks, and their answers. The checkpoint interval
/// is 128.
/// </summary>
public sealed class MalformedFetchTests : IDisposable
{
    private const long TooHigh = WireLimits.MaxNumber + 1;

    private readonly TestKeys _cluster = new();

    [Theory]
    [InlineData(0, RejectReason.None)]
    [InlineData(WireLimits.MaxNumber, RejectReason.None)]
    [InlineData(-1, RejectReason.Malformed)]
    [InlineData(TooHigh, RejectReason.Malformed)]
    [InlineData(long.MinValue, RejectReason.Malformed)]
    internal void A_suspicion_with_a_view_out_of_range_is_refused(long view, RejectReason expected) =>
        Expect(expected, MessageKind.Suspect, Forge.Body(new Suspect(new(view), R0).WriteBody));

    [Theory]
    [InlineData(1, RejectReason.None)]
    [InlineData(WireLimits.MaxNumber, RejectReason.None)]
    [InlineData(0, RejectReason.Malformed)]
    [InlineData(-1, RejectReason.Malformed)]
    [InlineData(TooHigh, RejectReason.Malformed)]
    internal void A_fetch_or_batch_with_a_number_out_of_range_is_refused(long sequence, RejectReason expected)
    {
        Expect(
            expected,
            MessageKind.FetchBatch,
            Forge.Body(new FetchBatch(new(sequence), Digest.Of("d"u8), R0).WriteBody)
        );
        Expect(
            expected,
            MessageKind.Batch,
            Forge.Body(new FetchedBatch(new(sequence), BatchEncoding.Null, R0).WriteBody),
            BatchEncoding.Null.Encoding.ToArray()
        );
    }

    [Fact]
    public void A_fetched_batch_must_be_as_valid_as_a_proposed_one()
    {
        var good = BatchEncoding.Encode(new(1), [_cluster.Request()]).Encoding.ToArray();
        var forged = Forge.WithTag(_cluster.Request().Envelope.ToArray(), (byte)TagType.None);
        var notARequest = _cluster.Signer(R0).Sign(new Suspect(new(1), R0));

        ExpectBatch(RejectReason.None, good);
        ExpectBatch(RejectReason.Malformed, []);
        ExpectBatch(RejectReason.Malformed, [.. good, 0]);
        ExpectBatch(RejectReason.Malformed, good[..^1]);
        ExpectBatch(RejectReason.Malformed, BatchEncoding.Encode(new(-1), []).Encoding.ToArray());
        ExpectBatch(RejectReason.TooLarge, new byte[Limits.MaxBatchEncodingBytes + 1]);
        ExpectBatch(
            RejectReason.BadRequestInBatch,
            BatchEncoding.Encode(new(1), [new(default, [], forged)]).Encoding.ToArray()
        );
        ExpectBatch(
            RejectReason.BadRequestInBatch,
            BatchEncoding.Encode(new(1), [new(default, [], notARequest)]).Encoding.ToArray()
        );
        Expect(RejectReason.DigestMismatch, MessageKind.Batch, NameOf(good), BatchEncoding.Null.Encoding.ToArray());
    }

    [Theory]
    [InlineData(128, RejectReason.None)]
    [InlineData(WireLimits.MaxNumber - 127, RejectReason.None)]
    [InlineData(0, RejectReason.None)]
    [InlineData(1, RejectReason.Malformed)]
    [InlineData(64, RejectReason.Malformed)]
    [InlineData(129, RejectReason.Malformed)]
    [InlineData(-128, RejectReason.Malformed)]
    [InlineData(TooHigh, RejectReason.Malformed)]
    [InlineData(long.MinValue, RejectReason.Malformed)]
    internal void Chunks_of_an_impossible_checkpoint_are_refused(long sequence, RejectReason expected)
    {
        Expect(expected, MessageKind.FetchChunks, Fetch(sequence, PeerMessages.IdBytes(0)));
        Expect(expected, MessageKind.Chunks, Answer(sequence, (PeerMessages.IdBytes(0), 1)));
    }

    [Fact]
    public void A_fetch_names_and_an_answer_has_at_most_256_chunks()
    {
        var ids = Enumerable.Range(0, FetchChunks.MaxIds + 1).Select(i => PeerMessages.IdBytes(i)).ToArray();

        Expect(RejectReason.None, MessageKind.FetchChunks, Fetch(128, ids[..^1]));
        Expect(RejectReason.None, MessageKind.FetchChunks, Fetch(128));
        Expect(RejectReason.TooLarge, MessageKind.FetchChunks, Fetch(128, ids));
        Expect(RejectReason.TooLarge, MessageKind.FetchChunks, [.. Fetch(128)[..8], 1, 1, 0, 0, .. ids[0]]);
        Expect(RejectReason.TooLarge, MessageKind.FetchChunks, [.. Fetch(128)[..8], 0xFF, 0xFF, 0xFF, 0xFF, .. ids[0]]);
        Expect(RejectReason.None, MessageKind.Chunks, Answer(128));
        Expect(RejectReason.None, MessageKind.Chunks, Answer(128, [.. ids[..^1].Select(static id => (id, 1))]));
        Expect(RejectReason.TooLarge, MessageKind.Chunks, Answer(128, [.. ids.Select(static id => (id, 1))]));
        Expect(RejectReason.TooLarge, MessageKind.Chunks, [.. Answer(128)[..8], 0xFF, 0xFF, 0xFF, 0xFF]);
    }

    [Fact]
    public void A_message_that_names_a_chunk_twice_is_refused()
    {
        var (one, two) = (PeerMessages.IdBytes(1, 0xAB), PeerMessages.IdBytes(2, 0xAB));

        Expect(RejectReason.None, MessageKind.FetchChunks, Fetch(128, one, two));
        Expect(RejectReason.Malformed, MessageKind.FetchChunks, Fetch(128, one, two, one));
        Expect(RejectReason.None, MessageKind.Chunks, Answer(128, (one, 3), (two, 3)));
        Expect(RejectReason.Malformed, MessageKind.Chunks, Answer(128, (one, 3), (two, 3), (one, 4)));
    }

    [Theory]
    [InlineData(0, RejectReason.None)]
    [InlineData(WireLimits.MaxNumber, RejectReason.None)]
    [InlineData(-1, RejectReason.Malformed)]
    [InlineData(TooHigh, RejectReason.Malformed)]
    [InlineData(long.MinValue, RejectReason.Malformed)]
    internal void An_id_with_an_impossible_number_is_refused(long sequence, RejectReason expected)
    {
        var id = PeerMessages.IdBytes(sequence);

        Expect(expected, MessageKind.FetchChunks, Fetch(128, id));
        Expect(expected, MessageKind.Chunks, Answer(128, (id, 5)));
    }

    [Fact]
    public void An_unknown_kind_a_negative_offset_and_a_history_from_the_future_are_refused()
    {
        var id = PeerMessages.IdBytes(1);

        Expect(RejectReason.Malformed, MessageKind.FetchChunks, Fetch(128, [4, .. id[1..]]));
        Expect(RejectReason.Malformed, MessageKind.FetchChunks, Fetch(128, [(byte)ChunkKind.Index, .. id[1..]]));
        Expect(RejectReason.Malformed, MessageKind.FetchChunks, [.. Fetch(128, id)[..^1], 0x80]);
        Expect(
            RejectReason.Malformed,
            MessageKind.FetchChunks,
            Forge.Body(new FetchChunks(new(128), [], R0) { Since = new(129) }.WriteBody)
        );
        Expect(RejectReason.Malformed, MessageKind.Chunks, [.. Answer(128, (id, 0))[..^5], 0x80, 0, 0, 0, 0]);
    }

    [Fact]
    public void A_chunk_that_is_too_long_is_refused()
    {
        var id = PeerMessages.IdBytes(2);

        Expect(RejectReason.None, MessageKind.Chunks, Answer(128, (id, Chunks.MaxBytes)));
        Expect(RejectReason.TooLarge, MessageKind.Chunks, Answer(128, (id, Chunks.MaxBytes + 1)));
        Expect(RejectReason.TooLarge, MessageKind.Chunks, [.. Answer(128, (id, 0))[..^4], 0xFF, 0xFF, 0xFF, 0xFF]);
        Expect(RejectReason.TooLarge, MessageKind.Chunks, new byte[ChunkEncoding.MaxChunksBytes + 1]);
    }

    [Fact]
    public void The_counts_and_lengths_must_fill_the_body_exactly()
    {
        var fetch = Fetch(128, PeerMessages.IdBytes(0), PeerMessages.IdBytes(1));
        var answer = Answer(128, (PeerMessages.IdBytes(0), 3), (PeerMessages.IdBytes(1), 0));

        Expect(RejectReason.None, MessageKind.FetchChunks, fetch);
        Expect(RejectReason.None, MessageKind.Chunks, answer);
        Expect(RejectReason.Malformed, MessageKind.FetchChunks, [.. fetch, 0]);
        Expect(RejectReason.Malformed, MessageKind.Chunks, [.. answer, 0]);
        for (var length = 0; length < fetch.Length; length++)
            Expect(RejectReason.Malformed, MessageKind.FetchChunks, fetch[..length]);
        for (var length = 0; length < answer.Length; length++)
            Expect(RejectReason.Malformed, MessageKind.Chunks, answer[..length]);
    }

    public void Dispose() => _cluster.Dispose();

    private static byte[] NameOf(byte[] batch) =>
        Forge.Body(
            (ref WireWriter writer) =>
            {
                writer.WriteInt64(5);
                writer.WriteDigest(BatchEncoding.DigestOf(batch));
            }
        );

    private static byte[] Fetch(long sequence, params byte[][] ids) =>
        Forge.Body(
            (ref WireWriter writer) =>
            {
                writer.WriteInt64(sequence);
                writer.WriteLength(ids.Length);
                foreach (var id in ids)
                    writer.WriteBytes(id);
                writer.WriteInt64(0);
                writer.WriteLength(0);
            }
        );

    private static byte[] Answer(long sequence, params (byte[] Id, int Bytes)[] chunks) =>
        Forge.Body(
            (ref WireWriter writer) =>
            {
                writer.WriteInt64(sequence);
                writer.WriteLength(chunks.Length);
                foreach (var (id, bytes) in chunks)
                {
                    writer.WriteBytes(id);
                    writer.WriteLength(0);
                    writer.WriteLength(bytes);
                    writer.WriteBytes(new byte[bytes]);
                }
            },
            Limits.MaxEnvelopeBytes
        );

    private void ExpectBatch(RejectReason expected, byte[] payload) =>
        Expect(expected, MessageKind.Batch, NameOf(payload), payload);

    private void Expect(RejectReason expected, MessageKind kind, byte[] body, byte[]? payload = null) =>
        Assert.Equal(
            expected,
            _cluster.Verifier().TryVerify(Forge.ByReplica(_cluster, kind, body, payload: payload), out _)
        );
}
