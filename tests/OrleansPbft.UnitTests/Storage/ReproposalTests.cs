using OrleansPbft.Core;
using OrleansPbft.Simulator.Storage;

namespace OrleansPbft.Storage.Tests;

/// <summary>A batch is in the journal once, however many views propose it again.</summary>
public sealed class ReproposalTests
{
    private const int ValueBytes = 20_000;

    private static readonly PrePrepare First = Make.PrePrepare(1, Make.Put(1, "key", ValueBytes));

    [Fact]
    public void A_batch_is_written_once_and_read_with_each_proposal_also_after_restarts()
    {
        var storage = new SimulatedStorage();
        var journal = Disk.Open(storage).Journal;
        List<JournalRecord> appended = [Make.PrePrepared((PrePrepare)Make.Signed(First))];
        journal.Save(appended[0]);

        for (var view = 1; view <= 100; view++)
        {
            if (view % 10 == 0)
                journal = Disk.Open(storage = storage.AfterKill()).Journal;
            appended.Add(Make.PrePrepared(InView(view)));
            journal.Save(appended[^1]);
        }

        Assert.Single(new JournalInspector(storage).Records(), static record => record.Bytes > ValueBytes);
        Assert.Equal(JournalHealth.Sound, new JournalInspector(storage).Inspect().Health);
        Assert.Equal(appended.Described(), Disk.Reread(ref storage).Described());
    }

    /// <summary>A replica relays such a proposal to its peers, and shows it as evidence.</summary>
    [Fact]
    public void A_second_proposal_of_a_batch_keeps_its_signature()
    {
        var storage = new SimulatedStorage();
        JournalRecord[] appended = [Make.PrePrepared(First), Make.PrePrepared((PrePrepare)Make.Signed(InView(1)))];

        Disk.Open(storage).Journal.Save(appended);

        Assert.Equal(appended.Described(), Disk.Reread(ref storage).Described());
    }

    [Fact]
    public void A_batch_whose_record_a_crash_has_lost_is_written_again()
    {
        var storage = new SimulatedStorage();
        Disk.Open(storage).Journal.Append(Make.PrePrepared(First));
        storage = storage.AfterKill();

        Disk.Open(storage).Journal.Save(Make.PrePrepared(InView(1)));

        Assert.Equal([Make.Describe(Make.PrePrepared(InView(1)))], Disk.Reread(ref storage).Described());
    }

    private static PrePrepare InView(int view) => new(new(view), First.Sequence, First.Batch, new(view % 4));
}
