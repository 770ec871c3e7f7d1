using OrleansPbft.Core;
using OrleansPbft.Services;
using OrleansPbft.Simulator.Cluster;
using OrleansPbft.Simulator.Network;

namespace OrleansPbft.Simulator.Tests;

/// <summary>What a silo's host loop does for the state machines, in a whole cluster.</summary>
public sealed class HostLoopTests : IDisposable
{
    private static readonly ProtocolOptions Options = new()
    {
        Cluster = new(4),
        CheckpointInterval = 8,
        LogWindow = 16,
    };

    private static readonly TimeSpan ClocksSetAt = TimeSpan.FromMinutes(5);

    private readonly VirtualTime _time = new();
    private readonly PlainWire _wire = new(Options);
    private readonly TimestampObserver _clock = new();
    private readonly SimulatedCluster _cluster;
    private readonly SimulatedClient _client;

    public HostLoopTests()
    {
        var report = new SimulationReport();
        _cluster = new(
            Options,
            _time,
            _wire,
            new RandomLinks(new(1), NetworkConditions.Good, addresses: 5, report),
            clients: 1,
            _clock,
            report,
            static _ => new KeyValueStore(),
            static id => new() { ClocksSet = [new(ClocksSetAt, ClocksSetAt, id, TimeSpan.FromHours(1))] },
            id => new JournalDisk(_wire.Cluster, id, new(), new(1))
        );
        _client = new(_cluster, 0, new() { Cluster = Options.Cluster }, maxInFlight: 1);
        _cluster.Start();
    }

    [Fact]
    public void A_replica_whose_disk_is_full_is_silent_and_catches_up_once_there_is_room()
    {
        var replica = _cluster.Replicas[2];
        var storage = ((JournalDisk)replica.Disk).Storage;
        storage.MaxBytes = 0;
        while (replica.DiskFullReason is null)
            Put(new byte[1000]);
        var executed = replica.Machine.LastExecuted;
        for (var i = 0; i < 3; i++)
            Put([1]); // the other three replicas are a quorum
        Assert.Equal(executed, replica.Machine.LastExecuted);

        storage.MaxBytes = long.MaxValue;
        Run(TimeSpan.FromSeconds(10));

        Assert.Null(replica.DiskFullReason);
        Assert.Equal(_cluster.Replicas[0].Machine.LastExecuted, replica.Machine.LastExecuted);
        Assert.Equal(_cluster.Replicas[0].State.ComputeDigest(), replica.State.ComputeDigest());
    }

    /// <summary>
    /// If the host read the wall clock only at its start, operations would get the old time for as long as its replica
    /// is the primary.
    /// </summary>
    [Fact]
    public void Operations_get_the_new_time_after_clocks_were_set()
    {
        Put([1]);
        Assert.InRange(_clock.Told.Since(_time.Now), -TimeSpan.FromSeconds(1), TimeSpan.Zero);

        Run(ClocksSetAt);
        Put([2]);

        Assert.InRange(_clock.Told.Since(_time.Now), TimeSpan.FromMinutes(59), TimeSpan.FromHours(1));
    }

    public void Dispose()
    {
        _cluster.Dispose();
        _wire.Dispose();
    }

    private void Put(byte[] value)
    {
        _client.Submit(KeyValueOperation.Put("k", value));
        RunUntilDone();
    }

    private void RunUntilDone()
    {
        var patience = _time.Now.Plus(TimeSpan.FromMinutes(1));
        while (!_client.IsDone)
            Assert.True(_time.RunNext(patience));
    }

    private void Run(TimeSpan span)
    {
        var until = _time.Now.Plus(span);
        while (_time.RunNext(until)) { }
    }

    private sealed class TimestampObserver : Observer
    {
        public Instant Told { get; private set; }

        public override void OnApplied(
            SimulatedReplica replica,
            in OperationContext context,
            ReadOnlySpan<byte> operation
        ) => Told = context.Timestamp;
    }
}
