using OrleansPbft.Core;
using OrleansPbft.Tests;

namespace OrleansPbft.Races;

/// <summary>A <see cref="TableBuffer"/> between the replica's thread and a job.</summary>
internal static class TableScenarios
{
    private const byte OldValue = 1;
    private const byte NewValue = 2;

    /// <summary>
    /// A job reads a table through its lease, while the replica abandons the job and then changes the table. The job
    /// must never see the change, and must have no result if it was refused a row.
    /// </summary>
    public static string Abandon()
    {
        List<byte> seen = [];
        var service = new Reader(seen);
        var buffer = new StateBuffer(StateSnapshot.Empty(["", service.Name], new MemoryStateStorage()));
        var sandbox = new ServiceSandbox(
            new() { Cluster = new(4) },
            service,
            new(Index: 0, Count: 1, MaxCalls: 1),
            buffer.Tables[1],
            static (_, _, _) => { }
        );
        var job = new ReadJob(sandbox, [new(client: default, number: 1, [new byte[1]], envelope: default)]);
        var table = buffer.Tables[1];
        table.Apply(RowWith(OldValue));

        Start(() => job.Run(monitor: null));
        job.Abandon("The call hangs.");
        table.Apply(RowWith(NewValue));
        JoinAll();

        Assert(!seen.Contains(NewValue), "An abandoned job has read a later change.");
        Assert(
            job.Answers[0].Results is null || seen.Count == 2,
            "A job has a result, although it could not read its rows."
        );
        return $"{seen.Count} rows read";
    }

    /// <summary>
    /// A job prefetches a row of a checkpoint, while the replica changes that row, moves to the next checkpoint, and
    /// evicts the row. The old row must never come back.
    /// </summary>
    public static string Prefetch()
    {
        var buffer = new StateBuffer(StateSnapshot.Empty([""], new MemoryStateStorage()), cacheBytes: 0);
        var table = buffer.Tables[0];
        StoreAndEvict(OldValue);
        var old = buffer.Checkpoint;

        var key = "key"u8.ToArray();
        Start(() => table.Cache.LoadAll([key], old, old.Rows));
        StoreAndEvict(NewValue);
        JoinAll();

        Assert(RowWith(NewValue).IsSameAs(table.Get("key"u8)), "A prefetched row has replaced a later row.");
        return $"{table.Cache.Counts.Misses} rows read";

        void StoreAndEvict(byte value)
        {
            table.Apply(RowWith(value));
            buffer.MoveTo(buffer.TakeSnapshot(new(value), default, default, ProtocolOptions.DefaultRangeBytes));
            table.Get([value]); // the cache has room for only one row
        }
    }

    private static Row RowWith(byte value) => new("key"u8, version: 0, new[] { value });

    /// <summary>A service whose query reads the only row twice: by its key, and in a scan.</summary>
    private sealed class Reader(List<byte> seen) : FakeEndorsedService("Reader")
    {
        protected override byte[] Query(StateTable table, ReadOnlySpan<byte> operation)
        {
            seen.Add(table.Get("key"u8)!.Value.Value.Span[0]);
            foreach (var row in table.Rows)
                seen.Add(row.Value.Span[0]);
            return [];
        }
    }
}
