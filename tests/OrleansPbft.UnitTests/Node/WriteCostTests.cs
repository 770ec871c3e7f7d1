using System.Diagnostics;
using Microsoft.Extensions.Logging.Abstractions;
using OrleansPbft.Core;
using OrleansPbft.Core.Tests;
using OrleansPbft.Node.Tests.EventLoop.Support;
using OrleansPbft.Node.Tests.Telemetry;
using OrleansPbft.Security;
using OrleansPbft.Services;
using OrleansPbft.Simulator;
using OrleansPbft.Simulator.Costs;
using OrleansPbft.Simulator.Epochs;
using OrleansPbft.Simulator.Storage;
using OrleansPbft.Storage;
using OrleansPbft.Tests;

namespace OrleansPbft.Node.Tests;

/// <summary>What one durable write costs a cluster of four, in counts that do not depend on the machine.</summary>
/// <remarks>
/// The nodes are those of a silo, each with its own signature cache, journal and telemetry. Their clock stands still,
/// so nothing periodic is counted, and only one test reaches a checkpoint. If a count falls, lower it here. If it rises, the
/// commit must say what the cost buys.
/// </remarks>
[Collection(nameof(ObservedReplica))]
public sealed class WriteCostTests(ITestOutputHelper output) : IDisposable
{
    private const int FullBatch = 64;
    private const int WritesOfClient = 8;
    private const int Batches = 8;

    /// <summary>Allocations differ a little between builds and runtimes.</summary>
    private const double AllocationMargin = 0.15;

    private static readonly ProtocolOptions Options = new() { Cluster = new(4), MaxBatchSize = FullBatch };

    private readonly ManualTime _time = new();
    private readonly SimulatedKeys _keys = new();
    private readonly ReplicaMetrics _metrics = new();
    private readonly EnvelopeTally _tally = new(new(Options));
    private readonly List<(PbftNode Node, SimulatedStorage Disk, LeaderCall Leader)> _replicas = [];
    private readonly List<(ClientSigner Signer, EnvelopeVerifier Verifier)> _clients = [];
    private readonly List<IDisposable> _owned = [];
    private readonly Queue<(int From, SessionParty To, ReadOnlyMemory<byte> Envelope)> _network = new(1024);
    private Func<IReplicatedService> _createService = static () => new KeyValueStore();
    private Func<int, ReadOnlyMemory<byte>[]> _operationsOf = static i =>
        [KeyValueOperation.Put($"key {i:00}", new byte[100])];
    private bool _isWoken;
    private long _requests;
    private long _replies;
    private long _allocated;

    [Fact]
    public void A_single_write_has_the_recorded_cost() =>
        Require(
            writes: 1,
            new(Messages: 29, BytesSent: 4816, Flushes: 8, BytesWritten: 3424, Signed: 2, Verified: 4),
            allocated: 35_800
        );

    [Fact]
    public void A_write_in_a_full_batch_has_the_recorded_cost() =>
        Require(
            writes: FullBatch,
            new(
                Messages: 5 + (24.0 / FullBatch),
                BytesSent: 2015.125,
                Flushes: 8.0 / FullBatch,
                BytesWritten: 1530.5,
                Signed: 1 + (1.0 / FullBatch),
                Verified: 1 + (3.0 / FullBatch)
            ),
            allocated: 10_400
        );

    /// <summary>docs/internals/performance.md explains each of these signatures.</summary>
    [Theory]
    [InlineData(1, 6, 10)]
    [InlineData(8, 4, 10)]
    public void A_request_with_grain_calls_needs_the_recorded_number_of_signatures(int calls, int made, int verified)
    {
        _createService = static () => new ScriptedService();
        _operationsOf = _ => [.. Enumerable.Repeat<ReadOnlyMemory<byte>>(Counter.Add(1), calls)];
        Start(clients: 1, Options);
        using var signatures = new SignatureCounter();

        WriteBatches(writes: 1);

        Assert.Equal(4 * Batches, _replies);
        Assert.Equal((made * Batches, verified * Batches), (signatures.Made, signatures.Verified));
    }

    /// <summary>64 keys are overwritten eight times, and so are the replies in the sessions' windows.</summary>
    [Fact]
    public void A_checkpoint_has_the_recorded_hashing_and_storage_cost()
    {
        Start(clients: FullBatch / WritesOfClient, Options with { CheckpointInterval = Batches });
        WriteBatches(FullBatch);
        var (hashed, stored) = (LtHash.HashedByThisThread, Total(static disk => disk.Engine!.WrittenBytes));

        WriteBatches(FullBatch);

        Assert.All(_replicas, static replica =>
            Assert.Equal(2 * Batches, replica.Node.Replica!.Gauges.StableCheckpoint)
        );
        // The counts are per replica. Each changed row is hashed in its old and its new form, and is stored a second
        // time in the change set.
        Assert.Equal(
            (1152, 138_368, 142_657), // rows hashed, their bytes, and bytes stored
            (
                (LtHash.HashedByThisThread.Elements - hashed.Elements) / 4,
                (LtHash.HashedByThisThread.Bytes - hashed.Bytes) / 4,
                (Total(static disk => disk.Engine!.WrittenBytes) - stored) / 4
            )
        );
    }

    public void Dispose()
    {
        _owned.ForEach(static owned => owned.Dispose());
        _metrics.Dispose();
        _keys.Dispose();
    }

    /// <param name="writes">The number of writes in each batch.</param>
    /// <param name="allocated">The bytes that the nodes and their simulated disks allocate for each write.</param>
    private void Require(int writes, Cost expected, int allocated)
    {
        Start(clients: (writes + WritesOfClient - 1) / WritesOfClient, Options);
        WriteBatches(writes);
        var (flushes, written) = (Total(static disk => disk.Flushed.Count), Total(static disk => disk.BytesWritten));
        (_replies, _allocated) = (0, 0);
        _tally.Clear();
        using var signatures = new SignatureCounter();

        WriteBatches(writes);

        double count = Batches * writes;
        var actual = new Cost(
            _tally.Total.Messages / count,
            _tally.Total.Bytes / count,
            (Total(static disk => disk.Flushed.Count) - flushes) / count,
            (Total(static disk => disk.BytesWritten) - written) / count,
            signatures.Made / count,
            signatures.Verified / count
        );
        output.WriteLine($"{actual}, {_allocated / count:0} bytes allocated");
        Assert.Equal(4 * count, _replies);
        Assert.All(_replicas, static replica => Assert.Equal(2 * Batches, replica.Node.Replica!.Gauges.LastExecuted));
        Assert.Equal(expected, actual);
        Assert.InRange(_allocated / count / allocated, 1 - AllocationMargin, 1 + AllocationMargin);
    }

    private long Total(Func<SimulatedStorage, long> count) => _replicas.Sum(replica => count(replica.Disk));

    private void Start(int clients, ProtocolOptions options)
    {
        KeyPair[] keys = [_keys.Create(), _keys.Create(), _keys.Create(), _keys.Create()];
        EpochContext CreateCluster() =>
            EpochContext.CreateLocal(options, _createService().Name, [.. keys], roleAuthority: []);
        foreach (var id in Options.Cluster.All)
            StartReplica(id, CreateCluster());

        var membership = CreateCluster().Membership;
        for (var i = 0; i < clients; i++)
        {
            var key = _keys.Create();
            var sessions = SessionKeys.OfClient(membership.Id, keys.Length, key, time: _time);
            _owned.Add(sessions);
            sessions.Attach(new Sink(this, IncomingEnvelope.FromClients));
            sessions.Announce();
            var verifier = new EnvelopeVerifier(membership, Options, new(new()), sessions: sessions);
            _clients.Add((new(membership.Id, key, verifier.Limits, sessions: sessions), verifier));
        }

        RunUntilQuiet();
    }

    private void StartReplica(ReplicaId id, EpochContext cluster)
    {
        var (disk, clock) = (new SimulatedStorage(), new HostClock(_time));
        var options = new JournalOptions { SegmentBytes = 1 << 20, Inline = true };
        var journal = JournalDirectory.Acquire(disk, cluster.Membership.Id, id, options).Open();
        var history = new ProtocolHistory(Options, [id], ["KeyValueStore"], true, _time);
        var log = NullLogger.Instance;
        var resources = new ReplicaResources
        {
            Clock = clock,
            Network = new Sink(this, id.Index),
            Wake = () => _isWoken = true,
            Observe = membership => new ReplicaObserver(
                id,
                membership,
                cluster.Membership.Id,
                Options,
                history,
                _metrics,
                clock,
                log
            ),
            StateCacheBytes = 64 << 20,
        };
        _replicas.Add(
            (
                new(new ReplicaHost(cluster, id, [_createService()], ReplicaStorage.Of(journal), resources)),
                disk,
                new AppointedLeader().Order
            )
        );
        _owned.Add(_replicas[^1].Node);
    }

    private void WriteBatches(int writes)
    {
        var session = SessionId.Create(new HostClock(_time).WallNow.Plus(TimeSpan.FromMinutes(5)), 1);
        for (var batch = 0; batch < Batches; batch++)
        {
            for (var i = 0; i < writes; i++, _requests++)
            {
                var (number, client) = Math.DivRem(_requests, _clients.Count);
                var request = _clients[(int)client].Signer.SignRequest(session, number + 1, _operationsOf(i));
                _network.Enqueue((IncomingEnvelope.FromClients, SessionParty.Of(new ReplicaId(0)), request.Envelope));
            }

            RunUntilQuiet();
        }
    }

    /// <summary>All envelopes take equally long. Those that arrive together are stepped in one iteration.</summary>
    private void RunUntilQuiet()
    {
        do
        {
            while (_network.TryDequeue(out var sent))
                Deliver(sent.From, sent.To, sent.Envelope);
            _isWoken = false;
            var before = GC.GetAllocatedBytesForCurrentThread();
            foreach (var (node, _, leader) in _replicas)
            {
                if (node.Step(leader))
                    node.Flush();
            }

            _allocated += GC.GetAllocatedBytesForCurrentThread() - before;
        } while (_network.Count > 0 || _isWoken);
    }

    private void Deliver(int from, SessionParty to, ReadOnlyMemory<byte> envelope)
    {
        _tally.Add(envelope);
        if (to.IsClient)
        {
            List<Input> inputs = [];
            _clients.Single(client => client.Signer.Client == to.Client).Verifier.TryVerify(envelope, inputs);
            _replies += inputs.Count(static input => input.Reply.Status == ReplyStatus.Executed);
            return;
        }

        var before = GC.GetAllocatedBytesForCurrentThread();
        _replicas[to.Replica.Index].Node.Replica!.Deliver(new(envelope, from));
        _allocated += GC.GetAllocatedBytesForCurrentThread() - before;
    }

    /// <summary>The counts for each write, summed over its client and all replicas.</summary>
    private sealed record Cost(
        double Messages,
        double BytesSent,
        double Flushes,
        double BytesWritten,
        double Signed,
        double Verified
    );

    private sealed class Sink(WriteCostTests cluster, int from) : IEnvelopeSink
    {
        public void ToReplica(ReplicaId to, ReadOnlyMemory<byte> envelope, ActivityContext trace) =>
            cluster._network.Enqueue((from, SessionParty.Of(to), envelope));

        public void ToClient(ClientId to, ReadOnlyMemory<byte> envelope) =>
            cluster._network.Enqueue((from, SessionParty.Of(to), envelope));
    }
}
