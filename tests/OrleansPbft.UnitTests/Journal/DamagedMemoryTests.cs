using System.Runtime.InteropServices;
using OrleansPbft.Simulation.Storage;

namespace OrleansPbft.Journal.Tests;

/// <summary>A bit flips in the memory of a correct replica, in a value that nobody reads.</summary>
public sealed class DamagedMemoryTests
{
    /// <summary>
    /// If this state were saved as the certified one, and the records that it covers were deleted, the replica could
    /// never start again.
    /// </summary>
    [Fact]
    public void A_state_damaged_in_memory_never_replaces_the_records_of_the_right_one()
    {
        const int Replica = 2;
        var options = Disk.Options(segmentBytes: 64 << 10, snapshotLogBytes: 20_000, inlineSnapshotBytes: 1 << 20);
        var storage = new SimulatedStorage();
        var journal = Disk.Open(storage, options, Replica).Journal;
        var cluster = new TestCluster();
        cluster.OnRecord = (of, record) =>
        {
            if (of == Replica && journal.State == JournalState.Healthy)
                journal.Append(record);
        };
        cluster.OnStepped = of =>
        {
            if (of == Replica && journal.State == JournalState.Healthy)
                journal.Flush();
        };
        cluster.Start();
        cluster.Submit(Make.Ping(), Make.Put(1, "a"), Make.Put(2, "b"));
        var value = cluster.Members[Replica].State.Services[0].State.Find("a"u8)!.Value;

        ImmutableCollectionsMarshal.AsArray(value)![0] ^= 1;
        for (var number = 3; number < 43 && journal.State == JournalState.Healthy; number++)
            cluster.Submit(Make.Put(number, "b", valueBytes: 300));

        Assert.Equal((JournalState.Failed, 0L), (journal.State, journal.Statistics.SnapshotsWritten));
        Assert.Contains("Memory of this machine is damaged", journal.Trouble, StringComparison.Ordinal);
        var again = TestMember.From(Replica, cluster.Options, Disk.Reread(ref storage, options, Replica));
        Assert.True(again.Replica.LastExecuted.Value > 10);
        ImmutableCollectionsMarshal.AsArray(value)![0] ^= 1; // restores the original value
        Assert.Equal(value, again.State.Services[0].State.Find("a"u8)!.Value);
    }
}
