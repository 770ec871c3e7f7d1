using OrleansPbft.Core;
using OrleansPbft.Node;
using OrleansPbft.Simulator.Storage;

namespace OrleansPbft.Storage.Tests;

/// <summary>A journal contains every position that it has ever had, and none of another copy.</summary>
public sealed class JournalPositionsTests
{
    private static readonly ReplicaId Peer = new(2);

    private readonly JournalOptions _options = Disk.Options();
    private long _view;

    [Fact]
    public void No_crash_at_any_write_takes_a_position_back()
    {
        var (random, crashes) = (new Prng(1), 0);
        foreach (var outcome in Enum.GetValues<CrashOutcome>())
        {
            var disk = new SimulatedStorage();
            List<JournalPosition> signed = [];
            for (var write = 0; write < 60; write++)
            {
                disk.CrashAt = disk.Operations + write;
                Assert.Throws<SimulatedCrashException>(() => RunUntilCrash(disk, signed));
                disk = disk.AfterCrash(random, outcome);
                crashes++;

                var positions = Disk.Open(disk.Copy(), _options).Journal.Positions;
                Assert.All(signed, position => Assert.True(positions.Contains(position), $"{outcome}, write {write}"));
            }

            Assert.True(signed.DistinctBy(static position => position.Run).Count() > 10);
        }

        Assert.Equal(300, crashes);
    }

    [Fact]
    public void Records_that_are_not_flushed_are_in_no_position()
    {
        var journal = Begin(new());
        var before = journal.Positions.Current;

        journal.Append(NextRecord());

        Assert.Equal(before, journal.Positions.Current);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_copy_lacks_a_later_position_however_long_it_grows(bool restartsAfterCopy)
    {
        var disk = new SimulatedStorage();
        var journal = Begin(disk);
        var early = Grow(journal, 3);
        var copy = disk.CopyDurable();
        var late = Grow(restartsAfterCopy ? Begin(disk.AfterKill()) : journal, 3);

        for (var run = 0; run < 3; run++, copy = copy.AfterKill())
        {
            var restored = Begin(copy);
            Assert.True(Grow(restored, 10).Records > late.Records);
            Assert.Equal((true, false), (restored.Positions.Contains(early), restored.Positions.Contains(late)));
        }
    }

    [Fact]
    public void A_new_journal_lacks_the_positions_of_the_one_that_it_replaces()
    {
        var lost = Begin(new()).Positions.Current;

        Assert.False(Begin(new()).Positions.Contains(lost));
    }

    [Theory]
    [InlineData("deleted")]
    [InlineData("damaged")]
    [InlineData("many runs")]
    public void A_journal_that_has_forgotten_a_run_compares_only_the_records(string how)
    {
        var disk = new SimulatedStorage();
        var position = Grow(Begin(disk), 3);
        if (how == "deleted")
            disk.Delete(FileNames.Positions);
        if (how == "damaged")
            disk.Damage(FileNames.Positions, static bytes => [.. bytes[..20], (byte)~bytes[20], .. bytes[21..]]);
        for (var run = 0; how == "many runs" && run < JournalPositions.MaxRuns; run++)
            Begin(disk = disk.AfterKill());

        var positions = Begin(disk.AfterKill()).Positions;

        Assert.True(positions.Contains(position));
        Assert.False(positions.Contains(position with { Records = 100 }));
    }

    [Fact]
    public void A_peers_position_survives_a_full_disk_and_a_stop_and_never_goes_back()
    {
        var disk = new SimulatedStorage();
        var journal = Begin(disk);
        journal.Positions.Keep(Peer, new(new(1, 7, 20), new byte[64]));
        journal.Positions.Keep(Peer, new(new(1, 7, 10), new byte[64]));
        disk.MaxBytes = disk.BytesUsed;
        journal.Positions.TryBeginSave();
        disk.MaxBytes = long.MaxValue;

        journal.Dispose();

        Assert.Equal(new JournalPosition(1, 7, 20), Begin(disk.CopyDurable()).Positions.KeptOf(Peer)?.Position);
    }

    [Fact]
    public void A_fenced_journal_does_not_erase_the_run_of_its_successor()
    {
        var disk = new SimulatedStorage();
        using var directory = JournalDirectory.Acquire(disk, Make.Cluster, new(0), _options);
        var fenced = directory.Open().Journal.Positions;
        var successor = directory.Open().Journal.Positions;
        successor.BeginRun();

        fenced.Keep(Peer, new(new(1, 7, 20), new byte[64]));
        fenced.TryBeginSave();

        Assert.True(Begin(disk.CopyDurable()).Positions.Contains(successor.Current));
    }

    private ReplicaJournal Begin(SimulatedStorage disk)
    {
        var journal = Disk.Open(disk, _options).Journal;
        journal.Positions.BeginRun();
        return journal;
    }

    private JournalRecord NextRecord() => new(JournalRecordKind.ViewsGivenUp, new(++_view), default, default, null);

    private JournalPosition Grow(ReplicaJournal journal, int records)
    {
        for (var i = 0; i < records; i++)
            journal.Append(NextRecord());
        journal.Flush();
        return journal.Positions.Current;
    }

    private void RunUntilCrash(SimulatedStorage disk, List<JournalPosition> signed)
    {
        var journal = Begin(disk);
        signed.Add(journal.Positions.Current);
        while (true)
        {
            signed.Add(Grow(journal, 5));
            journal.Positions.Keep(Peer, new(signed[^1], new byte[64]));
            journal.Positions.TryBeginSave();
        }
    }
}
