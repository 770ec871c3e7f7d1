using OrleansPbft.Core;

namespace OrleansPbft.Storage;

/// <summary>Lets a test give a journal the records of a replica that has run without it.</summary>
internal static class JournalExtensions
{
    /// <summary>Appends a record. If it has a state, that goes into the journal's storage with one write.</summary>
    public static void AppendWithState(this ReplicaJournal journal, JournalRecord record)
    {
        if (record.Subject is StateSnapshot state && state.Storage != journal.Rows)
        {
            var copy = state.CopyTo(new MemoryStateStorage()).Rows;
            byte[] spaces =
            [
                .. state.Header.Tables.Select(static (_, i) => (byte)i),
                StateStore.IndexSpace,
                StateStore.MarkSpace,
            ];
            journal.Rows.Write([
                .. spaces.Select(space => new WriteBatch(space, [.. copy.Scan(space, KeyRange.All)], KeyRange.All)),
            ]);
            record = record with { Subject = new StateStore(journal.Rows).State };
        }

        journal.Append(record);
    }
}
