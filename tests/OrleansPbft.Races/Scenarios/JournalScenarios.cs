using OrleansPbft.Core;
using OrleansPbft.Simulator.Storage;
using OrleansPbft.Storage;
using OrleansPbft.Tests;

namespace OrleansPbft.Races;

/// <summary><see cref="ReplicaJournal"/> between a node's thread and the task that saves snapshots.</summary>
internal static class JournalScenarios
{
    private static readonly StateSnapshot Fetched = TestMembers.StateWith("service", OneEntry(), new(16), new(1));

    /// <summary>
    /// A node appends, writes pages and flushes, while another thread saves a fetched state and flushes too. A power
    /// failure right after a confirmation loses nothing that was confirmed.
    /// </summary>
    public static string Commit()
    {
        var disk = new SimulatedStorage();
        using var directory = Acquire(disk);
        var opened = directory.Open();
        var (journal, page) = (opened.Journal, new PageId(new(17), default));
        List<(long Sequence, SimulatedStorage Disk)> confirmed = [];
        void Confirm(long sequence) => confirmed.Add((sequence, disk.CopyDurable()));
        journal.OnStateSaved = sequence => Confirm(sequence.Value);

        AppendFetched(journal);
        Save(journal, Confirm, 17);
        opened.Pages.Write(page, [1]);
        Assert(opened.Pages.Read(page) is [1], "A page cannot be read after it was written.");
        Save(journal, Confirm, 18, 19);
        WaitUntil(() => confirmed.Count == 4);
        journal.Dispose();

        Assert(opened.Pages.Read(page) is [1], "A page was lost.");
        foreach (var (sequence, crashed) in confirmed)
            Assert(Read(crashed).Contains(sequence), "{0} was confirmed, but is not durable.", sequence);
        return string.Join(' ', confirmed.Select(static one => one.Sequence));
    }

    /// <summary>
    /// The core writes pages, while a flush of the journal empties their buffer and a snapshot flushes it. Each page
    /// can always be read, and a flush makes those before it durable.
    /// </summary>
    public static string Pages()
    {
        var disk = new SimulatedStorage();
        using var pages = new BufferedPageStorage(disk.CreateEngine()) { HasWriter = true };
        List<PageId> written = [];
        var flushed = 0;

        Start(() =>
        {
            for (var sequence = 1; sequence <= 3; sequence++)
            {
                var page = new PageId(new(sequence), default);
                pages.Write(page, [1]);
                written.Add(page);
                Assert(
                    written.TrueForAll(one => pages.Read(one) is [1]),
                    "A page cannot be read after it was written."
                );
            }
        });
        Start(pages.WriteOut);
        Start(() =>
        {
            PageId[] before = [.. written];
            pages.Flush();
            using var crashed = disk.CopyDurable().CreateEngine();
            Assert(Array.TrueForAll(before, one => crashed.Read(one) is [1]), "A flushed page is not durable.");
            flushed = before.Length;
        });
        JoinAll();

        Assert(written.TrueForAll(one => pages.Read(one) is [1]), "A page was lost.");
        return $"{flushed}";
    }

    /// <summary>The journal is opened again while the old opening is in use, and saves a state.</summary>
    public static string Fence() => Reopen<JournalFencedException>(static _ => { });

    /// <summary>The journal is closed while it is in use and saves a state, and then opened again.</summary>
    public static string Close() => Reopen<ObjectDisposedException>(static journal => journal.Dispose());

    /// <summary>Each flush of the old opening is confirmed or refused. The new one reads what was confirmed.</summary>
    private static string Reopen<TRefusal>(Action<ReplicaJournal> before)
        where TRefusal : Exception
    {
        using var directory = Acquire(new());
        var old = directory.Open().Journal;
        List<long> confirmed = [];
        void SaveUntilRefused(params long[] sequences)
        {
            try
            {
                Save(old, confirmed.Add, sequences);
            }
            catch (TRefusal)
            {
                Assert(old.State != JournalState.Healthy, "A healthy journal has refused.");
            }
        }

        AppendFetched(old);
        Start(() => SaveUntilRefused(17, 18));
        before(old);
        long[] read = [.. directory.Open().Records.Select(static one => one.Sequence.Value)];
        JoinAll();

        Assert(!confirmed.Except(read).Any(), "The new opening misses a record that the old one has confirmed.");
        return string.Join(' ', confirmed);
    }

    private static JournalDirectory Acquire(SimulatedStorage disk) =>
        JournalDirectory.Acquire(
            disk,
            default,
            new(0),
            new() { SegmentBytes = JournalOptions.MinSegmentBytes, DrawNonce = static () => 1 }
        );

    private static void AppendFetched(ReplicaJournal journal) =>
        journal.Append(new(JournalRecordKind.StateFetched, default, Fetched.Sequence, Fetched.Digest, Fetched));

    private static void Save(ReplicaJournal journal, Action<long> confirm, params long[] sequences)
    {
        foreach (var sequence in sequences)
        {
            journal.Append(new(JournalRecordKind.Prepared, default, new(sequence), default, null));
            journal.Flush();
            confirm(sequence);
        }
    }

    private static long[] Read(SimulatedStorage disk)
    {
        using var pages = new BufferedPageStorage(disk.CreateEngine());
        JournalRecord[] records = [.. JournalDirectory.ReadOnly(disk, pages)!.Value.Records];
        (records.FirstOrDefault().Subject as StateSnapshot)?.Verify();
        return [.. records.Select(static one => one.Sequence.Value)];
    }

    private static StateTree OneEntry()
    {
        var tree = new StateTree();
        tree.Set("key"u8.ToArray(), "value"u8.ToArray());
        return tree;
    }
}
