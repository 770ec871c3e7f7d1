namespace OrleansPbft.Core;

/// <summary>
/// Writes and reads the canonical bodies of all messages (docs/reference/wire-format.md). Reading trusts nothing and
/// copies nothing.
/// </summary>
/// <remarks>
/// The envelope's header names the sender, and its tag proves that name. A body never repeats the sender, so it cannot
/// claim a different identity.
/// </remarks>
internal static class MessageEncoding
{
    /// <summary>Bytes of the body of a PRE-PREPARE, PREPARE or COMMIT: view ‖ sequence ‖ digest.</summary>
    public const int ProposalBodyBytes = sizeof(long) + sizeof(long) + Digest.Bytes;

    /// <summary>Bytes of a CHECKPOINT body: sequence ‖ digest.</summary>
    public const int CheckpointBodyBytes = sizeof(long) + Digest.Bytes;

    /// <summary>
    /// Bytes of a STATUS body: view ‖ <see cref="Status.ViewsGivenUp"/> ‖ whether the view is active ‖ stable
    /// checkpoint ‖ last executed sequence number ‖ <see cref="Status.HighestOpen"/>.
    /// </summary>
    public const int StatusBodyBytes = (5 * sizeof(long)) + sizeof(byte);

    /// <summary>
    /// Bytes of a HEALTH body: view ‖ last executed ‖ time ‖ heard peers ‖ condition ‖ stalled ‖ flush time ‖
    /// peers with clocks ahead.
    /// </summary>
    public const int HealthBodyBytes = (6 * sizeof(long)) + (2 * sizeof(byte));

    /// <summary>Bytes of a SUSPECT body: view ‖ time ‖ final.</summary>
    public const int SuspectBodyBytes = (2 * sizeof(long)) + sizeof(byte);

    /// <summary>Bytes of the body of a FETCH-BATCH or BATCH: sequence ‖ digest.</summary>
    public const int BatchBodyBytes = sizeof(long) + Digest.Bytes;

    /// <summary>Bytes of a REPLY body without its results and the digest of its request.</summary>
    public const int MinReplyBodyBytes = (4 * sizeof(long)) + ClientId.Bytes + sizeof(byte) + sizeof(uint);

    /// <summary>Bytes of a REQUEST body without its operations.</summary>
    public const int MinRequestBodyBytes = (2 * sizeof(long)) + sizeof(uint);

    /// <summary>Bytes of a READ body without its operations.</summary>
    public const int MinReadBodyBytes = sizeof(long) + sizeof(uint);

    /// <summary>Bytes of a READ-REPLY body without its results.</summary>
    public const int MinReadReplyBodyBytes = (4 * sizeof(long)) + ClientId.Bytes + sizeof(byte) + sizeof(uint);

    /// <summary>Bytes that an operation takes in a REQUEST or READ in addition to its own.</summary>
    public const int OperationHeaderBytes = sizeof(uint);

    /// <summary>Bytes of the envelope of a REQUEST with <paramref name="operations"/> operations that have
    /// <paramref name="operationBytes"/> bytes in total.</summary>
    public static long RequestEnvelopeBytes(int operations, long operationBytes) =>
        EnvelopeEncoding.SignedBytes(MessageKind.Request)
        + MinRequestBodyBytes
        + ((long)operations * OperationHeaderBytes)
        + operationBytes;

    public static int MaxBodyBytes(MessageKind kind, WireLimits limits) =>
        kind switch
        {
            MessageKind.Request or MessageKind.Read => limits.MaxRequestBytes - EnvelopeEncoding.SignedBytes(kind),
            MessageKind.PrePrepare or MessageKind.Prepare or MessageKind.Commit or MessageKind.Draft =>
                ProposalBodyBytes,
            MessageKind.Endorsement => Endorsement.BodyBytesOf(limits.MaxDraftCalls),
            MessageKind.Outcomes or MessageKind.NullRequest => sizeof(long),
            MessageKind.Checkpoint => CheckpointBodyBytes,
            MessageKind.Reply => MinReplyBodyBytes + limits.MaxResultsBytes + Digest.Bytes,
            MessageKind.Status => StatusBodyBytes,
            MessageKind.Health => HealthBodyBytes,
            MessageKind.Position => PositionMessage.Bytes,
            MessageKind.Suspect => SuspectBodyBytes,
            MessageKind.StableCheckpoint => limits.MaxCertificateBytes,
            MessageKind.ViewChange => limits.MaxViewChangeBodyBytes,
            MessageKind.NewView => limits.MaxNewViewBodyBytes,
            MessageKind.FetchBatch or MessageKind.Batch or MessageKind.FetchOutcomes => BatchBodyBytes,
            MessageKind.FetchChunks => ChunkEncoding.FetchBytes(Core.FetchChunks.MaxIds),
            MessageKind.Chunks => ChunkEncoding.MaxChunksBytes,
            MessageKind.ReadReply => MinReadReplyBodyBytes + limits.MaxResultsBytes,
            MessageKind.SessionKey => EnvelopeEncoding.SessionKeyBodyBytes,
            MessageKind.Pack => EnvelopeEncoding.MaxPackBodyBytes,
            _ => 0,
        };

    /// <summary>Writes the body of a PRE-PREPARE, PREPARE or COMMIT.</summary>
    public static void WriteProposal(ref WireWriter writer, View view, SequenceNumber sequence, in Digest digest)
    {
        writer.WriteInt64(view.Number);
        writer.WriteInt64(sequence.Value);
        writer.WriteDigest(digest);
    }

    public static void WriteReply(ref WireWriter writer, Reply reply)
    {
        writer.WriteInt64(reply.View.Number);
        writer.WriteIdentifier(reply.Request.Client.Value);
        writer.WriteInt64(reply.Request.Session.Value);
        writer.WriteInt64(reply.Request.Number);
        writer.WriteInt64(reply.Sequence.Value);
        writer.WriteByte((byte)reply.Status);
        writer.WriteLength(reply.Results.Length);
        writer.WriteBytes(reply.Results.Span);
        if (Reply.IsExecution(reply.Status))
            writer.WriteDigest(reply.RequestDigest);
    }

    public static void WriteRequest(
        ref WireWriter writer,
        SessionId session,
        long number,
        scoped ReadOnlySpan<ReadOnlyMemory<byte>> operations
    )
    {
        writer.WriteInt64(session.Value);
        writer.WriteInt64(number);
        WriteOperations(ref writer, operations);
    }

    /// <summary>
    /// Reads the body of any message that nests no other: not of a REQUEST, READ, PRE-PREPARE or BATCH, nor of the
    /// kinds in <see cref="CertificateEncoding"/>. The caller has verified the tag.
    /// </summary>
    public static RejectReason TryRead(in EnvelopeFrame frame, WireLimits limits, out Input input)
    {
        input = default;
        switch (frame.Kind)
        {
            case MessageKind.Prepare or MessageKind.Commit:
                var reason = TryReadProposal(frame, out var view, out var sequence, out var digest);
                if (reason == RejectReason.None)
                    input = Input.Of(new Vote((VotePhase)frame.Kind, view, sequence, digest, frame.Replica));
                return reason;
            case MessageKind.Checkpoint:
                reason = TryReadBatchName(frame, out sequence, out digest);
                if (reason == RejectReason.None)
                    input = Input.Of(new Checkpoint(sequence, digest, frame.Replica) { Envelope = frame.Envelope });
                return reason;
            case MessageKind.Status:
                return AsInput(TryReadStatus(frame), out input);
            case MessageKind.Health:
                return AsInput(TryReadHealth(frame), out input);
            case MessageKind.Position:
                return AsInput(PositionMessage.TryRead(frame), out input);
            case MessageKind.Suspect:
                return AsInput(TryReadSuspect(frame), out input);
            case MessageKind.FetchBatch:
                reason = TryReadBatchName(frame, out sequence, out digest);
                if (reason == RejectReason.None)
                    input = Input.Of(new FetchBatch(sequence, digest, frame.Replica));
                return reason;
            case MessageKind.Endorsement:
                return AsInput(Endorsement.TryRead(frame), out input);
            case MessageKind.FetchOutcomes:
                reason = TryReadBatchName(frame, out sequence, out digest);
                if (reason == RejectReason.None)
                    input = Input.Of(new FetchOutcomes(sequence, digest, frame.Replica));
                return reason;
            case MessageKind.Outcomes:
                return AsInput(FetchedOutcomes.TryRead(frame, limits), out input);
            case MessageKind.NullRequest:
                return AsInput(NullRequest.TryRead(frame), out input);
            case MessageKind.FetchChunks:
                return ChunkEncoding.TryReadFetch(frame, limits, out input);
            case MessageKind.Chunks:
                return ChunkEncoding.TryReadChunks(frame, limits, out input);
            case MessageKind.Reply:
                return TryReadReply(frame, limits, out input);
            case MessageKind.ReadReply:
                return TryReadReadReply(frame, limits, out input);
            default:
                return RejectReason.UnknownKind;
        }
    }

    /// <summary>Reads the body of a PRE-PREPARE, PREPARE or COMMIT. The caller has verified the tag.</summary>
    public static RejectReason TryReadProposal(
        in EnvelopeFrame frame,
        out View view,
        out SequenceNumber sequence,
        out Digest digest
    )
    {
        var reader = new WireReader(frame.Body);
        var ok =
            reader.TryReadNumber(min: 0, out var v)
            & reader.TryReadNumber(min: 1, out var n)
            & reader.TryReadDigest(out digest);
        view = new(v);
        sequence = new(n);
        return ok && reader.Remaining == 0 ? RejectReason.None : RejectReason.Malformed;
    }

    /// <summary>Reads the body of a FETCH-BATCH, a BATCH or a CHECKPOINT. The caller has verified the tag.</summary>
    public static RejectReason TryReadBatchName(in EnvelopeFrame frame, out SequenceNumber sequence, out Digest digest)
    {
        var reader = new WireReader(frame.Body);
        var ok = reader.TryReadNumber(min: 1, out var n) & reader.TryReadDigest(out digest);
        sequence = new(n);
        return ok && reader.Remaining == 0 ? RejectReason.None : RejectReason.Malformed;
    }

    /// <summary>Reads a REQUEST. The caller has verified the tag, and computed the client's id from the key in the envelope.</summary>
    public static RejectReason TryReadRequest(
        in EnvelopeFrame frame,
        WireLimits limits,
        ClientId client,
        out Request? request,
        long keyGeneration = 0
    )
    {
        request = null;
        var reader = new WireReader(frame.Body);
        if (
            !reader.TryReadInt64(out var session)
            || session < 1
            || !reader.TryReadNumber(min: 1, out var number)
            || !reader.TryReadLength(out var count)
            || count == 0
        )
            return RejectReason.Malformed;

        var reason = TryReadOperations(ref reader, count, limits, out var operations);
        var id = new RequestId(client, new(session), number);
        if (reason == RejectReason.None)
            request = new(id, operations, frame.Envelope) { KeyGeneration = keyGeneration };
        return reason;
    }

    /// <summary>Bytes of the envelope of a READ with <paramref name="operations"/> operations that have
    /// <paramref name="operationBytes"/> bytes in total.</summary>
    public static long ReadEnvelopeBytes(int operations, long operationBytes) =>
        EnvelopeEncoding.SignedBytes(MessageKind.Read)
        + MinReadBodyBytes
        + ((long)operations * OperationHeaderBytes)
        + operationBytes;

    public static void WriteRead(
        ref WireWriter writer,
        long number,
        scoped ReadOnlySpan<ReadOnlyMemory<byte>> operations
    )
    {
        writer.WriteInt64(number);
        WriteOperations(ref writer, operations);
    }

    public static void WriteReadReply(ref WireWriter writer, ReadReply reply)
    {
        writer.WriteInt64(reply.View.Number);
        writer.WriteIdentifier(reply.Client.Value);
        writer.WriteInt64(reply.Number);
        writer.WriteInt64(reply.Executed.Value);
        writer.WriteInt64(reply.Prepared.Value);
        writer.WriteByte((byte)reply.Status);
        writer.WriteLength(reply.Results.Length);
        writer.WriteBytes(reply.Results.Span);
    }

    /// <summary>Reads a READ. The caller has verified the tag, and computed the client's id from the key in the envelope.</summary>
    public static RejectReason TryReadRead(
        in EnvelopeFrame frame,
        WireLimits limits,
        ClientId client,
        out Read? read,
        long keyGeneration = 0
    )
    {
        read = null;
        var reader = new WireReader(frame.Body);
        if (!reader.TryReadInt64(out var number) || number < 1 || !reader.TryReadLength(out var count))
            return RejectReason.Malformed;
        var reason = TryReadOperations(ref reader, count, limits, out var operations);
        if (reason == RejectReason.None)
            read = new(client, number, operations, frame.Envelope) { KeyGeneration = keyGeneration };
        return reason;
    }

    public static void WriteOperations(ref WireWriter writer, scoped ReadOnlySpan<ReadOnlyMemory<byte>> operations)
    {
        writer.WriteLength(operations.Length);
        foreach (var operation in operations)
        {
            writer.WriteLength(operation.Length);
            writer.WriteBytes(operation.Span);
        }
    }

    /// <summary>Reads <paramref name="count"/> operations, which must end where the body ends.</summary>
    private static RejectReason TryReadOperations(
        ref WireReader reader,
        uint count,
        WireLimits limits,
        out ImmutableArray<ReadOnlyMemory<byte>> operations
    )
    {
        operations = [];
        if (count > (uint)limits.MaxOperationsPerRequest)
            return RejectReason.TooLarge;
        if (!BatchEncoding.TryReadItems(ref reader, count, out var read) || reader.Remaining > 0)
            return RejectReason.Malformed;
        operations = read;
        return RejectReason.None;
    }

    private static Status? TryReadStatus(in EnvelopeFrame frame)
    {
        var reader = new WireReader(frame.Body);
        if (
            !reader.TryReadNumber(min: 0, out var view)
            || !reader.TryReadNumber(min: 0, out var givenUp)
            || givenUp > WireLimits.MaxNumber - view
            || !reader.TryReadByte(out var active)
            || active > 1
            || !reader.TryReadNumber(min: 0, out var stableCheckpoint)
            || !reader.TryReadNumber(min: 0, out var lastExecuted)
            || !reader.TryReadNumber(min: 0, out var open)
            || reader.Remaining > 0
        )
            return null;

        var status = new Status(new(view), active == 1, new(stableCheckpoint), new(lastExecuted), frame.Replica);
        return status with { ViewsGivenUp = givenUp, HighestOpen = new(open) };
    }

    private static HealthMessage? TryReadHealth(in EnvelopeFrame frame)
    {
        var reader = new WireReader(frame.Body);
        if (
            !reader.TryReadNumber(min: 0, out var view)
            || !reader.TryReadNumber(min: 0, out var lastExecuted)
            || !reader.TryReadNumber(min: 0, out var at)
            || !reader.TryReadInt64(out var hears)
            || !reader.TryReadByte(out var condition)
            || !Enum.IsDefined((ReplicaCondition)condition)
            || !reader.TryReadByte(out var stalled)
            || stalled > 1
            || !reader.TryReadNumber(min: 0, out var flush)
            || !reader.TryReadInt64(out var ahead)
            || reader.Remaining > 0
        )
            return null;
        return new(new(view), new(lastExecuted), frame.Replica)
        {
            At = new(at),
            Hears = new((ulong)hears),
            SeesAhead = new((ulong)ahead),
            Condition = (ReplicaCondition)condition,
            IsStalled = stalled == 1,
            FlushMicroseconds = flush,
        };
    }

    private static Suspect? TryReadSuspect(in EnvelopeFrame frame)
    {
        var reader = new WireReader(frame.Body);
        if (
            !reader.TryReadNumber(min: 0, out var view)
            || !reader.TryReadNumber(min: 0, out var at)
            || !reader.TryReadByte(out var final)
            || final > 1
            || reader.Remaining > 0
        )
            return null;
        return new(new(view), frame.Replica) { At = new(at), IsFinal = final == 1 };
    }

    private static RejectReason TryReadReply(in EnvelopeFrame frame, WireLimits limits, out Input input)
    {
        input = default;
        var reader = new WireReader(frame.Body);
        if (
            !reader.TryReadNumber(min: 0, out var view)
            || !reader.TryReadIdentifier(out var client)
            || !reader.TryReadInt64(out var session)
            || session < 1
            || !reader.TryReadNumber(min: 1, out var number)
            || !reader.TryReadNumber(min: 0, out var sequence)
            || !reader.TryReadByte(out var status)
            || (ReplyStatus)status is < ReplyStatus.Executed or > ReplyStatus.NotListed
            || !reader.TryReadLength(out var length)
        )
            return RejectReason.Malformed;
        if (length > (uint)limits.MaxResultsBytes)
            return RejectReason.TooLarge;
        var digest = Digest.Zero;
        if (
            !reader.TryReadBytes(length, out var results)
            || (Reply.IsExecution((ReplyStatus)status) && !reader.TryReadDigest(out digest))
            || reader.Remaining > 0
        )
            return RejectReason.Malformed;

        var request = new RequestId(new(client), new(session), number);
        input = Input.Of(
            new Reply(new(view), request, new(sequence), (ReplyStatus)status, results, frame.Replica)
            {
                RequestDigest = digest,
            }
        );
        return RejectReason.None;
    }

    private static RejectReason TryReadReadReply(in EnvelopeFrame frame, WireLimits limits, out Input input)
    {
        input = default;
        var reader = new WireReader(frame.Body);
        if (
            !reader.TryReadNumber(min: 0, out var view)
            || !reader.TryReadIdentifier(out var client)
            || !reader.TryReadInt64(out var number)
            || number < 1
            || !reader.TryReadNumber(min: 0, out var executed)
            || !reader.TryReadNumber(min: 0, out var prepared)
            || !reader.TryReadByte(out var status)
            || (ReadStatus)status is < ReadStatus.Answered or > ReadStatus.Probed
            || !reader.TryReadLength(out var length)
        )
            return RejectReason.Malformed;
        if (length > (uint)limits.MaxResultsBytes)
            return RejectReason.TooLarge;
        if (!reader.TryReadBytes(length, out var results) || reader.Remaining > 0)
            return RejectReason.Malformed;

        input = Input.Of(
            new ReadReply(
                new(view),
                new(client),
                number,
                new(executed),
                new(prepared),
                (ReadStatus)status,
                results,
                frame.Replica
            )
        );
        return RejectReason.None;
    }

    private static RejectReason AsInput(IPeerMessage? message, out Input input)
    {
        input = message?.AsInput() ?? default;
        return message is null ? RejectReason.Malformed : RejectReason.None;
    }
}
