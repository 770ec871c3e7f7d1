using OrleansPbft.Core;
using OrleansPbft.Node;
using OrleansPbft.Simulator.Storage;

namespace OrleansPbft.Storage.Tests;

/// <summary>Everything that was flushed is read again, in order, and nothing else.</summary>
public sealed class ReplicaJournalTests
{
    [Fact]
    public void An_empty_directory_is_a_new_journal()
    {
        var recovered = Disk.Open(new SimulatedStorage());

        Assert.True(recovered.IsNew);
        Assert.Null(recovered.Torn);
        Assert.Empty(recovered.Records);
        Assert.Equal((1, JournalState.Healthy), (recovered.Journal.FencingToken, recovered.Journal.State));
    }

    [Fact]
    public void A_journal_in_which_the_replica_never_wrote_is_still_new()
    {
        var storage = new SimulatedStorage();
        for (var start = 1; start <= 3; start++)
        {
            var recovered = Disk.Open(storage);
            Assert.Equal((true, start), (recovered.IsNew, recovered.Journal.FencingToken));
            // Repeated starts use no additional segments.
            Assert.Single(storage.List(), static name => name.EndsWith(".segment", StringComparison.Ordinal));
            storage = storage.AfterKill();
        }

        Disk.Open(storage).Journal.Save(Make.Prepared(1));
        Assert.False(Disk.Open(storage.AfterKill()).IsNew);
    }

    /// <summary>
    /// Every kind of record with its message, authenticated and not authenticated, through several view changes. States
    /// are saved by themselves.
    /// </summary>
    [Fact]
    public void Every_record_is_read_as_it_was_appended()
    {
        var cluster = ClusterRuns.ThroughViewChanges();
        foreach (var kind in Enum.GetValues<JournalRecordKind>())
        {
            // This run need not produce these rare kinds of records.
            if (
                kind
                is JournalRecordKind.None
                    or JournalRecordKind.StateFetched
                    or JournalRecordKind.StateDiverged
                    or JournalRecordKind.StatesDiffer
            )
                continue;
            Assert.Contains(cluster.Records.SelectMany(static ofReplica => ofReplica), record => record.Kind == kind);
        }

        for (var i = 0; i < cluster.Members.Length; i++)
        {
            var storage = new SimulatedStorage();
            var journal = Disk.Open(storage, Disk.Options(snapshotLogBytes: long.MaxValue), i).Journal;
            var records = cluster
                .Records[i]
                .Where(static record => record.Kind != JournalRecordKind.StateFetched)
                .Select(WithoutState)
                .ToList();
            journal.Save([.. records]);

            var read = Disk.Reread(ref storage, Disk.Options(snapshotLogBytes: long.MaxValue), i);

            Assert.Equal(records.Described(), read.Described());
        }

        static JournalRecord WithoutState(JournalRecord record) =>
            record.Kind == JournalRecordKind.StableState ? record with { Subject = null } : record;
    }

    [Fact]
    public void A_record_larger_than_a_segment_gets_its_own_segment()
    {
        var storage = new SimulatedStorage();
        var journal = Disk.Open(storage).Journal;
        JournalRecord[] records =
        [
            Make.Prepared(1),
            Make.PrePrepared(Make.PrePrepare(2, Make.Put(1, "large", 100_000))),
            Make.Prepared(2),
        ];

        journal.Save(records);
        journal.Save(Make.Prepared(3));

        Assert.Equal([.. records.Described(), Make.Describe(Make.Prepared(3))], Disk.Reread(ref storage).Described());
    }

    /// <summary>
    /// Views change for days while nothing is ordered. The old segments are deleted, and with them the records that
    /// show how the view was reached.
    /// </summary>
    [Fact]
    public void The_current_view_is_recovered_after_old_segments_were_deleted()
    {
        var solo = new JournalingCluster(replicas: 1).Start();
        solo.Submit(Make.Ping());
        for (var i = 1; i < 4; i++)
            solo.Submit(Make.Put(i, "key"));
        var entered = ClusterRuns
            .ThroughViewChanges()
            .Records[2]
            .Last(static record => record.Kind == JournalRecordKind.ViewEntered);
        var storage = new SimulatedStorage();
        var journal = Disk.Open(storage, Disk.Options()).Journal;
        Assert.Equal(JournalRecordKind.StableState, solo.Records[0][^1].Kind);
        var left = Enumerable.Range(3, 300).Select(v => Make.Left(v, solo.Records[0])).ToList();

        // Fills several segments before the state is written.
        journal.Save([.. solo.Records[0], entered, .. left.Take(200)]);
        foreach (var record in left.Skip(200))
            journal.Save(record);

        Assert.DoesNotContain("0000000001.segment", storage.List());
        Assert.Equal(
            ["Certificate", "ViewEntered", "ViewLeft"],
            new JournalInspector(storage)
                .Records()
                .TakeWhile(static record => record.IsRepeated)
                .Select(static record => record.Kind)
        );
        JournalRecord[] read = [.. Disk.Reread(ref storage).Skip(2)]; // after the state and its certificate
        Assert.Equal(Make.Describe(entered), Make.Describe(read[0]));
        Assert.InRange(read.Length, 2, 290);
        Assert.Equal(left.TakeLast(read.Length - 1).Described(), read.Skip(1).Described());
    }

    /// <summary>
    /// The views that were given up are read again, whatever segments were deleted.
    /// </summary>
    [Fact]
    public void Views_that_were_given_up_are_recovered_after_old_segments_were_deleted()
    {
        var solo = new JournalingCluster(replicas: 1).Start();
        solo.Submit(Make.Ping());
        for (var i = 1; i < 4; i++)
            solo.Submit(Make.Put(i, "key"));
        var storage = new SimulatedStorage();
        var journal = Disk.Open(storage, Disk.Options()).Journal;
        journal.Save(new JournalRecord(JournalRecordKind.ViewsGivenUp, new(400), default, default, null));
        var left = Enumerable.Range(3, 300).Select(v => Make.Left(v, solo.Records[0])).ToList();

        journal.Save([.. solo.Records[0], .. left.Take(200)]);
        foreach (var record in left.Skip(200))
            journal.Save(record);

        Assert.DoesNotContain("0000000001.segment", storage.List());
        var repeated = new JournalInspector(storage).Records().TakeWhile(static record => record.IsRepeated).ToArray();
        Assert.Equal(["Certificate", "ViewLeft", "ViewsGivenUp"], repeated.Select(static record => record.Kind));
        var records = Disk.Reread(ref storage);
        Assert.Equal(
            new View(400),
            Assert.Single(records, static record => record.Kind == JournalRecordKind.ViewsGivenUp).View
        );
    }

    [Fact]
    public void Only_flushed_records_survive_a_power_failure()
    {
        var lost = 0;
        for (var seed = 0UL; seed < 50; seed++)
        {
            var storage = new SimulatedStorage();
            var journal = Disk.Open(storage).Journal;
            journal.Save(Make.Prepared(1), Make.Prepared(2));
            journal.Append(Make.Prepared(3)); // only in memory

            var after = Disk.Open(storage.AfterCrash(new(seed))).Records.Described().ToList();

            Assert.Equal(new[] { Make.Prepared(1), Make.Prepared(2) }.Described(), after);
            lost++;
        }

        Assert.Equal(50, lost);
    }

    /// <summary>
    /// A killed process may have written records without a flush. The next process reads them and relies on them, so it
    /// flushes them first.
    /// </summary>
    [Fact]
    public void Records_read_when_a_journal_opens_survive_a_later_power_failure()
    {
        var seen = 0;
        for (var crashAt = 0; crashAt < 40; crashAt++)
        {
            var storage = new SimulatedStorage { CrashAt = crashAt };
            try
            {
                var journal = Disk.Open(storage).Journal;
                for (var n = 1; n < 20; n++)
                    journal.Save(Make.Prepared(n));
            }
            catch (SimulatedCrashException)
            {
                // Only the process crashed, and the machine still runs.
            }

            storage = storage.AfterKill();
            var read = Disk.Open(storage).Records.Described().ToList();
            var again = Disk.Open(storage.AfterCrash(new((ulong)crashAt))).Records.Described().ToList();

            Assert.Equal(read, again);
            seen += read.Count;
        }

        Assert.True(seen > 100);
    }

    [Fact]
    public void Nothing_is_appended_to_a_journal_that_is_closed()
    {
        var journal = Disk.Open(new SimulatedStorage()).Journal;
        journal.Dispose();

        Assert.Throws<ObjectDisposedException>(() => journal.Append(Make.Prepared(1)));
        Assert.Throws<ArgumentException>(() => journal.Append(default));
        Assert.Equal(JournalState.Closed, journal.State);
    }

    [Fact]
    public void Closing_flushes_what_was_appended()
    {
        var storage = new SimulatedStorage();
        var journal = Disk.Open(storage).Journal;
        journal.Append(Make.Prepared(1));

        journal.Dispose();

        Assert.Single(Disk.Open(storage.AfterCrash(new Prng(5))).Records);
    }

    [Fact]
    public void Impossible_journal_options_are_refused()
    {
        var segments = Assert.Throws<ArgumentException>(static () =>
            Disk.Open(new SimulatedStorage(), Disk.Options(segmentBytes: 5000))
        );
        Assert.Contains("SegmentBytes (5000)", segments.Message, StringComparison.Ordinal);
        var snapshots = Assert.Throws<ArgumentException>(static () =>
            Disk.Open(new SimulatedStorage(), Disk.Options(snapshotLogBytes: -1))
        );
        Assert.Contains("MinSnapshotLogBytes (-1)", snapshots.Message, StringComparison.Ordinal);
    }
}
