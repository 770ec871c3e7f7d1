using OrleansPbft.Core;
using OrleansPbft.Node;
using OrleansPbft.Simulator.Storage;

namespace OrleansPbft.Storage.Tests;

/// <summary>Journals on simulated disks, with small segments and seeded nonces. The caller does the flushes.</summary>
internal static class Disk
{
    public static JournalOptions Options(int segmentBytes = 8 << 10, long snapshotLogBytes = 0, ulong seed = 1)
    {
        var random = new Prng(seed);
        return new()
        {
            SegmentBytes = segmentBytes,
            MinSnapshotLogBytes = snapshotLogBytes,
            Inline = true,

            DrawNonce = random.Next,
            Owner = "a test",
        };
    }

    public static RecoveredJournal Open(IJournalStorage storage, JournalOptions? options = null, int replica = 0) =>
        JournalDirectory.Acquire(storage, Make.Cluster, new(replica), options ?? Options()).Open();

    /// <summary>The records of a journal that is opened after its process was killed.</summary>
    public static List<JournalRecord> Reread(
        ref SimulatedStorage storage,
        JournalOptions? options = null,
        int replica = 0
    )
    {
        storage = storage.AfterKill();
        return [.. Open(storage, options, replica).Records];
    }

    /// <summary>
    /// Verifies all ranges of the saved state, and returns its sequence number; 0 if no state is saved.
    /// </summary>
    public static long SavedIn(IJournalStorage storage)
    {
        var report = new JournalInspector(storage).Inspect();
        Assert.True(report.Health != JournalHealth.Damaged, report.Problem);
        return report.Snapshot?.Sequence.Value ?? 0;
    }

    public static void Save(this ReplicaJournal journal, params ReadOnlySpan<JournalRecord> records)
    {
        foreach (ref readonly var record in records)
            journal.AppendWithState(record);
        journal.Flush();
    }

    /// <summary>Flushes after each record.</summary>
    public static void SaveEach(this ReplicaJournal journal, IEnumerable<JournalRecord> records)
    {
        foreach (var record in records)
            journal.Save(record);
    }

    public static IEnumerable<string> Described(this IEnumerable<JournalRecord> records) =>
        records.Select(static record => Make.Describe(record));
}
