using OrleansPbft.Core;
using OrleansPbft.Simulator.Storage;

namespace OrleansPbft.Storage.Tests;

/// <summary>
/// With deleted segments: a replica recovers the same from its journal as from all records that it ever wrote.
/// </summary>
[Trait("Category", "Long")]
public sealed class RecoveryTests
{
    /// <summary>
    /// After every step of every replica, through view changes and state transfers, compares the view, the window, the
    /// state, the prepared and pre-prepared sets, and the VIEW-CHANGE that was sent.
    /// </summary>
    [Theory]
    [InlineData(0)] // a snapshot at every checkpoint
    [InlineData(9_000, Traits = ["Category", "Nightly", "Category", "Sweep"])]
    [InlineData(long.MaxValue, Traits = ["Category", "Nightly", "Category", "Sweep"])] // only the snapshots that a state transfer needs
    public void A_replica_recovers_the_same_state_from_its_journal_as_from_all_its_records(long snapshotLogBytes)
    {
        var options = Disk.Options(snapshotLogBytes: snapshotLogBytes);
        var storages = Enumerable.Range(0, 4).Select(static i => new SimulatedStorage($"disk {i}")).ToArray();
        var journals = storages.Select((storage, i) => Disk.Open(storage, options, i).Journal).ToArray();
        var (compared, dropped, replayed, behind) = (0, 0, 0, 0);
        ClusterRuns.ThroughViewChanges(cluster =>
        {
            var fresh = new bool[4];
            cluster.OnRecord = (i, record) =>
            {
                journals[i].AppendWithState(record);
                fresh[i] = true;
            };
            cluster.OnStepped = i =>
            {
                if (!fresh[i])
                    return;
                fresh[i] = false;
                journals[i].Flush();
                var opened = Disk.Open(storages[i].Copy(), options, i);
                compared++;
                if (!storages[i].List().Contains("0000000001.segment", StringComparer.Ordinal))
                    dropped++;
                switch (AssertSame(i, cluster, [.. opened.Records], opened.State))
                {
                    case < 0:
                        behind++;
                        break;
                    case > 0:
                        replayed++;
                        break;
                }
            };
        });

        Assert.True(compared > 300, $"{compared}");
        if (snapshotLogBytes < long.MaxValue)
            Assert.True(dropped > 100, $"{dropped}");
        Assert.True(replayed > 20, $"{replayed}"); // the last snapshot is not always at the start of the window
        // The crash came before a fetched state was written completely.
        Assert.InRange(behind, 0, 3);
    }

    /// <summary>
    /// Compares the two recoveries. Returns 1 if batches were replayed from a state before the window, and -1 if the
    /// state at the window's start could not be rebuilt.
    /// </summary>
    private static int AssertSame(
        int self,
        JournalingCluster cluster,
        IReadOnlyList<JournalRecord> read,
        IStateStorage rows
    )
    {
        var expected = TestMember.From(self, cluster.Options, cluster.Records[self]);
        var actual = TestMember.From(self, cluster.Options, read, rows);
        var isBehind = actual.Replica.LastExecuted < expected.Replica.LastExecuted;
        if (isBehind)
            Assert.True(actual.Replica.LastExecuted < actual.Replica.StableCheckpoint);
        else
            Assert.Equal(expected.Replica.Snapshot(), actual.Replica.Snapshot());
        Assert.Equal(
            (expected.Replica.View, expected.Replica.IsActive, expected.Replica.StableCheckpoint),
            (actual.Replica.View, actual.Replica.IsActive, actual.Replica.StableCheckpoint)
        );
        Assert.Equal(Leave(expected), Leave(actual));
        var snapshot = read.FirstOrDefault(static record => record.Subject is StateSnapshot).Sequence;
        return isBehind ? -1
            : snapshot < actual.Replica.StableCheckpoint
            && actual.Replica.LastExecuted >= actual.Replica.StableCheckpoint
                ? 1
            : 0;
    }

    /// <summary>
    /// What the replica reports about its log when it must leave its view, or repeats about the view that it left.
    /// </summary>
    private static string Leave(TestMember member)
    {
        var output = new EffectBuffer();
        var view = member.Replica.View;
        foreach (var i in Enumerable.Range(0, 4))
        {
            if (member.Replica.IsActive)
                member.Replica.Step(Make.Noon, Input.Of(new Suspect(view, new(i)) { IsFinal = true }), output);
        }

        for (var i = 0; i < 8; i++)
            member.Replica.Step(Make.Noon.Plus(TimeSpan.FromSeconds(i)), Input.Tick, output);
        foreach (ref readonly var effect in output.Effects)
        {
            if (effect is not { Kind: EffectKind.Broadcast, IsVote: false, Message: ViewChange said })
                continue;
            return Make.Describe(new(JournalRecordKind.ViewLeft, said.View, default, default, said));
        }

        throw new InvalidOperationException("It says nothing of its log.");
    }
}
