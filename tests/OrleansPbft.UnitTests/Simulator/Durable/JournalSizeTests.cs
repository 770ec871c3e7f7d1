using OrleansPbft.Core;
using OrleansPbft.Simulator.Cluster;
using OrleansPbft.Storage;

namespace OrleansPbft.Simulator.Tests.Durable;

/// <summary>Tests the size of a journal, on which the disk-sizing rule in docs/guides/storage.md relies.</summary>
[Trait("Category", "Long")]
public sealed class JournalSizeTests
{
    [Fact]
    public void Under_a_slow_load_each_batch_is_in_a_journal_once_although_many_views_propose_it()
    {
        var disks = new Disks();
        var plan = CrashScenario.Plan with
        {
            Options = CrashScenario.Plan.Options with
            {
                CheckpointInterval = 128,
                LogWindow = 256,
                PrimaryTerm = TimeSpan.FromMilliseconds(100),
            },
            RequestsPerClient = 25,
            Incidents = [],
        };

        SimulationRun.Execute(plan, observer: disks);

        Assert.Equal(4, disks.All.Count);
        Assert.All(disks.All, static disk =>
        {
            var proposals = new JournalInspector(disk.Storage)
                .Records()
                .Where(static record => record.Kind == nameof(JournalRecordKind.PrePrepared))
                .GroupBy(static record => (record.Sequence, record.Digest))
                .ToList();
            Assert.Contains(proposals, static same => same.Count() > 4);
            Assert.All(proposals, static same =>
                Assert.Single(same, static record => record.Detail.Contains(" requests in ", StringComparison.Ordinal))
            );
        });
    }

    private sealed class Disks : Observer
    {
        public HashSet<JournalDisk> All { get; } = [];

        public override void OnStepped(SimulatedReplica replica, in Input input) => All.Add((JournalDisk)replica.Disk);
    }
}
