namespace OrleansPbft.Core;

/// <summary>
/// An entry of a VIEW-CHANGE: a digest that a replica prepared or pre-prepared at a sequence number, and the latest
/// view in which it did so.
/// </summary>
internal readonly record struct LogEntry(SequenceNumber Sequence, Digest Digest, View View);

/// <summary>
/// A VIEW-CHANGE message: the sender has left all views before <paramref name="View"/>, and reports its log (TOCS 2002,
/// section 4.5).
/// </summary>
/// <param name="Certificate">The proof of the sender's stable checkpoint.</param>
/// <param name="Prepared">
/// The prepared set (the paper's P): for each sequence number, in ascending order, the digest that was prepared last.
/// </param>
/// <param name="PrePrepared">
/// The pre-prepared set (the paper's Q): the accepted digests, in ascending order of sequence number and digest.
/// </param>
/// <param name="Envelope">
/// The signed bytes as received, which a NEW-VIEW includes. Empty in a message that this replica has created.
/// </param>
internal sealed record ViewChange(
    View View,
    CheckpointCertificate Certificate,
    ImmutableArray<LogEntry> Prepared,
    ImmutableArray<LogEntry> PrePrepared,
    ReplicaId Sender,
    ReadOnlyMemory<byte> Envelope = default
) : IPeerMessage
{
    /// <summary>
    /// The most digests that the pre-prepared set has for one sequence number. The digests of the latest views are
    /// kept.
    /// </summary>
    public const int MaxPrePrepared = 4;

    public SequenceNumber StableCheckpoint => Certificate.Sequence;

    public MessageKind Kind => MessageKind.ViewChange;

    public int BodyBytes => CertificateEncoding.BytesOf(this);

    public LogEntry? PreparedAt(SequenceNumber sequence)
    {
        var at = FirstAt(Prepared, sequence);
        return at < Prepared.Length && Prepared[at].Sequence == sequence ? Prepared[at] : null;
    }

    public ReadOnlySpan<LogEntry> PrePreparedAt(SequenceNumber sequence)
    {
        var from = FirstAt(PrePrepared, sequence);
        var to = from;
        while (to < PrePrepared.Length && PrePrepared[to].Sequence == sequence)
            to++;
        return PrePrepared.AsSpan(from, to - from);
    }

    /// <summary>
    /// Returns true if the sender has prepared or pre-prepared <paramref name="digest"/> at
    /// <paramref name="sequence"/>. The sender can then be asked for that batch.
    /// </summary>
    public bool Names(SequenceNumber sequence, Digest digest)
    {
        foreach (ref readonly var entry in PrePreparedAt(sequence))
        {
            if (entry.Digest == digest)
                return true;
        }

        return PreparedAt(sequence)?.Digest == digest;
    }

    public void WriteBody(ref WireWriter writer) => CertificateEncoding.Write(ref writer, this);

    public IPeerMessage SignNested(EnvelopeWriter sign) => this with { Certificate = Certificate.SignNested(sign) };

    /// <summary>Returns true if both messages have the same contents. Their signatures may differ.</summary>
    public bool HasSameContent(ViewChange other) =>
        View == other.View
        && Certificate.Id == other.Certificate.Id
        && Sender == other.Sender
        && Prepared.AsSpan().SequenceEqual(other.Prepared.AsSpan())
        && PrePrepared.AsSpan().SequenceEqual(other.PrePrepared.AsSpan());

    private static int FirstAt(ImmutableArray<LogEntry> entries, SequenceNumber sequence)
    {
        var (low, high) = (0, entries.Length);
        while (low < high)
        {
            var middle = (low + high) / 2;
            if (entries[middle].Sequence < sequence)
                low = middle + 1;
            else
                high = middle;
        }

        return low;
    }

    public override string ToString() =>
        $"VIEW-CHANGE {View} h:{StableCheckpoint} P:{Prepared.Length} Q:{PrePrepared.Length} from {Sender}";
}
