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
    /// A node appends, writes rows and flushes, while another thread saves a fetched state and flushes too. A power
    /// failure right after a confirmation loses nothing that was confirmed.
    /// </summary>
    public static string Commit()
    {
        var disk = new SimulatedStorage();
        using var directory = Acquire(disk);
        var opened = directory.Open();
        var journal = opened.Journal;
        List<(long Sequence, SimulatedStorage Disk)> confirmed = [];
        void Confirm(long sequence) => confirmed.Add((sequence, disk.CopyDurable()));
        journal.OnStateSaved = sequence => Confirm(sequence.Value);

        AppendFetched(journal);
        Save(journal, Confirm, 17);
        opened.State.Write(BatchOf(1));
        Assert(Has(opened.State.Current, 1), "A row cannot be read after it was written.");
        Save(journal, Confirm, 18, 19);
        WaitUntil(() => confirmed.Count == 4);
        journal.Dispose();

        Assert(Has(opened.State.Current, 1), "A row was lost.");
        foreach (var (sequence, crashed) in confirmed)
            Assert(Read(crashed).Contains(sequence), "{0} was confirmed, but is not durable.", sequence);
        return string.Join(' ', confirmed.Select(static record => record.Sequence));
    }

    /// <summary>
    /// The core writes rows and frees old readers, while two threads empty the queue and one flushes. Each row can always be
    /// read, and a flush makes durable what has left the queue.
    /// </summary>
    public static string Rows()
    {
        var disk = new SimulatedStorage();
        using var storage = new BufferedStateStorage(disk.CreateEngine());
        var flushed = 0L;

        Start(() =>
        {
            for (var number = 1; number <= 3; number++)
            {
                storage.Write(BatchOf(number));
                var rows = storage.Current;
                storage.Retain([rows]);
                Assert(Has(rows, number), "A row cannot be read after it was written.");
            }
        });
        Start(storage.WriteOut);
        Start(() =>
        {
            storage.WriteOut();
            flushed = storage.Released;
            storage.Flush();
            using var crashed = disk.CopyDurable().CreateEngine();
            Assert(Has(crashed.TakeSnapshot(), (int)flushed), "A flushed row is not durable.");
        });
        JoinAll();

        storage.WriteOut();
        Assert(storage.Released == 3 && Has(storage.Current, 3), "A row was lost.");
        return $"{flushed}";
    }

    /// <summary>The journal is opened again while the old instance is still in use and saving a state.</summary>
    public static string Fence() => Reopen<JournalFencedException>(static _ => { });

    /// <summary>The journal is closed while it is in use and saves a state, and then opened again.</summary>
    public static string Close() => Reopen<ObjectDisposedException>(static journal => journal.Dispose());

    private static WriteBatch BatchOf(int number) => new(StateHeader.MaxTables - 1, [new([(byte)number], number, [])]);

    private static bool Has(IRowReader rows, int upTo) =>
        Enumerable.Range(1, upTo).All(number => rows.Get(StateHeader.MaxTables - 1, [(byte)number]) is not null);

    /// <summary>
    /// Each flush of the old journal instance must succeed or be refused. The new instance must read everything that
    /// was flushed successfully.
    /// </summary>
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
        long[] read = [.. directory.Open().Records.Select(static record => record.Sequence.Value)];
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
        journal.AppendWithState(
            new(JournalRecordKind.StateFetched, default, Fetched.Sequence, Fetched.Digest, Fetched)
        );

    private static void Save(ReplicaJournal journal, Action<long> confirm, params long[] sequences)
    {
        foreach (var sequence in sequences)
        {
            journal.AppendWithState(new(JournalRecordKind.Prepared, default, new(sequence), default, null));
            journal.Flush();
            confirm(sequence);
        }
    }

    private static long[] Read(SimulatedStorage disk)
    {
        using var rows = new BufferedStateStorage(disk.CreateEngine());
        JournalRecord[] records = [.. JournalDirectory.ReadOnly(disk, new(rows))!.Value.Records];
        (records.FirstOrDefault().Subject as StateSnapshot)?.Verify();
        return [.. records.Select(static record => record.Sequence.Value)];
    }

    private static StateTable OneEntry()
    {
        var table = new StateTable();
        table.Set("key"u8.ToArray(), "value"u8.ToArray());
        return table;
    }
}
