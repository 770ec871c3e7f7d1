namespace OrleansPbft.Storage;

/// <summary>
/// Tracks how far the journal can be replayed after its newest saved snapshot: up to the first sequence number that
/// lacks its batch or its commit.
/// </summary>
/// <remarks>
/// A state transfer skips sequence numbers, and leaves a gap in the journal. A replay would stop at the gap, so the
/// replica then needs a new snapshot at once.
/// </remarks>
internal sealed class ReplayCoverage
{
    private readonly HashSet<(long Sequence, Digest Digest)> _batches = []; // the journaled batches above the snapshot
    private readonly Dictionary<long, Digest> _committed = [];

    public long Snapshot { get; private set; }

    /// <summary>The last sequence number that can be executed again, starting from the newest snapshot.</summary>
    public long ReplayableTo { get; private set; }

    public int Remembered => _batches.Count + _committed.Count;

    /// <summary>
    /// Returns true if an appended record contains this batch. That record is kept until a snapshot covers its sequence
    /// number.
    /// </summary>
    public bool HasBatch(long sequence, in Digest digest) => _batches.Contains((sequence, digest));

    /// <summary>Notes a record that was appended.</summary>
    public void Note(JournalRecordKind kind, long sequence, in Digest digest, bool hasBatch)
    {
        if (sequence <= Snapshot || kind is not (JournalRecordKind.PrePrepared or JournalRecordKind.Committed))
            return;
        if (hasBatch)
            _batches.Add((sequence, digest));
        if (kind == JournalRecordKind.Committed && sequence > ReplayableTo)
            _committed[sequence] = digest;
        Advance();
    }

    public void OnSnapshot(long sequence)
    {
        Snapshot = sequence;
        if (sequence > ReplayableTo)
            ReplayableTo = sequence;
        Advance();
        _batches.RemoveWhere(batch => batch.Sequence <= sequence);
        foreach (var covered in _committed.Keys.Where(committed => committed <= ReplayableTo).ToList())
            _committed.Remove(covered);
    }

    private void Advance()
    {
        while (
            _committed.TryGetValue(ReplayableTo + 1, out var digest)
            && (digest == BatchEncoding.Null.Digest || HasBatch(ReplayableTo + 1, digest))
        )
        {
            ReplayableTo++;
            _committed.Remove(ReplayableTo);
        }
    }
}
