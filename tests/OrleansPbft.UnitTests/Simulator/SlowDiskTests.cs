using OrleansPbft.Core;
using OrleansPbft.Services;
using OrleansPbft.Simulator.Cluster;
using OrleansPbft.Simulator.Network;

namespace OrleansPbft.Simulator.Tests;

/// <summary>
/// In a lightly loaded cluster a slow disk causes no time-out, so a primary learns that it is slow only from its peers'
/// HEALTH messages.
/// </summary>
public sealed class SlowDiskTests
{
    [Theory]
    [InlineData(100, 1, true)]
    [InlineData(2, 1, false)]
    [InlineData(100, 100, false)]
    public void A_primary_hands_over_only_if_its_disk_is_much_slower(int primaryMs, int backupsMs, bool handsOver)
    {
        var options = new ProtocolOptions { Cluster = new(4), PrimaryTerm = TimeSpan.FromHours(1) };
        var (time, report, causes) = (new VirtualTime(), new SimulationReport(), new SuspicionObserver());
        using var cluster = new SimulatedCluster(
            options,
            time,
            new PlainWire(options),
            new RandomLinks(new(1), NetworkConditions.Good, addresses: 5, report),
            clients: 1,
            causes,
            report,
            static _ => new KeyValueStore(),
            id => new() { FlushTime = TimeSpan.FromMilliseconds(id.Index == 0 ? primaryMs : backupsMs) }
        );
        var client = new SimulatedClient(cluster, 0, new() { Cluster = options.Cluster }, maxInFlight: 1);
        cluster.Start();

        for (var second = 1; second <= 8; second++)
        {
            client.Submit(KeyValueOperation.Put("k", [1]));
            while (time.RunNext(VirtualTime.Start.Plus(TimeSpan.FromSeconds(second)))) { }
        }

        Assert.True(client.IsDone);
        Assert.Equal(handsOver, causes.Seen.Contains(SuspicionCause.SlowDisk));
        Assert.All(cluster.Replicas, replica => Assert.Equal(handsOver ? 1 : 0, replica.Machine.View.Number));
    }

    private sealed class SuspicionObserver : Observer
    {
        public HashSet<SuspicionCause> Seen { get; } = [];

        public override void OnEffect(SimulatedReplica replica, in Effect effect)
        {
            if (effect is { Kind: EffectKind.Report, Event.Kind: ProtocolEventKind.Suspected })
                Seen.Add(effect.Event.SuspicionCause);
        }
    }
}
