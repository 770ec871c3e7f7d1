using OrleansPbft.Core;

namespace OrleansPbft.Storage.Tests;

/// <summary>
/// Messages with envelopes as they are sent, but without valid signatures, which a journal does not check.
/// </summary>
internal static class Make
{
    public static readonly ClusterId Cluster = new(42);

    public static readonly Instant Noon = new(1_700_000_000_000_000);

    public static readonly byte[] ClientKey =
    [
        .. Enumerable.Range(1, EnvelopeEncoding.KeyBytes).Select(static i => (byte)i),
    ];

    /// <summary>A request of its own session, with a read that changes nothing in the store.</summary>
    public static Request Ping() => Request(session: 2, number: 1, KeyValueOperation.Get("ping"));

    public static Request Put(long number, string key, int valueBytes = 20) =>
        Request(
            session: 1,
            number,
            KeyValueOperation.Put(key, [.. Enumerable.Range(0, valueBytes).Select(i => (byte)(i + number))])
        );

    public static Request Request(int session, long number, params ReadOnlyMemory<byte>[] operations)
    {
        var id = SessionId.Create(Noon.Plus(TimeSpan.FromMinutes(9)), session);
        var bodyBytes =
            MessageEncoding.MinRequestBodyBytes
            + operations.Sum(static operation => MessageEncoding.OperationHeaderBytes + operation.Length);
        var envelope = new byte[EnvelopeEncoding.SignedBytes(MessageKind.Request) + bodyBytes];
        var writer = new WireWriter(envelope);
        EnvelopeEncoding.WriteHeader(ref writer, Cluster, ClientKey, bodyBytes);
        MessageEncoding.WriteRequest(ref writer, id, number, operations);
        writer.WriteByte((byte)TagType.Signature);
        return new(new(ClientId.Of(ClientKey), id, number), [.. operations], envelope);
    }

    public static PrePrepare PrePrepare(long sequence, params Request[] requests) =>
        new(
            View.Initial,
            new(sequence),
            BatchEncoding.Encode(Noon.Plus(TimeSpan.FromMilliseconds(sequence)), [.. requests]),
            new(0)
        );

    public static JournalRecord PrePrepared(PrePrepare proposal) =>
        new(JournalRecordKind.PrePrepared, proposal.View, proposal.Sequence, proposal.Digest, proposal);

    public static JournalRecord Prepared(long sequence, long view = 0) =>
        new(JournalRecordKind.Prepared, new(view), new(sequence), Digest.Of(BitConverter.GetBytes(sequence)), null);

    /// <summary>The message as it arrives, with an envelope.</summary>
    public static IPeerMessage Signed(IPeerMessage message) =>
        !message.Envelope.IsEmpty
            ? message
            : message.SignNested(Envelope) switch
            {
                PrePrepare p => new PrePrepare(p.View, p.Sequence, p.Batch, p.Sender, Envelope(p)),
                Checkpoint c => c with { Envelope = Envelope(c) },
                ViewChange v => v with { Envelope = Envelope(v) },
                NewView v => v with
                {
                    Envelope = Envelope(v),
                    ViewChanges =
                    [
                        .. v.ViewChanges.Select(static viewChange => (ViewChange)viewChange.SignNested(Envelope)),
                    ],
                },
                var other => other,
            };

    /// <summary>
    /// The record with which replica 0 leaves all views before <paramref name="view"/>, with nothing in its log.
    /// </summary>
    public static JournalRecord Left(long view, IEnumerable<JournalRecord> records)
    {
        var certificate = records.Select(static record => record.Subject).OfType<StableCheckpoint>().Last().Certificate;
        return new(
            JournalRecordKind.ViewLeft,
            new(view),
            certificate.Sequence,
            default,
            new ViewChange(new(view), certificate, [], [], new(0))
        );
    }

    /// <summary>The whole content of a record, as text.</summary>
    public static string Describe(in JournalRecord record)
    {
        var subject = record.Subject switch
        {
            PrePrepare p =>
                $"{p.Sender} {Convert.ToHexString(p.Batch.Encoding.Span)} {Convert.ToHexString(p.Envelope.Span)} {string.Join(',', p.Batch.Requests)}",
            ViewChange v => $"{v} {v.Sender} {Convert.ToHexString(v.Envelope.Span)} {Body(v)}",
            NewView v =>
                $"{v} {Convert.ToHexString(v.Envelope.Span)} {string.Join(';', v.ViewChanges.Select(viewChange => Convert.ToHexString(viewChange.Envelope.Span) + Body(viewChange)))}",
            StableCheckpoint c => $"{c.Sender} {Describe(c.Certificate)}",
            StateSnapshot s => $"{s.Sequence} {s.Digest}",
            _ => "",
        };
        return $"{record.Kind} {record.View} {record.Sequence} {record.Digest.ToHex()} {subject}";
    }

    private static string Body(ViewChange message) =>
        $"{Describe(message.Certificate)} {string.Join(',', message.Prepared)} {string.Join(',', message.PrePrepared)}";

    private static string Describe(CheckpointCertificate certificate) =>
        $"{certificate} {string.Join(',', certificate.Checkpoints.Select(static checkpoint => Convert.ToHexString(checkpoint.Envelope.Span)))}";

    private static byte[] Envelope(IPeerMessage message)
    {
        message = message.SignNested(Envelope);
        var hasPayload = EnvelopeFrame.HasPayload(message.Kind);
        var envelope = new byte[
            EnvelopeEncoding.SignedBytes(message.Kind)
                + message.BodyBytes
                + (hasPayload ? sizeof(uint) + message.Payload.Length : 0)
        ];
        var writer = new WireWriter(envelope);
        EnvelopeEncoding.WriteHeader(ref writer, message.Kind, Cluster, message.Sender, message.BodyBytes);
        message.WriteBody(ref writer);
        writer.WriteByte((byte)TagType.Signature);
        writer.WriteBytes(new byte[EnvelopeEncoding.SignatureBytes]);
        if (!hasPayload)
            return envelope;
        writer.WriteLength(message.Payload.Length);
        writer.WriteBytes(message.Payload.Span);
        return envelope;
    }
}
