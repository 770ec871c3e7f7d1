namespace OrleansPbft.Storage;

/// <summary>
/// Encodes and decodes the bodies of a replica's journal records: view (i64) ‖ sequence (i64) ‖ digest (32 bytes) ‖ the
/// message's envelope (docs/reference/wire-format.md).
/// </summary>
/// <remarks>
/// <para>The replica's own messages may not have a signature or MAC yet. They are stored with
/// <see cref="TagType.None"/>, and are authenticated when they are sent.</para>
/// <para>Every message was verified before it was journaled, so reading verifies no signatures. Reading does verify the
/// digest of each batch.</para>
/// <para>If an earlier record already has the batch of an unsigned proposal, only the sender's id (i32) is stored
/// instead of the envelope.</para>
/// </remarks>
internal sealed class RecordCodec(ClusterId cluster)
{
    /// <summary>Bytes before the message.</summary>
    public const int HeadBytes = (2 * sizeof(long)) + Digest.Bytes;

    /// <summary>Bytes of a body that refers to the batch of an earlier record.</summary>
    public const int ReferenceBytes = HeadBytes + sizeof(int);

    private const int NoTagBytes = sizeof(byte);

    // These limits are the maximum values of the options, so a record is readable whatever options it was written with.
    private static readonly WireLimits Limits = new(
        new()
        {
            Cluster = new(ClusterSize.MaxReplicas),
            CheckpointInterval = 1,
            LogWindow = 16_384,
            MaxBatchSize = 65_535,
            MaxBatchBytes = 128 << 20,
            MaxRequestBytes = 64 << 20,
            MaxOperationsPerRequest = 65_535,
        }
    )
    {
        MinCertificateSigners = 1,
        Start = null,
    };

    /// <summary>
    /// Returns the message of a record, or null if it has none. <paramref name="bodyBytes"/> is the length of the whole
    /// body.
    /// </summary>
    public IPeerMessage? MessageOf(in JournalRecord record, out int bodyBytes)
    {
        var message = record.Subject as IPeerMessage;
        if (message is { Envelope.IsEmpty: true })
            message = message.SignNested(Unsigned);
        bodyBytes =
            HeadBytes
            + (
                message is null ? 0
                : message.Envelope is { IsEmpty: false } envelope ? envelope.Length
                : UnsignedBytes(message)
            );
        return message;
    }

    /// <summary>Writes the body of a record. <paramref name="message"/> is what <see cref="MessageOf"/> returned.</summary>
    public void Write(Span<byte> destination, in JournalRecord record, IPeerMessage? message)
    {
        var writer = new WireWriter(destination);
        writer.WriteInt64(record.View.Number);
        writer.WriteInt64(record.Sequence.Value);
        writer.WriteDigest(record.Digest);
        if (message is null)
            return;
        if (message.Envelope is { IsEmpty: false } envelope)
            writer.WriteBytes(envelope.Span);
        else
            WriteUnsigned(ref writer, message);
    }

    /// <summary>
    /// Writes a record body that omits the batch, because an earlier record with the same sequence number and digest
    /// has the batch.
    /// </summary>
    public void WriteReference(Span<byte> destination, in JournalRecord record, ReplicaId proposer)
    {
        Write(destination, record, message: null);
        BinaryPrimitives.WriteInt32LittleEndian(destination[HeadBytes..], proposer.Index);
    }

    /// <summary>Reads what <see cref="WriteReference"/> wrote. Returns false for any other record.</summary>
    public static bool TryReadReference(
        JournalRecordKind kind,
        ReadOnlyMemory<byte> body,
        out JournalRecord record,
        out ReplicaId proposer
    )
    {
        (record, proposer) = (default, default);
        if (kind is not (JournalRecordKind.PrePrepared or JournalRecordKind.Committed) || body.Length != ReferenceBytes)
            return false;
        proposer = new(BinaryPrimitives.ReadInt32LittleEndian(body.Span[HeadBytes..]));
        return proposer.Index is >= 0 and < ClusterSize.MaxReplicas && TryReadHead(kind, body, out record);
    }

    /// <summary>
    /// Returns true if the body of a PrePrepared or Committed record contains the batch itself, and not just a
    /// reference.
    /// </summary>
    public static bool HasBatch(ReadOnlyMemory<byte> body) => body.Length > ReferenceBytes;

    /// <summary>Reads view, sequence and digest.</summary>
    public static bool TryReadHead(JournalRecordKind kind, ReadOnlyMemory<byte> body, out JournalRecord record)
    {
        record = default;
        var reader = new WireReader(body);
        if (
            !reader.TryReadInt64(out var view)
            || !reader.TryReadInt64(out var sequence)
            || !reader.TryReadDigest(out var digest)
        )
            return false;
        record = new(kind, new(view), new(sequence), digest, Subject: null);
        return view >= 0 && sequence >= 0;
    }

    /// <summary>
    /// Reads a record of a replica. Its messages are slices of <paramref name="body"/>. Returns false if it is invalid.
    /// </summary>
    public bool TryRead(JournalRecordKind kind, ReadOnlyMemory<byte> body, out JournalRecord record)
    {
        if (!TryReadHead(kind, body, out record))
            return false;
        var envelope = body[HeadBytes..];
        if (envelope.IsEmpty)
        {
            return kind
                is not (
                    JournalRecordKind.PrePrepared
                    or JournalRecordKind.ViewLeft
                    or JournalRecordKind.ViewEntered
                    or JournalRecordKind.Certificate
                );
        }

        if (EnvelopeFrame.TryRead(envelope, Limits, out var frame) != RejectReason.None || frame.Cluster != cluster)
            return false;

        object? subject = kind switch
        {
            JournalRecordKind.PrePrepared or JournalRecordKind.Committed => ReadProposal(frame, record),
            _ when CertificateEncoding.Handles(frame.Kind) => ReadProof(frame, record),
            _ => null,
        };
        record = record with { Subject = subject };
        return subject is not null;
    }

    private static PrePrepare? ReadProposal(in EnvelopeFrame frame, in JournalRecord record)
    {
        if (
            frame.Kind != MessageKind.PrePrepare
            || MessageEncoding.TryReadProposal(frame, out var view, out var sequence, out var digest)
                != RejectReason.None
            || (view, sequence, digest) != (record.View, record.Sequence, record.Digest)
            || BatchEncoding.DigestOf(frame.Payload.Span) != digest
            || BatchEncoding.TryRead(frame.Payload, Limits, out var timestamp, out var envelopes) != RejectReason.None
        )
            return null;

        var requests = envelopes.IsEmpty ? [] : new Request[envelopes.Length];
        for (var i = 0; i < requests.Length; i++)
        {
            if (
                EnvelopeFrame.TryRead(envelopes[i], Limits, out var nested) != RejectReason.None
                || !nested.IsFromClient
                || nested.Kind != MessageKind.Request
                || MessageEncoding.TryReadRequest(nested, Limits, ClientId.Of(nested.ClientKey.Span), out var request)
                    != RejectReason.None
            )
                return null;
            requests[i] = request!; // not null if the reason is None
        }

        var batch = new Batch(timestamp, ImmutableCollectionsMarshal.AsImmutableArray(requests), frame.Payload, digest);
        return new(view, sequence, batch, frame.Replica, frame.SignedEnvelope);
    }

    private static IPeerMessage? ReadProof(in EnvelopeFrame frame, in JournalRecord record)
    {
        if (CertificateEncoding.TryRead(frame, Limits, static (in _) => true, out var input) != RejectReason.None)
            return null;
        return (record.Kind, input.Kind) switch
        {
            (JournalRecordKind.ViewLeft, InputKind.ViewChange) when input.ViewChange.View == record.View =>
                input.ViewChange with
                {
                    Envelope = frame.SignedEnvelope,
                },
            (JournalRecordKind.ViewEntered, InputKind.NewView) when input.NewView.View == record.View =>
                input.NewView with
                {
                    Envelope = frame.SignedEnvelope,
                },
            (JournalRecordKind.Certificate, InputKind.StableCheckpoint)
                when input.StableCheckpoint.Certificate.Sequence == record.Sequence => input.StableCheckpoint,
            _ => null,
        };
    }

    private static int UnsignedBytes(IPeerMessage message) =>
        EnvelopeEncoding.HeaderBytes(message.Kind)
        + message.BodyBytes
        + NoTagBytes
        + (EnvelopeFrame.HasPayload(message.Kind) ? sizeof(uint) + message.Payload.Length : 0);

    private byte[] Unsigned(IPeerMessage own)
    {
        own = own.SignNested(Unsigned);
        var envelope = new byte[UnsignedBytes(own)];
        var writer = new WireWriter(envelope);
        WriteUnsigned(ref writer, own);
        return envelope;
    }

    private void WriteUnsigned(ref WireWriter writer, IPeerMessage message)
    {
        EnvelopeEncoding.WriteHeader(ref writer, message.Kind, cluster, message.Sender, message.BodyBytes);
        message.WriteBody(ref writer);
        writer.WriteByte((byte)TagType.None);
        if (!EnvelopeFrame.HasPayload(message.Kind))
            return;
        writer.WriteLength(message.Payload.Length);
        writer.WriteBytes(message.Payload.Span);
    }
}
