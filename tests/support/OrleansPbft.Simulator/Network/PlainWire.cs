using System.Buffers.Binary;
using System.Runtime.InteropServices;
using OrleansPbft.Core;
using OrleansPbft.Node;
using OrleansPbft.Security;
using OrleansPbft.Simulator.Cluster;

namespace OrleansPbft.Simulator.Network;

/// <summary>Uses the real encoding with empty tags, and believes every sender. This costs a hundredth of
/// real signatures and MACs, and gives the same bytes in every run.</summary>
internal sealed class PlainWire(ProtocolOptions options) : SimulatedWire
{
    private const int TagBytes = sizeof(byte);

    private readonly Dictionary<int, (byte[] Key, ClientId Id)> _clients = [];
    private readonly Dictionary<ReadOnlyMemory<byte>, ClientId> _ids = new(ByContent.Instance);

    public override ClusterId Cluster { get; } = new(42);

    public override WireLimits Limits { get; } = new(options);

    public override ClientId ClientOf(int client) => Client(client).Id;

    public override byte[] Sign(in Vote vote)
    {
        var envelope = Start(
            (MessageKind)vote.Phase,
            vote.Sender,
            MessageEncoding.ProposalBodyBytes,
            payloadBytes: 0,
            out var writer
        );
        MessageEncoding.WriteProposal(ref writer, vote.View, vote.Sequence, vote.Digest);
        return envelope;
    }

    public override byte[] Sign(IPeerMessage message)
    {
        message = message.SignNested(Sign);
        var payload = message.Payload;
        var hasPayload = EnvelopeFrame.HasPayload(message.Kind);
        var envelope = Start(
            message.Kind,
            message.Sender,
            message.BodyBytes,
            hasPayload ? sizeof(uint) + payload.Length : 0,
            out var writer
        );
        message.WriteBody(ref writer);
        writer.WriteByte((byte)TagType.None);
        if (!hasPayload)
            return envelope;
        writer.WriteLength(payload.Length);
        writer.WriteBytes(payload.Span);
        return envelope;
    }

    public override byte[][] Sign(ReadOnlySpan<Reply> replies)
    {
        var envelopes = new byte[replies.Length][];
        for (var i = 0; i < envelopes.Length; i++)
        {
            envelopes[i] = Start(
                MessageKind.Reply,
                replies[i].Sender,
                replies[i].BodyBytes,
                payloadBytes: 0,
                out var writer
            );
            MessageEncoding.WriteReply(ref writer, replies[i]);
        }

        return envelopes;
    }

    public override byte[][] Sign(ReadOnlySpan<ReadReply> replies)
    {
        var envelopes = new byte[replies.Length][];
        for (var i = 0; i < envelopes.Length; i++)
        {
            var bodyBytes = MessageEncoding.MinReadReplyBodyBytes + replies[i].Results.Length;
            envelopes[i] = Start(MessageKind.ReadReply, replies[i].Sender, bodyBytes, payloadBytes: 0, out var writer);
            MessageEncoding.WriteReadReply(ref writer, replies[i]);
        }

        return envelopes;
    }

    public override Read SignRead(int client, long number, ReadOnlySpan<ReadOnlyMemory<byte>> operations)
    {
        var body = MessageEncoding.MinReadBodyBytes;
        foreach (var operation in operations)
            body += MessageEncoding.OperationHeaderBytes + operation.Length;
        var envelope = new byte[EnvelopeEncoding.HeaderBytes(MessageKind.Read) + body + TagBytes];
        var writer = new WireWriter(envelope);
        EnvelopeEncoding.WriteHeader(ref writer, Cluster, Client(client).Key, body, MessageKind.Read);
        MessageEncoding.WriteRead(ref writer, number, operations);
        writer.WriteByte((byte)TagType.None);
        return new(ClientOf(client), number, [.. operations], envelope);
    }

    public override Request SignRequest(
        int client,
        SessionId session,
        long number,
        ReadOnlySpan<ReadOnlyMemory<byte>> operations
    )
    {
        var body = MessageEncoding.MinRequestBodyBytes;
        foreach (var operation in operations)
            body += MessageEncoding.OperationHeaderBytes + operation.Length;
        var envelope = new byte[EnvelopeEncoding.HeaderBytes(MessageKind.Request) + body + TagBytes];
        var writer = new WireWriter(envelope);
        EnvelopeEncoding.WriteHeader(ref writer, Cluster, Client(client).Key, body);
        MessageEncoding.WriteRequest(ref writer, session, number, operations);
        writer.WriteByte((byte)TagType.None);
        return new(new(ClientOf(client), session, number), [.. operations], envelope);
    }

    public override byte[] Forge(ReplicaId forger, in Vote vote) =>
        throw new NotSupportedException("Nobody would notice a forgery here.");

    public override byte[] Forge(ReplicaId forger, Reply reply) =>
        throw new NotSupportedException("Nobody would notice a forgery here.");

    public override RejectReason TryVerify(ReadOnlyMemory<byte> envelope, out Input input)
    {
        input = default;
        var reason = EnvelopeFrame.TryRead(envelope, Limits, out var frame);
        if (reason != RejectReason.None)
            return reason;
        switch (frame.Kind)
        {
            case MessageKind.Request:
                reason = MessageEncoding.TryReadRequest(frame, Limits, IdOf(frame.ClientKey), out var request);
                if (reason == RejectReason.None)
                    input = Input.Of(request!);
                return reason;
            case MessageKind.Read:
                reason = MessageEncoding.TryReadRead(frame, Limits, IdOf(frame.ClientKey), out var read);
                if (reason == RejectReason.None)
                    input = Input.Of(read!);
                return reason;
            case MessageKind.PrePrepare or MessageKind.Draft:
                return TryVerifyProposal(frame, out input);
            case MessageKind.Batch:
                return TryVerifyFetchedBatch(frame, out input);
            case var kind when CertificateEncoding.Handles(kind):
                return CertificateEncoding.TryRead(frame, Limits, static (in _) => true, out input);
            default:
                return MessageEncoding.TryRead(frame, Limits, out input);
        }
    }

    public override ReplicaWire Boot(ReplicaId replica, TimeProvider time, IEnvelopeSink sink) =>
        new(new Verifier(this, replica), new PlainEnvelopes(this, sink));

    public override void Dispose()
    {
        // There are no keys to dispose.
    }

    private RejectReason TryVerifyProposal(in EnvelopeFrame frame, out Input input)
    {
        input = default;
        var reason = MessageEncoding.TryReadProposal(frame, out var view, out var sequence, out var digest);
        if (reason != RejectReason.None)
            return reason;
        reason = TryVerifyBatch(frame, digest, out var batch);
        if (reason != RejectReason.None)
            return reason;
        var decoded = new PrePrepare(view, sequence, batch!, frame.Replica, frame.Envelope);
        return ProposalValidator.Validate(frame.Kind, decoded, Limits, static (in _) => true, out input);
    }

    private RejectReason TryVerifyFetchedBatch(in EnvelopeFrame frame, out Input input)
    {
        input = default;
        var reason = MessageEncoding.TryReadBatchName(frame, out var sequence, out var digest);
        if (reason != RejectReason.None)
            return reason;
        reason = TryVerifyBatch(frame, digest, out var batch);
        if (reason == RejectReason.None)
            input = Input.Of(new FetchedBatch(sequence, batch!, frame.Replica));
        return reason;
    }

    private RejectReason TryVerifyBatch(in EnvelopeFrame frame, in Digest digest, out Batch? batch)
    {
        batch = null;
        if (BatchEncoding.DigestOf(frame.Payload.Span) != digest)
            return RejectReason.DigestMismatch;
        var reason = BatchEncoding.TryRead(frame.Payload, Limits, out var timestamp, out var envelopes);
        if (reason != RejectReason.None)
            return reason;

        var requests = new Request[envelopes.Length];
        for (var i = 0; i < requests.Length; i++)
        {
            if (TryVerify(envelopes[i], out var nested) != RejectReason.None || nested.Kind != InputKind.Request)
                return RejectReason.BadRequestInBatch;
            requests[i] = nested.Request;
        }

        batch = new Batch(timestamp, ImmutableCollectionsMarshal.AsImmutableArray(requests), frame.Payload, digest);
        return RejectReason.None;
    }

    private byte[] Start(MessageKind kind, ReplicaId sender, int bodyBytes, int payloadBytes, out WireWriter writer)
    {
        // The byte of the tag stays 0, which is TagType.None.
        var envelope = new byte[EnvelopeEncoding.HeaderBytes(kind) + bodyBytes + TagBytes + payloadBytes];
        writer = new WireWriter(envelope);
        EnvelopeEncoding.WriteHeader(ref writer, kind, Cluster, sender, bodyBytes);
        return envelope;
    }

    private (byte[] Key, ClientId Id) Client(int client)
    {
        if (_clients.TryGetValue(client, out var known))
            return known;
        var key = new byte[EnvelopeEncoding.KeyBytes];
        BinaryPrimitives.WriteInt32BigEndian(key, client + 1);
        return _clients[client] = (key, ClientId.Of(key));
    }

    private ClientId IdOf(ReadOnlyMemory<byte> key)
    {
        if (!_ids.TryGetValue(key, out var id))
            _ids.Add(key.ToArray(), id = ClientId.Of(key.Span));
        return id;
    }

    private sealed class ByContent : IEqualityComparer<ReadOnlyMemory<byte>>
    {
        public static readonly ByContent Instance = new();

        public bool Equals(ReadOnlyMemory<byte> x, ReadOnlyMemory<byte> y) => x.Span.SequenceEqual(y.Span);

        public int GetHashCode(ReadOnlyMemory<byte> obj) => BinaryPrimitives.ReadInt32BigEndian(obj.Span);
    }

    /// <summary>
    /// Accepts every sender as authentic. A proposal is marked as unauthenticated if a faulty primary has invalidated
    /// this replica's MAC in one of its requests.
    /// </summary>
    private sealed class Verifier(PlainWire wire, ReplicaId replica) : IEnvelopeVerifier
    {
        public WireLimits Limits => wire.Limits;

        public RejectReason TryVerify(ReadOnlyMemory<byte> envelope, ICollection<Input> inputs)
        {
            var reason = wire.TryVerify(envelope, out var input);
            if (reason != RejectReason.None)
                return reason;
            if (
                input is { Kind: InputKind.PrePrepare, PrePrepare: var own }
                && !own.Batch.Requests.All(request => SpoiledRequest.IsAuthenticFor(request.Envelope.Span, replica))
            )
            {
                input = Input.Of(
                    new PrePrepare(own.View, own.Sequence, own.Batch, own.Sender, own.Envelope)
                    {
                        IsUnauthenticated = true,
                    }
                );
            }

            inputs.Add(input);
            return reason;
        }
    }
}
