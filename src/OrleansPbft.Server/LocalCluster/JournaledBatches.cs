namespace OrleansPbft.Server;

/// <summary>The batches in the journals of a stopped local cluster, with which its next start will continue.</summary>
/// <remarks>
/// A batch is included even if no journal records its commit. Replies do not wait for that record, and a proposal can
/// commit after the start. One process has written all the journals, so they are trusted.
/// </remarks>
internal sealed class JournaledBatches
{
    private readonly Dictionary<Digest, Batch> _batches = new() { [BatchEncoding.Null.Digest] = BatchEncoding.Null };
    private readonly Dictionary<SequenceNumber, JournalRecord> _chosen = [];

    public SequenceNumber Highest { get; private set; }

    /// <summary>The last stable checkpoint. If a replay does not reach this checkpoint, its starting state was too old.</summary>
    public SequenceNumber Stable { get; private set; }

    /// <summary>Adds a journal. For each sequence number a commit wins, and otherwise the latest view.</summary>
    public void Add(IEnumerable<JournalRecord> records)
    {
        foreach (var record in records)
        {
            Highest = SequenceNumber.Max(Highest, record.Sequence);
            if (record.Kind == JournalRecordKind.Certificate)
                Stable = SequenceNumber.Max(Stable, record.Sequence);
            if (record.Subject is PrePrepare proposal)
                _batches.TryAdd(proposal.Digest, proposal.Batch);
            var known = _chosen.GetValueOrDefault(record.Sequence);
            var isLatest = known.Kind != JournalRecordKind.Committed && record.View >= known.View;
            if (
                record.Kind == JournalRecordKind.Committed
                || (record.Kind == JournalRecordKind.PrePrepared && isLatest)
            )
                _chosen[record.Sequence] = record with { Subject = null };
        }
    }

    /// <summary>Executes the batches that follow a state, and returns the result. Nothing is stored.</summary>
    /// <exception cref="DamagedStateException">A row of the state cannot be read.</exception>
    public StateSnapshot ApplyTo(ReplicatedState state)
    {
        while (
            _chosen.TryGetValue(state.LastExecuted.Next, out var next)
            && _batches.TryGetValue(next.Digest, out var batch)
        )
        {
            if (!state.Execute(next.Sequence, batch, View.Initial, default, new()))
                throw new DamagedStateException();
        }

        return state.TakeSnapshot();
    }
}
