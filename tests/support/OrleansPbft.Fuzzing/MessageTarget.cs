using System.Diagnostics.CodeAnalysis;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Security;
using OrleansPbft.Security.Tests;
using OrleansPbft.Services;
using OrleansPbft.Tests;
using static OrleansPbft.Security.Tests.TestKeys;

namespace OrleansPbft.Fuzzing;

/// <summary>
/// Fuzzes the messages that replicas and clients receive. An invalid message must yield a <see cref="RejectReason"/>,
/// and never an exception. An accepted message must be canonically encoded.
/// </summary>
/// <remarks>An input is its <see cref="Form"/> (u8) ‖ the bytes.</remarks>
[SuppressMessage("Design", "CA1001", Justification = "It lives as long as the process.")]
internal sealed class MessageTarget : ITarget
{
    private readonly MacCluster _cluster = new();
    private readonly SignatureVerifier _signatures = new(new(capacity: 4096), maxKeys: 16);

    private enum Form : byte
    {
        Envelope,

        /// <summary>A message of a link: frames with envelopes and notices.</summary>
        Frames,

        /// <summary>Kind ‖ body ‖ payload. The target adds the envelope, so that the length can change.</summary>
        Body,
    }

    public AllocationLimit Limit => new(Fixed: 16 << 10, PerByte: 16);

    private TestKeys Keys => _cluster.Keys;

    private Membership Membership => _cluster.Membership;

    public IEnumerable<byte[]> Seeds()
    {
        foreach (var envelope in SignedEnvelopes().Concat(MacEnvelopes()))
        {
            var frame = Forge.Frame(envelope);
            yield return [(byte)Form.Envelope, .. envelope];
            yield return [(byte)Form.Body, (byte)frame.Kind, .. frame.Body.Span, .. frame.Payload.Span];
        }

        var frames = Forge.Body(
            (ref WireWriter writer) =>
            {
                ReplicaId notice = new(LinkNotice.Replica);
                LinkFrame.Write(ref writer, notice, LinkNotice.OfNotListed(Keys.Client.Client));
                LinkFrame.Write(
                    ref writer,
                    notice,
                    LinkNotice.OfTrace(TraceContext.Parse($"00-{new string('1', 32)}-{new string('1', 16)}-03"))
                );
                foreach (var envelope in SessionKeyEnvelopes().Concat(SessionKeyEnvelopes()))
                    LinkFrame.Write(ref writer, R0, envelope);
            }
        );
        yield return [(byte)Form.Frames, .. frames];
    }

    public TestCase Prepare(byte[] input)
    {
        Array.Resize(ref input, Math.Max(2, input.Length));
        var form = (Form)(input[0] % 3);
        var bytes = form == Form.Body ? Wrap((MessageKind)input[1], input.AsMemory(2)) : input.AsMemory(1);
        var envelopes = form == Form.Frames ? ReadFrames(bytes) : [bytes];
        envelopes.ForEach(RepairAll);
        return new(bytes.Length, () => Decode(form == Form.Frames ? ReadFrames(bytes) : envelopes));
    }

    private bool Decode(List<ReadOnlyMemory<byte>> envelopes)
    {
        // An announcement changes the receiver's keys, which the next input must not notice.
        using var fresh = envelopes.Exists(static bytes => bytes.Span is [_, (byte)MessageKind.SessionKey, ..])
            ? SessionKeys.OfReplica(Membership.Id, Limits.Replicas, R0, Keys.Keys[0], time: _cluster.Time)
            : null;
        var sessions = fresh ?? _cluster.Replicas[0].Sessions;
        var verifier = new EnvelopeVerifier(Membership, MacCluster.Options, _signatures, sessions: sessions);
        return envelopes.Count > 0 && envelopes.TrueForAll(envelope => Decode(verifier, envelope));
    }

    private bool Decode(EnvelopeVerifier verifier, ReadOnlyMemory<byte> envelope)
    {
        // Also run the parsers that ports and clients apply to unverified envelopes.
        _ = EnvelopeEncoding.IsRepeated(envelope.Span, relayedBy: 1, R0);
        _ = ReplyHeader.TryRead(envelope, Limits, Membership.Id, out _, out _);
        _ = ReplyHeader.AnyInPack(envelope, Limits, static (_, _) => false);
        _ = verifier.TryVerifyOfClient(envelope, out _, out _);

        List<Input> inputs = [];
        if (verifier.TryVerify(envelope, inputs) != RejectReason.None)
        {
            Assert.Empty(inputs);
            return false;
        }

        inputs.ForEach(ReadResults);
        if (inputs is [var only] && EnvelopeFrame.TryRead(envelope, Limits, out var frame) == RejectReason.None)
        {
            var again = Forge.Body((ref WireWriter writer) => Write(ref writer, only), frame.Body.Length);
            Assert.True(frame.Body.Span.SequenceEqual(again), "The message has another encoding.");
            if (only.PeerMessage is FetchedOutcomes fetched)
                CompareOutcomes(fetched, frame.Payload);
        }

        return true;
    }

    private static List<ReadOnlyMemory<byte>> ReadFrames(ReadOnlyMemory<byte> message)
    {
        List<ReadOnlyMemory<byte>> envelopes = [];
        for (var reader = new WireReader(message); reader.Remaining > 0; )
        {
            if (LinkNotice.TryReadNotListed(ref reader, out _) || LinkNotice.TryReadTrace(ref reader, out _))
                continue;
            var reason = LinkFrame.TryRead(ref reader, Limits.Replicas, Limits.MaxEnvelopeBytes, out _, out var frame);
            if (reason != RejectReason.None)
                break;
            envelopes.Add(frame);
        }

        return envelopes;
    }

    private static void ReadResults(Input input)
    {
        var encoded = input.Kind switch
        {
            InputKind.Reply => input.Reply.Results,
            InputKind.ReadReply => input.ReadReply.Results,
            _ => default,
        };
        if (!OperationResults.TryRead(encoded, out var results))
            return;
        foreach (var result in results)
            _ = KeyValueResult.TryRead(result.Data, out _);
    }

    /// <summary>A replica parses a faulty peer's outcomes to tell its operator how they differ from its own.</summary>
    private static void CompareOutcomes(FetchedOutcomes fetched, ReadOnlyMemory<byte> payload)
    {
        Assert.True(payload.Span.SequenceEqual(fetched.Payload.Span), "The outcomes have another encoding.");
        if (fetched.Outcomes is [var first, ..])
            Assert.NotEmpty(
                new OutcomeComparer(new(default, PeerMessages.RealOutcome, []), static _ => null).Describe(first)
            );
    }

    private static void Write(ref WireWriter writer, Input input)
    {
        switch (input.Kind)
        {
            case InputKind.Vote:
                MessageEncoding.WriteProposal(ref writer, input.Vote.View, input.Vote.Sequence, input.Vote.Digest);
                break;
            case InputKind.Request:
                var id = input.Request.Id;
                MessageEncoding.WriteRequest(ref writer, id.Session, id.Number, input.Request.Operations.AsSpan());
                break;
            case InputKind.Read:
                MessageEncoding.WriteRead(ref writer, input.Read.Number, input.Read.Operations.AsSpan());
                break;
            case InputKind.Reply:
                MessageEncoding.WriteReply(ref writer, input.Reply);
                break;
            case InputKind.ReadReply:
                MessageEncoding.WriteReadReply(ref writer, input.ReadReply);
                break;
            default:
                PeerMessages.Of(input).WriteBody(ref writer);
                break;
        }
    }

    /// <summary>Makes an envelope of the client or of replica 1, with a tag of zeroes.</summary>
    private ReadOnlyMemory<byte> Wrap(MessageKind kind, ReadOnlyMemory<byte> content)
    {
        var hasPayload = EnvelopeFrame.HasPayload(kind);
        var bodyBytes = Math.Min(
            content.Length,
            hasPayload ? MessageEncoding.MaxBodyBytes(kind, Limits) : int.MaxValue
        );
        var envelope = new byte[EnvelopeEncoding.SignedBytes(kind) + content.Length + sizeof(uint)];
        var writer = new WireWriter(envelope);
        Span<byte> key = stackalloc byte[PublicKey.Bytes];
        Keys.ClientKey.PublicKey.CopyTo(key);
        if (EnvelopeEncoding.IsOfClients(kind))
            EnvelopeEncoding.WriteHeader(ref writer, Membership.Id, key, bodyBytes, kind);
        else
            EnvelopeEncoding.WriteHeader(ref writer, kind, Membership.Id, R1, bodyBytes);
        writer.WriteBytes(content.Span[..bodyBytes]);
        var (tag, tagBytes) =
            kind == MessageKind.Pack
                ? (TagType.Mac, EnvelopeEncoding.MacTagBytes)
                : (TagType.Signature, EnvelopeEncoding.SignatureTagBytes);
        writer.WriteByte((byte)tag);
        writer.WriteBytes(new byte[tagBytes - 1]);
        if (hasPayload)
        {
            writer.WriteLength(content.Length - bodyBytes);
            writer.WriteBytes(content.Span[bodyBytes..]);
        }

        return envelope.AsMemory(0, writer.Position);
    }

    /// <summary>
    /// Repairs the nested envelopes, which are found by their length prefixes, and then the outer envelope.
    /// </summary>
    private void RepairAll(ReadOnlyMemory<byte> envelope)
    {
        for (var at = envelope.Length - 1; at > 0; at--)
        {
            var reader = new WireReader(envelope[at..]);
            if (reader.TryReadLength(out var length) && length > 0 && reader.TryReadBytes(length, out var nested))
                RepairOne(nested);
        }

        RepairOne(envelope);
    }

    private void RepairOne(ReadOnlyMemory<byte> envelope)
    {
        if (EnvelopeFrame.TryRead(envelope, Limits, out var frame) != RejectReason.None)
            return;
        Repair.BatchDigest(frame);
        if (!frame.Signature.IsEmpty && Repair.IsWanted(frame.Signature.Span))
            Vouch(frame);
        if (frame.Macs.IsEmpty || !Repair.IsWanted(frame.Macs.Span))
            return;
        var tag = envelope.Writable()[frame.Signed.Length..];
        if (frame is { TagType: TagType.Mac, Replica.Index: >= 1 and <= 3 })
        {
            var sender = _cluster.Replicas[frame.Replica.Index].Sessions;
            Assert.True(sender.TryWriteTag(SessionParty.Of(R0), generation: 0, frame.Signed.Span, tag));
        }
        else if (frame.Macs.Length == Limits.Replicas * EnvelopeEncoding.MacBytes)
        {
            var hash = SigningHash.OfEnvelope(frame.Signed.Span);
            _cluster.Client.Sessions.WriteAuthenticator(hash, tag[EnvelopeEncoding.SignatureTagBytes..]);
        }
    }

    /// <summary>
    /// Adds a signature to the cache of verified signatures. That has the effect of signing, and is far faster.
    /// </summary>
    private void Vouch(in EnvelopeFrame frame)
    {
        PublicKey key;
        if (frame.IsFromClient)
            key = new(frame.ClientKey.Span);
        else if (!Membership.TryGetKey(frame.Replica, out key))
            return;
        var hash = SigningHash.OfEnvelope(frame.Signed.Span);
        if (frame.TagType == TagType.BatchSignature)
        {
            var leaf = SigningHash.OfLeaf(frame.Signed.Span);
            var root = MerkleTree.RootOf(leaf, frame.LeafIndex, frame.LeafCount, frame.Path.Span);
            hash = SigningHash.OfBatch(frame.Cluster, frame.Replica, frame.LeafCount, root);
        }

        _signatures.Signatures.Add(hash, key, frame.Signature.Span);
    }

    private IEnumerable<byte[]> SignedEnvelopes()
    {
        var (signer, digest) = (Keys.Signer(R1), PeerMessages.StateDigest);
        var batch = Proposal(Keys.Request(1), Keys.Request(2)).Batch;
        IPeerMessage[] messages =
        [
            new PrePrepare(new(1), new(5), batch, R1),
            new PrePrepare(new(1), new(5), PeerMessages.Endorsed(Keys, batch, "ab", failsNext: false, "ab ab"), R1),
            new PrePrepare(new(1), new(5), PeerMessages.Endorsed(Keys, batch, "a", failsNext: true, "ab ac a"), R1),
            new Draft(new(1), new(5), batch, R1),
            PeerMessages.Endorsement(batch, "ab", sender: 1),
            new FetchOutcomes(new(5), batch.Digest, R1),
            new NullRequest(new(5), R1),
            new PositionMessage(new(new(2, 7, 90), new byte[64]), Kept: null, R1),
            new FetchedOutcomes(new(5), [PeerMessages.RealOutcome, default], R1),
            new Checkpoint(new(128), digest, R1),
            MacCluster.StatusOf(1),
            new HealthMessage(new(1), new(5), R1) { FlushMicroseconds = 1500 },
            new Suspect(new(1), R1),
            new StableCheckpoint(PeerMessages.Certificate(Keys), R1),
            new StableCheckpoint(CheckpointCertificate.Genesis, R1),
            PeerMessages.ViewChange(Keys, R1),
            PeerMessages.NewView(Keys, R1),
            new FetchBatch(new(5), digest, R1),
            new FetchedBatch(new(5), batch, R1),
            new FetchChunks(new(128), [ChunkId.Index, PeerMessages.Id(1, 1)], R1),
            new Chunks(new(128), [new(ChunkId.Index, Bytes("index")), new(PeerMessages.Id(2, 2), Bytes("rows"))], R1),
        ];
        var results = StoreResults();
        Reply reply = new(new(2), Keys.Request().Id, new(5), ReplyStatus.Executed, results, R1);
        ReadReply read = new(new(2), Keys.Client.Client, 3, new(5), new(6), ReadStatus.Answered, results, R1);
        return
        [
            .. messages.Select(message => signer.Sign(message)),
            signer.Sign(new Vote(VotePhase.Prepare, new(1), new(2), digest, R1)),
            signer.Sign(new Vote(VotePhase.Commit, new(1), new(2), digest, R1)),
            Keys.Request().Envelope.ToArray(),
            Keys.Client.SignRead(9, [Bytes("get a"), default]).Envelope.ToArray(),
            .. signer.SignReplies([reply], [read]),
        ];
    }

    private IEnumerable<byte[]> MacEnvelopes()
    {
        var request = _cluster.Client.Client.SignRequest(OpenSession, 1, [Bytes("put a 1")]);
        var batch = Proposal(request).Batch;
        var reply = Forge.Frame(Keys.Signer(R1).SignReplies([Keys.Reply(sender: R1)])[0]).Body.ToArray();
        byte[] packed = [(byte)MessageKind.Reply, .. BitConverter.GetBytes(reply.Length), .. reply];
        return
        [
            request.Envelope.ToArray(),
            _cluster.Client.Client.SignRead(9, [Bytes("get a")]).Envelope.ToArray(),
            Keys.Signer(R1).Sign(new PrePrepare(new(1), new(5), batch, R1)),
            _cluster.Sign(from: 1, to: 0, new FetchedBatch(new(5), batch, R1)),
            _cluster.Sign(from: 1, to: 0, MacCluster.StatusOf(1), new FetchBatch(new(5), batch.Digest, R1)),
            Wrap(MessageKind.Pack, (byte[])[2, 0, .. packed, .. packed]).ToArray(),
            .. SessionKeyEnvelopes(),
        ];
    }

    /// <summary>The first announcements of replica 1 and of the client.</summary>
    private IEnumerable<byte[]> SessionKeyEnvelopes() =>
        from sender in new[] { _cluster.Replicas[1].Party, _cluster.Client.Party }
        select _cluster.Log.First(sent => sent.From == sender).Envelope.ToArray();

    /// <summary>The results of a read of a key-value store: a value and a range.</summary>
    private byte[] StoreResults()
    {
        var state = new ReplicatedState(Options, Membership.Id, new KeyValueStore());
        state.RunBuiltIn(
            KeyValueOperation.Put("a", [1]),
            new(default, new(1), new(1), 0, 0, FormatVersions.Newest),
            isRead: false
        );
        return state.Query(Keys.Client.SignRead(1, [KeyValueOperation.Get("a"), KeyValueOperation.Range("")]), out _)!;
    }
}
