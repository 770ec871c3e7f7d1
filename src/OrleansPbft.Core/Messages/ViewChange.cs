using System.Collections.Immutable;

namespace OrleansPbft.Core;

/// <summary>
/// An entry of P or Q: a digest that a replica prepared, or pre-prepared, at n, and the latest view in which it did.
/// </summary>
internal readonly record struct LogEntry(SequenceNumber Sequence, Digest Digest, View View);

/// <summary>
/// ⟨VIEW-CHANGE, v, C, P, Q, i⟩: replica i has left all views before v, and says what it knows (TOCS 2002, section
/// 4.5).
/// </summary>
/// <param name="Certificate">C: the proof of its stable checkpoint h.</param>
/// <param name="Prepared">
/// P, in ascending order of n. It names at most one digest for each n: the one that prepared last.
/// </param>
/// <param name="PrePrepared">Q, in ascending order of n and digest.</param>
/// <param name="Envelope">The signed bytes as received, which a NEW-VIEW includes. Empty in one's own message.</param>
internal sealed record ViewChange(
    View View,
    CheckpointCertificate Certificate,
    ImmutableArray<LogEntry> Prepared,
    ImmutableArray<LogEntry> PrePrepared,
    ReplicaId Sender,
    ReadOnlyMemory<byte> Envelope = default
) : IPeerMessage
{
    /// <summary>The most digests that Q names for one n. Those of the latest views stay.</summary>
    public const int MaxPrePrepared = 4;

    public SequenceNumber StableCheckpoint => Certificate.Sequence;

    public MessageKind Kind => MessageKind.ViewChange;

    public int BodyBytes => CertificateEncoding.BytesOf(this);

    /// <summary>The entry of P at <paramref name="sequence"/>, or null.</summary>
    public LogEntry? PreparedAt(SequenceNumber sequence)
    {
        var at = FirstAt(Prepared, sequence);
        return at < Prepared.Length && Prepared[at].Sequence == sequence ? Prepared[at] : null;
    }

    /// <summary>The entries of Q at <paramref name="sequence"/>.</summary>
    public ReadOnlySpan<LogEntry> PrePreparedAt(SequenceNumber sequence)
    {
        var from = FirstAt(PrePrepared, sequence);
        var to = from;
        while (to < PrePrepared.Length && PrePrepared[to].Sequence == sequence)
            to++;
        return PrePrepared.AsSpan(from, to - from);
    }

    /// <summary>
    /// Returns true when P or Q names <paramref name="digest"/> at <paramref name="sequence"/>. The sender then has
    /// that batch.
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

    public Input AsInput() => Input.Of(this);

    public void WriteBody(ref WireWriter writer) => CertificateEncoding.Write(ref writer, this);

    public IPeerMessage SignNested(EnvelopeWriter sign) => this with { Certificate = Certificate.SignNested(sign) };

    /// <summary>Returns true when both say the same. Their signatures may differ.</summary>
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
