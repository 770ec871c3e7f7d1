using System.Collections;

namespace OrleansPbft.Storage;

/// <summary>
/// Enumerates the records that a replica appended before a restart, for <see cref="Replica.Recover"/>. Each enumeration
/// reads the files again.
/// </summary>
/// <remarks>
/// <para>The newest saved snapshot comes first, with its state if the database still has exactly that state. The
/// records that the snapshot does not cover follow in order.</para>
/// <para>Each segment begins with copies of some earlier records. Only the copies in the oldest segment are returned,
/// because their originals are gone. A record that refers to the batch of an earlier record is returned with that
/// batch.</para>
/// </remarks>
internal sealed class RecoveredRecords(
    IJournalStorage storage,
    JournalLayout layout,
    StateStore store,
    ClusterId cluster
) : IEnumerable<JournalRecord>
{
    private readonly RecordCodec _codec = new(cluster);
    private readonly StateSnapshot? _state = layout.Snapshot?.In(store);

    public IEnumerator<JournalRecord> GetEnumerator()
    {
        Dictionary<(SequenceNumber, Digest), Batch> batches = [];
        if (layout.Snapshot is { } snapshot)
            yield return new(JournalRecordKind.StableState, View.Initial, snapshot.Sequence, snapshot.Digest, _state);
        if (storage.List().Contains(FileNames.StatesDiffer, StringComparer.Ordinal))
            yield return new(JournalRecordKind.StatesDiffer, View.Initial, default, default, null);
        for (var i = 0; i < layout.Segments.Count; i++)
        {
            var file = SegmentFile.Read(storage, layout.Segments[i].Segment);
            foreach (var (offset, head, body) in file.Records(layout.EndOf(i)))
            {
                var kind = i == 0 ? (byte)(head.Kind & ~RecordKinds.Repeated) : head.Kind;
                // A StateFetched record is skipped too. Either the snapshot above covers the fetched state, or that
                // state was never saved. For StatesDiffer only the file of that name counts, because an operator can
                // delete a file.
                if (
                    RecordKinds.IsOfJournal(kind)
                    || kind == (byte)JournalRecordKind.StateFetched
                    || kind == (byte)JournalRecordKind.StatesDiffer
                )
                    continue;
                if (
                    !RecordKinds.IsOfReplica(kind)
                    || ReadRecord((JournalRecordKind)kind, body, batches) is not { } record
                )
                {
                    throw new JournalDamagedException(
                        JournalLayout.PathOf(storage, file.Name),
                        offset,
                        $"record {head.Number} is not a valid {RecordKinds.NameOf(kind)}"
                    );
                }

                if (record.Subject is PrePrepare proposal)
                    batches[(record.Sequence, record.Digest)] = proposal.Batch;
                if (!IsCovered(record))
                    yield return record;
            }
        }
    }

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    private JournalRecord? ReadRecord(
        JournalRecordKind kind,
        ReadOnlyMemory<byte> body,
        Dictionary<(SequenceNumber, Digest), Batch> batches
    )
    {
        if (!RecordCodec.TryReadHead(kind, body, out var record))
            return null;
        if (IsCovered(record))
            return record;
        if (RecordCodec.TryReadReference(kind, body, out record, out var proposer))
        {
            return batches.TryGetValue((record.Sequence, record.Digest), out var batch)
                ? record with
                {
                    Subject = new PrePrepare(record.View, record.Sequence, batch, proposer),
                }
                : null;
        }

        // Messages are slices of the bytes that they were read from. Without a copy, each would keep a whole segment in
        // memory.
        return _codec.TryRead(kind, body.Length > RecordCodec.HeadBytes ? body.ToArray() : body, out record)
            ? record
            : null;
    }

    private bool IsCovered(in JournalRecord record) =>
        record.Sequence <= layout.Snapshot?.Sequence && RecordKinds.IsOfSequence((byte)record.Kind);
}
