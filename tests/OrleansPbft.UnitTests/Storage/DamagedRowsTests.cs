using OrleansPbft.Core;
using OrleansPbft.Simulator.Storage;

namespace OrleansPbft.Storage.Tests;

/// <summary>What a journal keeps and reports while rows of its state are damaged.</summary>
public sealed class DamagedRowsTests
{
    private readonly SimulatedStorage _disk = new();
    private readonly JournalingCluster _cluster = new JournalingCluster(replicas: 1).Start();

    public DamagedRowsTests()
    {
        _cluster.Submit(Make.Ping());
        for (var i = 1; i <= 20; i++)
            _cluster.Submit(Make.Put(i, $"key {i}", valueBytes: 900));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Only_intact_rows_replace_records(bool isDamaged)
    {
        var opened = Disk.Open(_disk);
        if (isDamaged)
            opened.State.ReportDamage();

        opened.Journal.SaveEach(_cluster.Records[0]);

        Assert.Equal(isDamaged, _disk.List().Contains("0000000001.segment"));
    }

    [Fact]
    public void Invalidated_rows_stay_unverified_after_a_crash()
    {
        var opened = Disk.Open(_disk);
        opened.Journal.SaveEach(_cluster.Records[0]);
        opened.Journal.Flush();
        Assert.True(IsVerifiedAfterCrash());

        new StateStore(opened.State).Invalidate();
        opened.Journal.Flush();

        Assert.False(IsVerifiedAfterCrash());

        bool IsVerifiedAfterCrash() =>
            StateStore.IsVerified(_disk.Copy().AfterCrash(new(1), CrashOutcome.Lost).CreateEngine().TakeSnapshot());
    }

    [Fact]
    public void A_salvage_unknown_to_a_repair_counts_as_new_damage()
    {
        var opened = Disk.Open(_disk);
        opened.Journal.SaveEach(_cluster.Records[0]);
        var store = new StateStore(opened.State);
        opened.State.Write(StateStore.Mark(StateStore.SalvageKey, 7));

        store.Finish(store.Ranges!.Value);

        Assert.Equal(1, opened.State.Damage);
    }

    [Fact]
    public void An_inspection_finds_a_damaged_change_set()
    {
        var opened = Disk.Open(_disk);
        opened.Journal.SaveEach(_cluster.Records[0]);
        opened.State.Write(new WriteBatch(ChangeSetLog.ChangeSpace, [new([1], 0, [1])]));
        opened.Journal.Flush();

        _disk.Engine!.Spoil(static (space, _) => space == ChangeSetLog.ChangeSpace);

        Assert.Equal(JournalHealth.Damaged, new JournalInspector(_disk).Inspect().Health);
    }
}
