using OrleansPbft.Core;
using OrleansPbft.Simulator.Storage;

namespace OrleansPbft.Storage.Tests;

/// <summary>A replica whose state has diverged keeps a copy of its data before it replaces that state.</summary>
public sealed class DivergenceTests
{
    private readonly SimulatedStorage _storage = new();

    [Fact]
    public void The_journal_from_before_a_divergence_can_still_be_opened()
    {
        const int Replica = 2;
        var options = Disk.Options();
        var journal = Disk.Open(_storage, options, Replica).Journal;
        var cluster = new JournalingCluster
        {
            OnRecord = (of, record) =>
            {
                if (of == Replica)
                    journal.AppendWithState(record);
            },
            OnStepped = _ => journal.Flush(),
        }.Start();
        cluster.Submit(Make.Ping(), Make.Put(1, "deed"));
        ((IStateMachine)cluster.Members[Replica].State.Services[0]).Apply(
            KeyValueOperation.Delete("deed"),
            default,
            new System.Buffers.ArrayBufferWriter<byte>()
        );

        for (var number = 2; number < 60; number++)
            cluster.Submit(Make.Put(number, "other", valueBytes: 300));

        Assert.Single(cluster.Records[Replica], static record => record.Kind == JournalRecordKind.StateDiverged);
        Assert.DoesNotContain("0000000001.segment", _storage.List());
        var copy = TestMember.From(
            Replica,
            cluster.Options,
            Disk.Open(_storage.Subdirectory(DivergedCopy.First), options, Replica).Records
        );
        Assert.InRange(copy.Replica.LastExecuted.Value, 3, 4);
        Assert.NotNull(copy.State.Services[0].State.Get("deed"u8));
    }

    [Fact]
    public void The_first_and_the_latest_copy_are_kept()
    {
        var journal = Disk.Open(_storage).Journal;

        for (var n = 1; n <= 4; n++)
            journal.SaveEach([Make.Prepared(n), Diverged(n)]);

        Assert.Equal(
            (1, 4),
            (
                PreparedIn(_storage.Subdirectory(DivergedCopy.First)),
                PreparedIn(_storage.Subdirectory(DivergedCopy.Last))
            )
        );
    }

    [Fact]
    public void Nothing_more_is_written_while_the_copy_does_not_fit_on_the_disk()
    {
        var journal = Disk.Open(_storage).Journal;
        journal.Save(Make.Prepared(1));
        _storage.MaxBytes = _storage.BytesUsed + 100;

        Assert.Throws<JournalOutOfSpaceException>(() => journal.Save(Diverged(1), Make.Prepared(2)));

        _storage.MaxBytes = long.MaxValue;
        Assert.Equal(1, PreparedIn(_storage.Copy()));
        journal.Flush();
        Assert.Equal((2, 1), (PreparedIn(_storage.Copy()), PreparedIn(_storage.Subdirectory(DivergedCopy.First))));
    }

    private static JournalRecord Diverged(long sequence) =>
        new(JournalRecordKind.StateDiverged, View.Initial, new(sequence), default, null);

    private static int PreparedIn(IJournalStorage storage) =>
        Disk.Open(storage).Records.Count(static record => record.Kind == JournalRecordKind.Prepared);
}
