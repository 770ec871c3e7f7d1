using OrleansPbft.Simulator.Storage;

namespace OrleansPbft.Storage.Tests;

/// <summary>A full disk silences a replica until there is room again. A failed flush silences it for good.</summary>
public sealed class SpaceTests
{
    [Fact]
    public void A_flush_reports_a_full_disk_and_succeeds_once_there_is_room()
    {
        var storage = new SimulatedStorage { MaxBytes = (2 * (8 << 10)) + 10 };
        var journal = Disk.Open(storage, Disk.Options(snapshotLogBytes: long.MaxValue)).Journal;
        var saved = 0;
        var full = Assert.Throws<JournalOutOfSpaceException>(() =>
        {
            for (; saved < 1000; saved++)
                journal.Save(Make.Prepared(saved));
        });

        Assert.InRange(saved, 40, 200);
        Assert.Contains("sends nothing until space is available", full.Message, StringComparison.OrdinalIgnoreCase);
        Assert.Equal(JournalState.OutOfSpace, journal.State);
        journal.Append(Make.Prepared(saved + 1)); // records that the leader appends meanwhile wait too
        Assert.Throws<JournalOutOfSpaceException>(journal.Flush);
        // No incomplete file remains.
        Assert.DoesNotContain(storage.List(), static name => name.EndsWith(".new", StringComparison.Ordinal));
        var copy = storage.Copy();
        copy.MaxBytes = long.MaxValue;
        Assert.Equal(saved, Disk.Open(copy).Records.Count());

        storage.MaxBytes = long.MaxValue;
        journal.Flush();

        Assert.Equal(JournalState.Healthy, journal.State);
        journal.Save(Make.Prepared(saved + 2));
        Assert.Equal(
            Enumerable.Range(0, saved + 3).Select(static n => Make.Describe(Make.Prepared(n))),
            Disk.Reread(ref storage).Described()
        );
    }

    [Fact]
    public void The_size_of_a_journal_does_not_depend_on_how_often_it_is_opened()
    {
        var storage = new SimulatedStorage { MaxBytes = (2 * (8 << 10)) + 10 }; // one segment, and its copy
        for (var start = 1; start <= 200; start++)
        {
            var journal = Disk.Open(storage).Journal;
            if (start % 10 == 0)
                journal.Save(Make.Prepared(start));
            if (start % 2 == 0)
                journal.Dispose();
            storage = storage.AfterKill();
        }

        Assert.Equal(20, Disk.Open(storage).Records.Count());
        Assert.Equal(["0000000001.segment", "owner"], storage.List());
    }

    [Fact]
    public void A_failed_flush_of_the_next_segment_fails_the_journal()
    {
        var storage = new SimulatedStorage
        {
            FailsFlushOf = static name => name.StartsWith("spare", StringComparison.Ordinal),
        };
        using var journal = Disk.Open(storage, Disk.Options() with { Inline = false }).Journal;

        Assert.Throws<JournalFailedException>(() =>
        {
            for (var n = 1; n < 1000; n++)
            {
                journal.Append(Make.Prepared(n));
                journal.Flush();
            }
        });
    }

    /// <summary>
    /// The disk may be full at any byte. All confirmed records are there, and when there is room again, all appended
    /// records are.
    /// </summary>
    [Fact]
    public void A_disk_that_fills_up_at_any_byte_loses_no_record()
    {
        var cluster = new JournalingCluster(replicas: 1).Start();
        cluster.Submit(Make.Ping());
        for (var i = 1; i <= 20; i++)
            cluster.Submit(Make.Put(i, $"key {i % 6}", valueBytes: i * 97 % 900));
        var refused = 0;
        for (var bytes = 9_000L; bytes < 60_000; bytes += 777)
        {
            var storage = new SimulatedStorage { MaxBytes = bytes };
            var journal = Disk.Open(storage).Journal;
            foreach (var record in cluster.Records[0])
            {
                journal.AppendWithState(record);
                try
                {
                    journal.Flush();
                }
                catch (JournalOutOfSpaceException)
                {
                    refused++;
                    storage.MaxBytes += 5_000;
                }
            }

            storage.MaxBytes = long.MaxValue;
            journal.Flush();
            var opened = Disk.Open(storage.AfterKill());
            var actual = TestMember.From(0, cluster.Options, opened.Records, opened.State);
            Assert.Equal(
                TestMember.From(0, cluster.Options, cluster.Records[0]).Replica.Snapshot(),
                actual.Replica.Snapshot()
            );
        }

        Assert.True(refused > 50, $"{refused}");
    }

    [Fact]
    public void Opening_a_journal_on_a_full_disk_reports_that_it_is_full()
    {
        var storage = new SimulatedStorage { MaxBytes = 5_000 };

        Assert.Throws<JournalOutOfSpaceException>(() => Disk.Open(storage));

        storage.MaxBytes = long.MaxValue;
        Disk.Open(storage.AfterKill()).Journal.Save(Make.Prepared(1));
    }

    /// <summary>
    /// The operating system drops data that it could not write, and reports success for the second flush. So the
    /// journal never tries again.
    /// </summary>
    [Fact]
    public void After_a_failed_flush_nothing_is_ever_confirmed_again()
    {
        var storage = new SimulatedStorage();
        var journal = Disk.Open(storage).Journal;
        journal.Save(Make.Prepared(1));
        storage.FailsFlushOf = static name => name.Length > 0;
        journal.Append(Make.Prepared(2));

        Assert.Throws<JournalFailedException>(journal.Flush);
        storage.FailsFlushOf = static _ => false;

        var flushes = storage.Flushed.Count;
        Assert.Throws<JournalFailedException>(journal.Flush);
        Assert.Contains(
            "stopped voting",
            Assert.Throws<JournalFailedException>(() => journal.Append(Make.Prepared(3))).Message,
            StringComparison.Ordinal
        );
        Assert.Equal((JournalState.Failed, flushes), (journal.State, storage.Flushed.Count));
        Assert.Single(Disk.Open(storage.AfterCrash(new(1))).Records);
    }

    /// <summary>
    /// Data that a failed flush lost can still be read after a restart, and Linux reports success for the next flush.
    /// The new process relies on this data.
    /// </summary>
    [Fact]
    public void Records_read_after_a_failed_flush_and_a_restart_survive_a_power_failure()
    {
        var storage = new SimulatedStorage();
        var journal = Disk.Open(storage).Journal;
        journal.Save(Make.Prepared(1));
        storage.FailsFlushOf = static name => name.Length > 0;
        journal.Append(Make.Prepared(2));
        Assert.Throws<JournalFailedException>(journal.Flush);

        storage = storage.AfterKill();
        var again = Disk.Open(storage);
        Assert.Equal(2, again.Records.Count());
        again.Journal.Save(Make.Prepared(3));

        Assert.Equal(3, Disk.Open(storage.AfterCrash(new(1), CrashOutcome.Lost)).Records.Count());
    }

    /// <summary>A crash leaves a large unfinished file that fills the disk.</summary>
    [Fact]
    public void A_start_on_a_full_disk_frees_the_room_of_files_left_by_a_crash()
    {
        var storage = new SimulatedStorage();
        Disk.Open(storage).Journal.Save(Make.Prepared(1));
        using (var unfinished = storage.Create("0000000002.segment.new"))
            unfinished.Write(0, new byte[1 << 20]);
        storage = storage.AfterKill();
        storage.MaxBytes = storage.BytesUsed;

        Assert.Single(Disk.Open(storage).Records);
    }

    /// <summary>
    /// A journal prepares its next segment in "spare.new", on its own thread. If an older file with that name were
    /// deleted later, the new one would be lost.
    /// </summary>
    [Fact]
    public void Files_left_unfinished_by_a_crash_are_deleted_before_a_segment_begins()
    {
        var storage = new SimulatedStorage();
        storage.Create("spare.new").Dispose();
        var segments = new List<int>();
        storage.FailsDeleteOf = _ =>
        {
            segments.Add(storage.List().Count(static name => name.EndsWith(".segment", StringComparison.Ordinal)));
            return false;
        };

        Disk.Open(storage);

        Assert.Equal([0], segments);
    }

    /// <summary>
    /// The next segment is prepared while the current one is in use. If it does not fit, it must free its room for
    /// others.
    /// </summary>
    [Fact]
    public void A_prepared_segment_that_does_not_fit_frees_its_room()
    {
        var storage = new SimulatedStorage { MaxBytes = (2 * (8 << 10)) - 100 };
        var journal = Disk.Open(storage, Disk.Options(snapshotLogBytes: long.MaxValue) with { Inline = false }).Journal;
        for (var n = 0; n < 100; n++)
            journal.Append(Make.Prepared(n)); // more than fit

        Assert.Throws<JournalOutOfSpaceException>(journal.Flush);

        Assert.DoesNotContain(storage.List(), static name => name.EndsWith(".new", StringComparison.Ordinal));
        storage.MaxBytes = long.MaxValue;
        journal.Dispose();
    }

    /// <summary>
    /// A large batch gets its own segment. If that also created another spare, two threads would fill one file, and the
    /// slower one could zero records.
    /// </summary>
    [Fact]
    public void A_large_record_does_not_use_the_prepared_segment()
    {
        var storage = new GatedStorage();
        var journal = Disk.Open(storage, Disk.Options(snapshotLogBytes: long.MaxValue) with { Inline = false }).Journal;

        journal.Append(Make.PrePrepared(Make.PrePrepare(1, Make.Put(1, "key", valueBytes: 9_000))));
        journal.Flush();
        journal.Dispose();

        Assert.Equal(0, storage.Written);
    }

    /// <summary>Old files that cannot be deleted only take room. The votes are still durable.</summary>
    [Fact]
    public void Old_files_that_cannot_be_deleted_do_not_stop_voting()
    {
        var cluster = new JournalingCluster(replicas: 1).Start();
        cluster.Submit(Make.Ping());
        for (var i = 1; i <= 60; i++)
            cluster.Submit(Make.Put(i, $"key {i % 6}", valueBytes: 300));
        var storage = new SimulatedStorage { FailsDeleteOf = static _ => true };
        var journal = Disk.Open(storage).Journal;

        journal.SaveEach(cluster.Records[0].Take(150));

        Assert.True(journal.Statistics.SnapshotsWritten > 1);
        Assert.Equal(JournalState.Healthy, journal.State);
        Assert.Contains("0000000001.segment", storage.List());
        storage.FailsDeleteOf = static _ => false;
        journal.SaveEach(cluster.Records[0].Skip(150)); // the next clean-up deletes them too
        Assert.DoesNotContain("0000000001.segment", storage.List());
        Assert.Equal(60, Disk.SavedIn(storage));
    }

    /// <summary>If there is no room for a snapshot, it is tried again later. Voting continues.</summary>
    [Fact]
    public void A_snapshot_that_does_not_fit_on_the_disk_does_not_stop_voting()
    {
        var cluster = new JournalingCluster(replicas: 1).Start();
        cluster.Submit(Make.Ping());
        for (var i = 1; i <= 10; i++)
            cluster.Submit(Make.Put(i, $"key {i}"));
        var storage = new SimulatedStorage();
        var journal = Disk.Open(storage, Disk.Options(segmentBytes: 256 << 10)).Journal;
        storage.MaxBytes = storage.BytesUsed + 100;

        journal.SaveEach(cluster.Records[0]);

        Assert.Equal((JournalState.Healthy, 0), (journal.State, journal.Statistics.SnapshotsWritten));
        Assert.Equal(0, Disk.SavedIn(storage));
        storage.MaxBytes = long.MaxValue;
        for (var i = 11; i <= 20; i++)
            cluster.Submit(Make.Put(i, $"key {i}"));
        journal.SaveEach(cluster.Records[0].Where(static record => record.Sequence.Value > 11));
        for (var i = 0; i < 60; i++)
            journal.Save(Make.Prepared(21));
        Assert.True(journal.Statistics.SnapshotsWritten > 0);
    }

    /// <summary>
    /// A segment is durable before it gets its name, and the name is durable before a record is confirmed.
    /// </summary>
    [Fact]
    public void A_segment_is_flushed_before_its_rename_and_the_rename_before_any_record()
    {
        var storage = new SimulatedStorage();

        Disk.Open(storage).Journal.Save(Make.Prepared(1));

        // The record's flush is listed under the temporary name, because the file stays open across the rename.
        Assert.Equal(["0000000001.segment.new", "", "0000000001.segment.new"], storage.Flushed);
    }
}
