using OrleansPbft.Core;
using OrleansPbft.Simulator.Storage;
using OrleansPbft.Tests;

namespace OrleansPbft.Storage.Tests;

/// <summary>
/// A fetched state is written, but there is no room for the record that names it. The replica waits for that record,
/// and has nothing else to flush.
/// </summary>
[Trait("Category", "Long")]
public sealed class FullDiskDuringTransferTests
{
    [Fact]
    public async Task A_fetched_state_counts_as_saved_once_there_is_room_for_its_record()
    {
        var storage = new SimulatedStorage { MaxBytes = (8 << 10) + 8000 }; // for the state, but no second segment
        var journal = Disk.Open(storage, Disk.Options(snapshotLogBytes: long.MaxValue) with { Inline = false }).Journal;
        var kept = new TaskCompletionSource<SequenceNumber>(TaskCreationOptions.RunContinuationsAsynchronously);
        journal.OnStateSaved = kept.SetResult;

        // 1. The segment has room for one more record of the replica.
        var records =
            ((8 << 10) - SegmentHead.Bytes - SegmentHead.ReservedBytes)
            / (RecordHead.FrameBytesOf(RecordCodec.HeadBytes));
        for (var n = 1; n < records; n++)
            journal.Append(Make.Prepared(n));
        journal.Flush();
        Assert.Equal(JournalState.Healthy, journal.State);

        // 2. The record that names the state would need another segment.
        journal.AppendWithState(Fetched());
        journal.Flush();
        while (journal.State == JournalState.Healthy && !kept.Task.IsCompleted)
            await Task.Delay(1, TestContext.Current.CancellationToken);
        Assert.Equal((JournalState.OutOfSpace, false), (journal.State, kept.Task.IsCompleted));
        Assert.Contains(SimulatedEngine.FileName, storage.List());

        // 3. The disk has room again. The replica has nothing to append, and waits for the report.
        storage.MaxBytes = long.MaxValue;
        Assert.Equal(new(16), await kept.Task.InTime());
        journal.Dispose();
    }

    private static JournalRecord Fetched()
    {
        var cluster = new JournalingCluster(replicas: 1).Start();
        cluster.Submit(Make.Ping());
        for (var i = 1; i < 24; i++)
            cluster.Submit(Make.Put(i, $"key {i % 6}", valueBytes: 100));
        return cluster
            .Records[0]
            .First(static record => record.Sequence.Value == 16 && record.Subject is StateSnapshot) with
        {
            Kind = JournalRecordKind.StateFetched,
        };
    }
}
