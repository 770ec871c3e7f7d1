using OrleansPbft.Core;

namespace OrleansPbft.Storage.Tests;

/// <summary>One flush serves all records before it. Those that arrive meanwhile wait for the next flush.</summary>
public sealed class GroupCommitTests
{
    // One large segment, so that no new segment is created while a test counts flushes.
    private static readonly JournalOptions Threaded = Disk.Options(
        segmentBytes: 256 << 10,
        snapshotLogBytes: long.MaxValue
    ) with
    {
        Inline = false,
    };

    [Fact]
    public void An_invariant_that_is_violated_in_a_flush_fails_the_journal()
    {
        using var journal = Disk.Open(new GatedStorage(), Threaded).Journal;

        // This state was never saved.
        journal.AppendReference(new(new(4), default));

        var failure = Assert.Throws<JournalFailedException>(journal.Flush);

        Assert.Contains("Invariant violated: a Snapshot record follows", failure.Message, StringComparison.Ordinal);
        Assert.Equal(JournalState.Failed, journal.State);
    }

    [Fact]
    public async Task One_flush_serves_all_records_that_were_appended_before_it_began()
    {
        var storage = new GatedStorage();
        var journal = Disk.Open(storage, Threaded).Journal;
        journal.Append(Make.Prepared(1));
        storage.Close();
        var first = Flush(journal);
        await storage.Begun();

        for (var n = 2; n <= 20; n++)
            journal.Append(Make.Prepared(n)); // does not wait for the disk
        var later = Flush(journal);

        // Nothing is confirmed before it is durable.
        Assert.False(first.IsCompleted || later.IsCompleted);
        storage.AllowOne();
        await first;
        await storage.Begun();
        Assert.False(later.IsCompleted);
        storage.AllowOne();
        await later;

        Assert.Equal((20, 2), (journal.Statistics.RecordsAppended, journal.Statistics.Flushes));
        storage.Open();
        journal.Dispose();
        Assert.Equal(20, Disk.Open(storage.Storage.AfterKill()).Records.Count());
    }

    [Fact]
    public async Task A_caller_without_new_records_waits_only_for_the_current_flush()
    {
        var storage = new GatedStorage();
        var journal = Disk.Open(storage, Threaded).Journal;
        journal.Flush(); // there is nothing to flush
        journal.Append(Make.Prepared(1));
        storage.Close();
        var first = Flush(journal);
        await storage.Begun();

        var second = Flush(journal);
        storage.AllowOne();
        await Task.WhenAll(first, second);

        Assert.Equal(1, journal.Statistics.Flushes);
        storage.Open();
        journal.Dispose();
    }

    /// <summary>
    /// A flush is in progress when the journal is opened again. It ends first, and the records that it confirmed are
    /// read.
    /// </summary>
    [Fact]
    public async Task Opening_a_journal_again_waits_for_the_current_flush()
    {
        var storage = new GatedStorage();
        using var directory = JournalDirectory.Acquire(storage, Make.Cluster, new(0), Threaded);
        var journal = directory.Open().Journal;
        journal.Append(Make.Prepared(1));
        storage.Close();
        var flush = Flush(journal);
        await storage.Begun();
        journal.Append(Make.Prepared(2));
        var late = Flush(journal);

        var opening = Task.Run(directory.Open, TestContext.Current.CancellationToken);
        storage.Open();
        var recovered = await opening;

        await flush;
        var read = recovered.Records.Select(static record => record.Sequence.Value).ToArray();
        var refusal = await Record.ExceptionAsync(() => late);
        if (refusal is null)
            Assert.Equal([1, 2], read); // it was confirmed, so it is read
        else
            Assert.IsType<JournalFencedException>(refusal);
        Assert.Equal(1, read[0]);
        recovered.Journal.Dispose();
    }

    /// <summary>
    /// Two threads append and flush at the same time, as a node and the saving of a snapshot do, over many segments.
    /// Nothing is lost, and each order is kept.
    /// </summary>
    [Fact]
    public async Task Two_concurrent_writers_lose_no_record()
    {
        var storage = new GatedStorage();
        var options = Disk.Options(segmentBytes: 16 << 10, snapshotLogBytes: long.MaxValue) with { Inline = false };
        var journal = Disk.Open(storage, options).Journal;
        await Task.WhenAll(
            Task.Run(() => AppendAll(0), TestContext.Current.CancellationToken),
            Task.Run(() => AppendAll(1), TestContext.Current.CancellationToken)
        );
        journal.Dispose();

        JournalRecord[] read = [.. Disk.Open(storage.Storage.AfterKill(), options).Records];

        for (var view = 0; view < 2; view++)
        {
            Assert.Equal(
                Enumerable.Range(1, 1000).Select(static n => (long)n),
                read.Where(r => r.View.Number == view).Select(static r => r.Sequence.Value)
            );
        }

        Assert.True(journal.Statistics.Flushes < 2000);

        void AppendAll(long view)
        {
            for (var n = 1; n <= 1000; n++)
            {
                journal.Append(Make.Prepared(n, view));
                if (n % 3 == 0)
                    journal.Flush();
            }
        }
    }

    /// <summary>Snapshots are written on their own thread, in parallel with the records.</summary>
    [Fact]
    public void Snapshots_are_written_in_parallel_with_records()
    {
        var cluster = new JournalingCluster(replicas: 1).Start();
        cluster.Submit(Make.Ping());
        for (var i = 1; i <= 200; i++)
            cluster.Submit(Make.Put(i, $"key {i % 50}", valueBytes: 300));
        var storage = new GatedStorage();
        var options = Disk.Options(segmentBytes: 16 << 10) with { Inline = false };
        var journal = Disk.Open(storage, options).Journal;
        foreach (var record in cluster.Records[0])
        {
            journal.AppendWithState(record);
            journal.Flush();
        }

        journal.Dispose();

        Assert.True(journal.Statistics.SnapshotsWritten > 0);
        Assert.DoesNotContain("0000000001.segment", storage.List());
        var opened = Disk.Open(storage.Storage.AfterKill(), options);
        var actual = TestMember.From(0, cluster.Options, opened.Records, opened.State);
        Assert.Equal(
            TestMember.From(0, cluster.Options, cluster.Records[0]).Replica.Snapshot(),
            actual.Replica.Snapshot()
        );
    }

    /// <summary>Flushes on a thread of its own, which may wait for the disk.</summary>
    private static Task Flush(ReplicaJournal journal) =>
        Task.Factory.StartNew(
            journal.Flush,
            TestContext.Current.CancellationToken,
            TaskCreationOptions.LongRunning,
            TaskScheduler.Default
        );
}
