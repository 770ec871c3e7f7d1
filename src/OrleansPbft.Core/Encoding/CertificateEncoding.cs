namespace OrleansPbft.Core;

/// <summary>Verifies an envelope that is nested in another message. Returns true if the envelope is authentic.</summary>
internal delegate bool FrameVerifier(in EnvelopeFrame frame);

/// <summary>
/// Encodes the messages that contain signed messages of other replicas: STABLE-CHECKPOINT, VIEW-CHANGE and NEW-VIEW
/// (docs/reference/wire-format.md). Decoding performs every validity check that does not need the replica's state.
/// </summary>
internal static class CertificateEncoding
{
    private const int CheckpointBytes = sizeof(long) + Digest.Bytes;
    private const int EntryBytes = sizeof(long) + Digest.Bytes + sizeof(long);
    private const int ViewChangeFixedBytes = sizeof(long) + (2 * sizeof(uint));
    private const int NewViewFixedBytes = sizeof(long) + CheckpointBytes + (2 * sizeof(uint));

    // Written in place of the number of signers for the first checkpoint of an epoch. All replicas start from that
    // checkpoint, so it has no signatures. The checkpoint's sequence number and digest follow.
    private const uint StartMarker = int.MaxValue;

    public static int BytesOf(CheckpointCertificate certificate) =>
        sizeof(uint) + (IsNamedStart(certificate) ? CheckpointBytes : NestedBytes(certificate.Checkpoints));

    public static int BytesOf(ViewChange viewChange) =>
        ViewChangeFixedBytes
        + BytesOf(viewChange.Certificate)
        + ((viewChange.Prepared.Length + viewChange.PrePrepared.Length) * EntryBytes);

    public static int BytesOf(NewView newView) =>
        NewViewFixedBytes + (newView.Decision.Reproposals.Length * Digest.Bytes) + NestedBytes(newView.ViewChanges);

    public static int MaxCertificateBytes(ClusterSize cluster) =>
        sizeof(uint)
        + (cluster.Quorum * (sizeof(uint) + EnvelopeEncoding.SignedBytes(MessageKind.Checkpoint) + CheckpointBytes));

    /// <summary>The largest VIEW-CHANGE body: a certificate, and prepared and pre-prepared entries for a whole log window.</summary>
    public static int MaxViewChangeBytes(ClusterSize cluster, int logWindow) =>
        ViewChangeFixedBytes
        + MaxCertificateBytes(cluster)
        + ((1 + ViewChange.MaxPrePrepared) * logWindow * EntryBytes);

    /// <summary>The largest NEW-VIEW body: a VIEW-CHANGE of each replica, and the re-proposals of a whole log window.</summary>
    public static int MaxNewViewBytes(ClusterSize cluster, int logWindow) =>
        NewViewFixedBytes
        + (logWindow * Digest.Bytes)
        + (
            cluster.Replicas
            * (
                sizeof(uint)
                + EnvelopeEncoding.SignedBytes(MessageKind.ViewChange)
                + MaxViewChangeBytes(cluster, logWindow)
            )
        );

    public static void Write(ref WireWriter writer, CheckpointCertificate certificate)
    {
        if (!IsNamedStart(certificate))
        {
            WriteNested(ref writer, certificate.Checkpoints);
            return;
        }

        writer.WriteLength((int)StartMarker);
        writer.WriteInt64(certificate.Sequence.Value);
        writer.WriteDigest(certificate.Digest);
    }

    public static void Write(ref WireWriter writer, ViewChange viewChange)
    {
        writer.WriteInt64(viewChange.View.Number);
        Write(ref writer, viewChange.Certificate);
        Write(ref writer, viewChange.Prepared);
        Write(ref writer, viewChange.PrePrepared);
    }

    public static void Write(ref WireWriter writer, NewView newView)
    {
        writer.WriteInt64(newView.View.Number);
        writer.WriteInt64(newView.Decision.Start.Sequence.Value);
        writer.WriteDigest(newView.Decision.Start.Digest);
        writer.WriteLength(newView.Decision.Reproposals.Length);
        foreach (var digest in newView.Decision.Reproposals)
            writer.WriteDigest(digest);
        WriteNested(ref writer, newView.ViewChanges);
    }

    /// <summary>Returns true for the kinds that <see cref="TryRead"/> reads.</summary>
    public static bool Handles(MessageKind kind) =>
        kind is MessageKind.StableCheckpoint or MessageKind.ViewChange or MessageKind.NewView;

    /// <summary>
    /// Reads a message whose own envelope the caller has verified. <paramref name="verify"/> checks the nested ones.
    /// </summary>
    public static RejectReason TryRead(in EnvelopeFrame frame, WireLimits limits, FrameVerifier verify, out Input input)
    {
        input = default;
        var reader = new WireReader(frame.Body);
        IPeerMessage? message = null;
        var reason = RejectReason.None;
        if (frame.Kind == MessageKind.ViewChange)
            reason = TryReadViewChange(ref reader, frame, limits, verify, out message);
        else if (frame.Kind == MessageKind.NewView)
            reason = TryReadNewView(ref reader, frame, limits, verify, out message);
        else if (ReadCertificate(ref reader, limits, verify) is { } certificate)
            message = new StableCheckpoint(certificate, frame.Replica);
        else
            reason = RejectReason.BadCertificate;
        if (reason != RejectReason.None)
            return reason;
        if (reader.Remaining > 0)
            return RejectReason.Malformed;
        input = Input.Of(message!);
        return RejectReason.None;
    }

    private static bool IsNamedStart(CheckpointCertificate certificate) =>
        certificate is { Checkpoints.IsEmpty: true, Sequence.Value: > 0 };

    private static RejectReason TryReadViewChange(
        ref WireReader reader,
        in EnvelopeFrame frame,
        WireLimits limits,
        FrameVerifier verify,
        out IPeerMessage? message
    )
    {
        message = null;
        if (!reader.TryReadNumber(min: 1, out var view))
            return RejectReason.Malformed;
        if (ReadCertificate(ref reader, limits, verify) is not { Sequence.Value: var stable } certificate)
            return RejectReason.BadCertificate;
        var window = limits.LogWindow;
        if (
            !TryReadEntries(ref reader, stable, view, window, perSequence: 1, out var prepared)
            || !TryReadEntries(ref reader, stable, view, window, ViewChange.MaxPrePrepared, out var prePrepared)
        )
            return RejectReason.Malformed;
        message = new ViewChange(new(view), certificate, prepared, prePrepared, frame.Replica, frame.Envelope);
        return RejectReason.None;
    }

    private static RejectReason TryReadNewView(
        ref WireReader reader,
        in EnvelopeFrame frame,
        WireLimits limits,
        FrameVerifier verify,
        out IPeerMessage? message
    )
    {
        message = null;
        if (
            !reader.TryReadNumber(min: 1, out var view)
            || !reader.TryReadNumber(min: 0, out var start)
            || !reader.TryReadDigest(out var digest)
            || start % limits.CheckpointInterval != 0
            || (start == 0 && digest != Digest.Zero)
            || !reader.TryReadLength(out var count)
        )
            return RejectReason.Malformed;
        if (count > (uint)limits.LogWindow)
            return RejectReason.TooLarge;
        var reproposals = ImmutableArray.CreateBuilder<Digest>();
        while (reproposals.Count < count)
        {
            if (!reader.TryReadDigest(out var reproposal))
                return RejectReason.Malformed;
            reproposals.Add(reproposal);
        }

        if (!reader.TryReadLength(out count))
            return RejectReason.Malformed;
        if (count > (uint)limits.Replicas)
            return RejectReason.TooLarge;
        var set = ImmutableArray.CreateBuilder<ViewChange>();
        while (set.Count < count)
        {
            if (
                !TryReadNested(ref reader, MessageKind.ViewChange, set.LastOrDefault(), limits, verify, out var nested)
                || TryRead(nested, limits, verify, out var decoded) != RejectReason.None
                || decoded.ViewChange.View.Number != view
            )
                return RejectReason.BadViewChangeInNewView;
            set.Add(decoded.ViewChange with { Envelope = nested.SignedEnvelope });
        }

        message = new NewView(
            new(view),
            set.DrainToImmutable(),
            new(new(new(start), digest), reproposals.DrainToImmutable()),
            frame.Replica,
            frame.Envelope
        );
        return RejectReason.None;
    }

    /// <summary>
    /// Reads a quorum of CHECKPOINTs for one state, or the unsigned checkpoint at which the epoch starts. Returns null
    /// for anything else.
    /// </summary>
    private static CheckpointCertificate? ReadCertificate(
        ref WireReader reader,
        WireLimits limits,
        FrameVerifier verify
    )
    {
        if (!reader.TryReadLength(out var count))
            return null;
        if (count is 0 or StartMarker)
        {
            var (sequence, digest) = (0L, Digest.Zero);
            if (
                count == StartMarker
                && !(reader.TryReadNumber(min: 1, out sequence) && reader.TryReadDigest(out digest))
            )
                return null;
            var start = new CheckpointId(new(sequence), digest);
            // Only the epoch's known start needs no signatures. Any other unsigned checkpoint would let one faulty
            // replica make a new view skip committed batches.
            return start == (limits.Start ?? start) ? CheckpointCertificate.OfStart(start) : null;
        }

        if (count < limits.MinCertificateSigners || count > limits.Quorum)
            return null;
        var all = ImmutableArray.CreateBuilder<Checkpoint>((int)count);
        while (all.Count < count)
        {
            if (
                !TryReadNested(ref reader, MessageKind.Checkpoint, all.LastOrDefault(), limits, verify, out var nested)
                || MessageEncoding.TryRead(nested, limits, out var decoded) != RejectReason.None
            )
                return null;
            all.Add(decoded.Checkpoint with { Envelope = nested.SignedEnvelope });
        }

        var id = new CheckpointId(all[0].Sequence, all[0].Digest);
        var isValid =
            id.Sequence.Value % limits.CheckpointInterval == 0
            && all.All(checkpoint => new CheckpointId(checkpoint.Sequence, checkpoint.Digest) == id);
        return isValid ? new(id, all.MoveToImmutable()) : null;
    }

    /// <summary>
    /// Reads and verifies a nested envelope, as strictly as if it had come alone. The senders must be in strictly
    /// ascending order, so that no replica counts twice towards a quorum.
    /// </summary>
    private static bool TryReadNested(
        ref WireReader reader,
        MessageKind kind,
        IPeerMessage? previous,
        WireLimits limits,
        FrameVerifier verify,
        out EnvelopeFrame nested
    )
    {
        nested = default;
        return reader.TryReadLength(out var length)
            && reader.TryReadBytes(length, out var envelope)
            && EnvelopeFrame.TryRead(envelope, limits, out nested) == RejectReason.None
            && nested.Kind == kind
            && !(previous?.Sender.Index >= nested.Replica.Index)
            && verify(nested);
    }

    /// <summary>
    /// Reads the prepared or the pre-prepared set of a VIEW-CHANGE. The entries must lie in the log window above
    /// <paramref name="stable"/>, come from views before <paramref name="view"/>, and be strictly ascending. One
    /// sequence number may have at most <paramref name="perSequence"/> digests.
    /// </summary>
    private static bool TryReadEntries(
        ref WireReader reader,
        long stable,
        long view,
        int window,
        int perSequence,
        out ImmutableArray<LogEntry> entries
    )
    {
        entries = [];
        if (!reader.TryReadLength(out var count) || count > (uint)(reader.Remaining / EntryBytes))
            return false;
        var read = ImmutableArray.CreateBuilder<LogEntry>((int)count);
        var here = 0;
        for (var i = 0; i < count; i++)
        {
            if (
                !reader.TryReadNumber(min: 1, out var sequence)
                || !reader.TryReadDigest(out var digest)
                || !reader.TryReadNumber(min: 0, out var prepared)
            )
                return false;
            if (sequence <= stable || sequence - stable > window || prepared >= view)
                return false;
            if (read is [.., var last] && last.Sequence.Value >= sequence)
            {
                if (last.Sequence.Value > sequence || last.Digest.CompareTo(digest) >= 0 || ++here > perSequence)
                    return false;
            }
            else
            {
                here = 1;
            }

            read.Add(new(new(sequence), digest, new(prepared)));
        }

        entries = read.MoveToImmutable();
        return true;
    }

    private static int NestedBytes(IEnumerable<IPeerMessage> messages) =>
        messages.Sum(static message => sizeof(uint) + message.Envelope.Length);

    private static void WriteNested(ref WireWriter writer, IReadOnlyList<IPeerMessage> messages)
    {
        writer.WriteLength(messages.Count);
        foreach (var message in messages)
        {
            writer.WriteLength(message.Envelope.Length);
            writer.WriteBytes(message.Envelope.Span);
        }
    }

    private static void Write(ref WireWriter writer, ImmutableArray<LogEntry> entries)
    {
        writer.WriteLength(entries.Length);
        foreach (var entry in entries)
        {
            writer.WriteInt64(entry.Sequence.Value);
            writer.WriteDigest(entry.Digest);
            writer.WriteInt64(entry.View.Number);
        }
    }
}
