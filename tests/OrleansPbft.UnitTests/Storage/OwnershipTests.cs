using OrleansPbft.Simulator.Storage;

namespace OrleansPbft.Storage.Tests;

/// <summary>
/// A journal has one owner. After a later opening, an earlier one cannot append, so its replica cannot send.
/// </summary>
public sealed class OwnershipTests
{
    [Fact]
    public void A_second_owner_is_refused_with_the_name_of_the_first()
    {
        var storage = new SimulatedStorage();
        using var first = JournalDirectory.Acquire(
            storage,
            Make.Cluster,
            new(0),
            Disk.Options() with
            {
                Owner = "process 17 on alpha",
            }
        );

        var refusal = Assert.Throws<JournalInUseException>(() =>
            JournalDirectory.Acquire(storage, Make.Cluster, new(0), Disk.Options())
        );

        Assert.Contains("process 17 on alpha", refusal.Message, StringComparison.Ordinal);
        first.Dispose();
        JournalDirectory.Acquire(storage, Make.Cluster, new(0), Disk.Options()).Dispose();
    }

    /// <summary>A second activation of the same replica in one process.</summary>
    [Fact]
    public void A_journal_cannot_append_after_it_was_opened_again()
    {
        var storage = new SimulatedStorage();
        using var directory = JournalDirectory.Acquire(storage, Make.Cluster, new(0), Disk.Options());
        var first = directory.Open().Journal;
        first.Save(Make.Prepared(1));
        first.Append(Make.Prepared(2)); // for a vote that is never sent

        var second = directory.Open();

        Assert.Equal((1, 2), (first.FencingToken, second.Journal.FencingToken));
        Assert.Equal([Make.Describe(Make.Prepared(1))], second.Records.Described());
        Assert.Contains(
            "fencing token 1 was superseded by 2",
            Assert.Throws<JournalFencedException>(() => first.Append(Make.Prepared(3))).Message,
            StringComparison.Ordinal
        );
        Assert.Throws<JournalFencedException>(first.Flush);
        Assert.Equal(JournalState.Fenced, first.State);
        second.Journal.Save(Make.Prepared(4));
        Assert.Equal(new[] { Make.Prepared(1), Make.Prepared(4) }.Described(), Disk.Reread(ref storage).Described());
    }

    /// <summary>
    /// If locks do not work, two processes may open the same journal. Everything that the earlier one still writes is
    /// ignored.
    /// </summary>
    [Fact]
    public void Records_that_an_earlier_owner_writes_after_a_later_one_opened_are_ignored()
    {
        var storage = new SimulatedStorage();
        var first = Disk.Open(storage).Journal;
        first.Save(Make.Prepared(1));
        storage.BreakLocks();
        var second = Disk.Open(storage).Journal;
        second.Save(Make.Prepared(2));

        first.Save(Make.Prepared(3));

        Assert.Equal(new[] { Make.Prepared(1), Make.Prepared(2) }.Described(), Disk.Reread(ref storage).Described());
    }

    [Fact]
    public void The_fencing_token_goes_up_with_every_opening()
    {
        var storage = new SimulatedStorage();
        for (var fencingToken = 1; fencingToken <= 5; fencingToken++)
        {
            var journal = Disk.Open(storage).Journal;
            Assert.Equal(fencingToken, journal.FencingToken);
            if (fencingToken % 2 == 0)
                journal.Save(Make.Prepared(fencingToken));
            storage = storage.AfterCrash(new((ulong)fencingToken));
        }

        Assert.Equal(2, Disk.Open(storage).Records.Count());
    }
}
