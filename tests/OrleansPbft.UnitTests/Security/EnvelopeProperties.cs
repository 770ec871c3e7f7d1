using FsCheck;
using FsCheck.Fluent;
using OrleansPbft.Core;
using OrleansPbft.Tests;
using static OrleansPbft.Security.Tests.TestKeys;

namespace OrleansPbft.Security.Tests;

/// <summary>
/// Properties of the wire format over generated input. The seed is fixed, so every run is the same everywhere.
/// </summary>
public sealed class EnvelopeProperties : IDisposable
{
    private readonly TestKeys _cluster = new();

    [Fact]
    public void Random_bytes_never_throw_and_are_never_accepted()
    {
        var verifier = _cluster.Verifier();

        Check(tests: 2000, Gen.ArrayOf(AnyByte), bytes =>
            verifier.TryVerify(bytes, out var input) != RejectReason.None && input.Kind == InputKind.None
        );
    }

    [Fact]
    public void Damaged_envelopes_never_throw_and_are_never_accepted()
    {
        var verifier = _cluster.Verifier();
        var envelopes = Envelopes();
        var damage =
            from which in Gen.Choose(0, envelopes.Length - 1)
            from at in Gen.Choose(0, 4096)
            from cut in Gen.Choose(0, 12)
            from inserted in Gen.ArrayOf(AnyByte)
            select (which, at, cut, inserted);

        Check(tests: 2000, damage, d =>
        {
            var envelope = envelopes[d.which];
            var start = d.at % envelope.Length;
            var end = Math.Min(start + d.cut, envelope.Length);
            byte[] damaged = [.. envelope[..start], .. d.inserted, .. envelope[end..]];
            return damaged.AsSpan().SequenceEqual(envelope) || verifier.TryVerify(damaged, out _) != RejectReason.None;
        });
    }

    [Fact]
    [Trait("Category", "Long")]
    public void Any_message_decodes_as_it_was_sent_and_encodes_to_the_same_bytes_again()
    {
        var verifier = _cluster.Verifier();
        var signer = _cluster.Signer(R1);
        var numbers = Gen.Choose(1, int.MaxValue).Select(i => (long)i * 2_000_000_011L % WireLimits.MaxNumber + 1);
        var sample =
            from view in numbers
            from sequence in numbers
            from bytes in Gen.ArrayOf(AnyByte)
            from status in Gen.Choose(1, (int)ReplyStatus.NotListed)
            select (view, sequence, bytes, status);

        Check(tests: 150, sample, s =>
        {
            var (view, sequence, digest) = (new View(s.view), new SequenceNumber(s.sequence), Digest.Of(s.bytes));
            var request = _cluster.Client.SignRequest(
                new(s.view),
                s.sequence,
                [s.bytes, s.bytes.AsMemory(s.bytes.Length / 2)]
            );
            var reply = new Reply(view, request.Id, sequence, (ReplyStatus)s.status, s.bytes, R1);
            var readReply = new ReadReply(
                view,
                request.Id.Client,
                s.sequence,
                sequence,
                new(s.view),
                (ReadStatus)(1 + (s.status % 3)),
                s.bytes,
                R1
            );
            var certificate = PeerMessages.Certificate(_cluster, Checkpoint(s.sequence).Value);
            byte[][] envelopes =
            [
                signer.Sign(new Vote(VotePhase.Commit, view, sequence, digest, R1)),
                signer.Sign(new Checkpoint(sequence, digest, R1)),
                signer.Sign(
                    new Status(view, s.status % 2 == 0, sequence, sequence, R1) { HighestOpen = new(s.view / 2) }
                ),
                signer.Sign(new StableCheckpoint(certificate, R1)),
                signer.Sign(new Suspect(view, R1)),
                signer.Sign(ViewChange(s.view, certificate, s.bytes, R1)),
                signer.Sign(NewView(s.view, certificate, s.bytes)),
                signer.Sign(new NullRequest(sequence, R1)),
                signer.Sign(new FetchBatch(sequence, digest, R1)),
                signer.Sign(
                    new FetchedBatch(
                        sequence,
                        BatchEncoding.Encode(new(s.view % WireLimits.MaxTimestamp), [request]),
                        R1
                    )
                ),
                signer.Sign(new FetchChunks(Checkpoint(s.sequence), [.. Ids(s.bytes)], R1)),
                signer.Sign(
                    new Chunks(Checkpoint(s.sequence), [.. Ids(s.bytes).Select(id => new Chunk(id, s.bytes))], R1)
                ),
                signer.Sign(
                    new PrePrepare(
                        view,
                        sequence,
                        BatchEncoding.Encode(new(s.view % WireLimits.MaxTimestamp), [request]),
                        R1
                    )
                ),
                request.Envelope.ToArray(),
                _cluster
                    .Client.SignRead(s.sequence, [s.bytes, s.bytes.AsMemory(s.bytes.Length / 2)])
                    .Envelope.ToArray(),
                .. signer.SignReplies([reply, reply], [readReply]),
            ];
            return Array.TrueForAll(envelopes, envelope => ReencodesEqually(verifier, envelope));
        });
    }

    /// <summary>
    /// A faulty replica can sign anything. No decoder throws, and each accepts only the encoding that it would write
    /// itself.
    /// </summary>
    [Fact]
    [Trait("Category", "Long")]
    public void Damaged_bodies_signed_again_never_throw_and_open_only_if_canonical()
    {
        var verifier = _cluster.Verifier();
        var frames = Envelopes().Select(Forge.Frame).ToArray();
        var damage =
            from which in Gen.Choose(0, frames.Length - 1)
            from at in Gen.Choose(0, 4096)
            from cut in Gen.Choose(0, 12)
            from inserted in Gen.OneOf(
                Gen.ArrayOf(AnyByte),
                AnyByte.Select(b => new[] { b }),
                Gen.ArrayOf(AnyByte, 8),
                Gen.Constant<byte[]>([1, 0, 0, 0])
            )
            select (which, at, cut, inserted);
        var opened = 0;

        Check(tests: 4000, damage, d =>
        {
            var frame = frames[d.which];
            var body = frame.Body.ToArray();
            var start = d.at % (body.Length + 1);
            // If no bytes are cut, the inserted bytes overwrite existing bytes.
            var end = Math.Min(start + (d.cut == 0 ? d.inserted.Length : d.cut), body.Length);
            byte[] damaged = [.. body[..start], .. d.inserted, .. body[end..]];
            var envelope = frame.IsFromClient
                ? Forge.ByClient(_cluster, damaged, kind: frame.Kind)
                : Forge.ByReplica(
                    _cluster,
                    frame.Kind,
                    damaged,
                    payload: EnvelopeFrame.HasPayload(frame.Kind) ? frame.Payload.ToArray() : null
                );
            if (verifier.TryVerify(envelope, out _) != RejectReason.None)
                return true;
            opened++;
            return ReencodesEqually(verifier, envelope);
        });
        // Both outcomes occurred often enough.
        if (PropertyCheck.IsThorough(usual: 4000))
            Assert.InRange(opened, 100, 3900);
    }

    public void Dispose() => _cluster.Dispose();

    private static Gen<byte> AnyByte => Gen.Choose(0, 255).Select(i => (byte)i);

    private static void Check<T>(int tests, Gen<T> input, Func<T, bool> holds) =>
        PropertyCheck.Holds(input, value => Assert.True(holds(value)), tests);

    /// <summary>Encodes the opened message again, with its original tag, and compares all bytes.</summary>
    private bool ReencodesEqually(EnvelopeVerifier verifier, byte[] envelope)
    {
        if (verifier.TryVerify(envelope, out var input) != RejectReason.None)
            return false;
        var frame = Forge.Frame(envelope);
        var body = Forge.Body(
            (ref WireWriter w) =>
            {
                switch (input.Kind)
                {
                    case InputKind.Vote:
                        MessageEncoding.WriteProposal(ref w, input.Vote.View, input.Vote.Sequence, input.Vote.Digest);
                        break;
                    case InputKind.Reply:
                        MessageEncoding.WriteReply(ref w, input.Reply);
                        break;
                    case InputKind.Read:
                        MessageEncoding.WriteRead(ref w, input.Read.Number, input.Read.Operations.AsSpan());
                        break;
                    case InputKind.ReadReply:
                        MessageEncoding.WriteReadReply(ref w, input.ReadReply);
                        break;
                    case InputKind.Request:
                        MessageEncoding.WriteRequest(
                            ref w,
                            input.Request.Id.Session,
                            input.Request.Id.Number,
                            input.Request.Operations.AsSpan()
                        );
                        break;
                    default:
                        PeerMessages.Of(input).WriteBody(ref w);
                        break;
                }
            }
        );
        var start = frame.IsFromClient
            ? Forge.ByClient(_cluster, body, kind: frame.Kind).AsSpan(0, frame.Signed.Length)
            : Forge.ByReplica(_cluster, frame.Kind, body, frame.Replica).AsSpan(0, frame.Signed.Length);
        var batch = input.Kind switch
        {
            InputKind.PrePrepare => input.PrePrepare.Batch,
            InputKind.Batch => input.Batch.Batch,
            _ => null,
        };
        var payload = batch is null ? [] : BatchEncoding.Encode(batch.Timestamp, batch.Requests).Encoding.ToArray();
        return start.SequenceEqual(envelope.AsSpan(0, frame.Signed.Length))
            && frame.Payload.Span.SequenceEqual(payload);
    }

    private static SequenceNumber Checkpoint(long number) => new(((number >> 7) + 1) << 7);

    /// <summary>The chunk id of the index, and one chunk id for each distinct byte.</summary>
    private static IEnumerable<ChunkId> Ids(byte[] bytes) =>
        bytes
            .Distinct()
            .Take(FetchChunks.MaxIds - 1)
            .Select(b => PeerMessages.Id(1L << (b >> 3), b))
            .Prepend(ChunkId.Index);

    /// <summary>
    /// Makes a valid VIEW-CHANGE. The bytes choose the sequence numbers in its prepared and pre-prepared sets. Each
    /// number has at most four digests, from earlier views.
    /// </summary>
    private static ViewChange ViewChange(long view, CheckpointCertificate certificate, byte[] bytes, ReplicaId sender)
    {
        var places = bytes.Distinct().Order().Select(b => (At: certificate.Sequence.Plus(b + 1), Seed: b)).ToArray();
        var (prepared, prePrepared) = (new List<LogEntry>(), new List<LogEntry>());
        foreach (var (at, seed) in places)
        {
            var digests = Enumerable
                .Range(0, 1 + (seed % Core.ViewChange.MaxPrePrepared))
                .Select(i => Digest.Of([seed, (byte)i]))
                .Order()
                .ToArray();
            prePrepared.AddRange(digests.Select(digest => new LogEntry(at, digest, new((view - 1) >> (seed % 8)))));
            if (seed % 3 > 0)
                prepared.Add(new(at, digests[0], new((view - 1) >> (seed % 8))));
        }

        return new(new(view), certificate, [.. prepared], [.. prePrepared], sender);
    }

    private NewView NewView(long view, CheckpointCertificate certificate, byte[] bytes)
    {
        ReplicaId[] senders = bytes.Length % 2 == 0 ? [R0, R1, new(3)] : [R0, R1, new(2), new(3)];
        var set = senders.Select(sender => PeerMessages.Signed(_cluster, ViewChange(view, certificate, bytes, sender)));
        return new(new(view), [.. set], new(certificate.Id, [.. bytes.Select(b => Digest.Of([b]))]), R1);
    }

    private byte[][] Envelopes()
    {
        var signer = _cluster.Signer(R0);
        return
        [
            signer.Sign(new Vote(VotePhase.Prepare, new(1), new(2), Digest.Of("d"u8), R0)),
            signer.Sign(new Checkpoint(new(128), Digest.Of("s"u8), R0)),
            signer.Sign(new Status(new(0), true, new(128), new(130), R0)),
            signer.Sign(new Suspect(new(1), R0)),
            signer.Sign(new StableCheckpoint(PeerMessages.Certificate(_cluster), R0)),
            signer.Sign(PeerMessages.ViewChange(_cluster, R0)),
            signer.Sign(PeerMessages.NewView(_cluster, R0)),
            signer.Sign(new NullRequest(new(5), R0)),
            signer.Sign(new PositionMessage(new(new(2, 7, 90), new byte[64]), Kept: null, R0)),
            signer.Sign(new FetchBatch(new(5), Digest.Of("d"u8), R0)),
            signer.Sign(new FetchedBatch(new(5), Proposal(_cluster.Request(1), _cluster.Request(2)).Batch, R0)),
            signer.Sign(
                new FetchChunks(new(128), [ChunkId.Index, PeerMessages.Id(1, 0xAB), PeerMessages.Id(2, 0xAB)], R0)
            ),
            signer.Sign(
                new Chunks(
                    new(128),
                    [new(ChunkId.Index, Bytes("header")), new(PeerMessages.Id(2, 0x50), Bytes("c"))],
                    R0
                )
            ),
            signer.Sign(Proposal(_cluster.Request(1), _cluster.Request(2))),
            _cluster.Request().Envelope.ToArray(),
            _cluster.Client.SignRead(9, [Bytes("get a"), default]).Envelope.ToArray(),
            .. signer.SignReplies([_cluster.Reply(1), _cluster.Reply(2), _cluster.Reply(3)], [_cluster.ReadReply()]),
        ];
    }
}
