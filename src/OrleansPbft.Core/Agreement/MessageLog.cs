namespace OrleansPbft.Core;

/// <summary>
/// A replica's log above its last stable checkpoint, with one <see cref="Slot"/> for each sequence number. The replica
/// votes on the first <c>window</c> numbers, the <em>log window</em>. For as many numbers again, the log only buffers
/// the messages of faster peers.
/// </summary>
internal sealed class MessageLog(ClusterSize cluster, int window)
{
    private readonly Slot?[] _ring = new Slot[2 * window];

    /// <summary>All slots, in no order. Unused slots are empty or null.</summary>
    public ReadOnlySpan<Slot?> AllSlots => _ring;

    /// <summary>The <em>low watermark</em>: the sequence number of the last stable checkpoint (the paper's h).</summary>
    public SequenceNumber LowWatermark { get; private set; }

    /// <summary>
    /// The last sequence number for which this replica votes. The limit bounds the size of a VIEW-CHANGE, and keeps a
    /// faulty primary from exhausting the sequence numbers.
    /// </summary>
    public SequenceNumber HighWatermark => LowWatermark.Plus(window);

    public SequenceNumber LastKept => LowWatermark.Plus(2L * window);

    /// <summary>
    /// The highest sequence number at which the primary proposed or f + 1 replicas voted, and at least
    /// <see cref="LowWatermark"/>. Faulty backups alone cannot raise it.
    /// </summary>
    public SequenceNumber HighestOpen { get; private set; }

    /// <summary>
    /// Returns <see cref="IgnoreReason.None"/> if something can be kept for <paramref name="sequence"/>, otherwise the
    /// reason why not.
    /// </summary>
    public IgnoreReason Admits(SequenceNumber sequence) =>
        sequence <= LowWatermark ? IgnoreReason.BelowWindow
        : sequence > LastKept ? IgnoreReason.AboveWindow
        : IgnoreReason.None;

    /// <summary>
    /// Returns or creates the slot of <paramref name="sequence"/>, which must be above <see cref="LowWatermark"/> and
    /// at most <see cref="LastKept"/>.
    /// </summary>
    public Slot At(SequenceNumber sequence)
    {
        Invariant.Require(Admits(sequence) == IgnoreReason.None, "the log has slots only in (h, h + 2L]");
        ref var slot = ref _ring[sequence.Value % _ring.Length];
        slot ??= new(cluster);
        if (slot.Sequence == sequence)
            return slot;
        Invariant.RequireEqual(slot.Sequence, SequenceNumber.Zero, "a slot is reused only after it was dropped");
        slot.Reset(sequence);
        return slot;
    }

    /// <summary>Raises <see cref="HighestOpen"/> to a slot that has a proposal, or votes from at least f + 1 replicas.</summary>
    public void MarkOpen(SequenceNumber sequence)
    {
        Invariant.RequireAtMost(sequence, LastKept, "only a slot of the log is open");
        HighestOpen = SequenceNumber.Max(HighestOpen, sequence);
    }

    /// <summary>The slot of <paramref name="sequence"/>, or null if nothing is known of it.</summary>
    public Slot? Find(SequenceNumber sequence)
    {
        if (Admits(sequence) != IgnoreReason.None)
            return null;
        var slot = _ring[sequence.Value % _ring.Length];
        return slot?.Sequence == sequence ? slot : null;
    }

    /// <summary>The slots in use above the low watermark and up to <paramref name="last"/>, in order.</summary>
    public IEnumerable<Slot> SlotsUpTo(SequenceNumber last)
    {
        for (var n = LowWatermark.Next; n <= last; n = n.Next)
        {
            if (Find(n) is { } slot)
                yield return slot;
        }
    }

    /// <summary>
    /// Forgets the votes and proposals of the view that ends. The next NEW-VIEW reopens the slots that it re-proposes.
    /// </summary>
    public void LeaveView()
    {
        foreach (var slot in _ring)
            slot?.LeaveView();
        HighestOpen = LowWatermark;
    }

    /// <summary>Drops everything up to <paramref name="checkpoint"/> and moves the window there.</summary>
    public void Truncate(SequenceNumber checkpoint)
    {
        Invariant.RequireAtLeast(checkpoint, LowWatermark, "the low watermark never goes back");

        // Clear dropped slots at once, not when they are reused: a batch keeps the whole buffer alive in which it was
        // received.
        for (var n = LowWatermark.Next; n <= checkpoint; n = n.Next)
        {
            var slot = _ring[n.Value % _ring.Length];
            if (slot?.Sequence == n)
                slot.Reset(SequenceNumber.Zero);
            if (n.Value - LowWatermark.Value >= _ring.Length)
                break;
        }

        LowWatermark = checkpoint;
        HighestOpen = SequenceNumber.Max(HighestOpen, checkpoint);
    }
}
