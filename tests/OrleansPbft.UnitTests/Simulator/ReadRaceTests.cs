using System.Buffers;
using System.Globalization;
using System.Text;
using OrleansPbft.Core;
using OrleansPbft.Node;
using OrleansPbft.Services;
using OrleansPbft.Simulator.Cluster;
using OrleansPbft.Simulator.Network;

namespace OrleansPbft.Simulator.Tests;

/// <summary>
/// Reads without ordering on whole clusters: reads race with writes on a bad network, with a faulty replica and one
/// that is behind.
/// </summary>
[Trait("Category", "Sweep")]
public sealed class ReadRaceTests
{
    private const int Seeds = 25;
    private const int Rounds = 120;
    private const int Laggard = 2;

    /// <summary>A counter only grows. So a read is stale if it shows less than was known when it began.</summary>
    [Theory]
    [InlineData(FaultMode.None)]
    [InlineData(FaultMode.Silent)]
    [InlineData(FaultMode.Stuck)]
    [InlineData(FaultMode.Wrong)]
    [InlineData(FaultMode.Lie)]
    [InlineData(FaultMode.Equivocate)]
    [InlineData(FaultMode.Slow)]
    [Trait("Category", "Nightly")]
    internal void No_read_returns_less_than_was_known_when_it_began(FaultMode mode)
    {
        var counted = new ReadCounts();
        for (var seed = 1UL; seed <= Seeds; seed++)
            Race(seed, mode, counted);

        Assert.True(counted.Accepted > Seeds * Rounds / 4, $"{counted}: too few for anything to be shown.");
        Assert.True(counted.Writes > Seeds * 5, $"{counted}: nothing was written meanwhile.");
    }

    /// <summary>
    /// The worst case: a correct replica is behind, and a Byzantine replica repeats its answers, so f + 1 agree on an
    /// old value.
    /// </summary>
    [Fact]
    [Trait("Category", "Long")]
    public void A_Byzantine_replica_that_repeats_the_answers_of_a_lagging_replica_makes_no_read_stale()
    {
        var counted = new ReadCounts();
        for (var seed = 1UL; seed <= Seeds; seed++)
        {
            Race(seed, FaultMode.None, counted, static cluster =>
                cluster.Replicas[3].Behaviour = new EchoReads(
                    new(new(3), cluster.Options.Cluster, new WireSigner(cluster.Wire, new(3)), new(1)),
                    cluster.Replicas[Laggard]
                )
            );
        }

        Assert.True(counted.Accepted > Seeds * Rounds / 4, $"{counted}: too few for anything to be shown.");
        Assert.True(counted.Ordered > Seeds, $"{counted}: nobody ever lagged.");
    }

    private static void Race(ulong seed, FaultMode mode, ReadCounts counted, Action<SimulatedCluster>? corrupt = null)
    {
        var random = new Prng(seed);
        var time = new VirtualTime();
        var options = new ProtocolOptions
        {
            Cluster = new(4),
            CheckpointInterval = 8,
            LogWindow = 16,
        };
        var report = new SimulationReport();
        var conditions = NetworkConditions.Good with
        {
            MaxDelay = TimeSpan.FromMilliseconds(8),
            DropPerMille = 10,
            DuplicatePerMille = 20,
        };
        var history = new History(counted);
        using var wire = new PlainWire(options);
        var links = new LaggingLinks(new RandomLinks(random, conditions, 7, report));
        using var cluster = new SimulatedCluster(
            options,
            time,
            wire,
            links,
            clients: 3,
            history,
            report,
            static _ => new KeyValueStore(),
            static _ => new()
        );
        var clients = Enumerable
            .Range(0, 3)
            .Select(i => new SimulatedClient(
                cluster,
                i,
                new() { Cluster = options.Cluster, RetransmitAfter = TimeSpan.FromMilliseconds(200) },
                maxInFlight: 4
            ))
            .ToArray();
        if (mode != FaultMode.None)
        {
            var faulty = cluster.Replicas[random.Between(0, 3)];
            faulty.Behaviour = Behaviour.Of(
                Fault.Of(mode),
                new(faulty.Id, options.Cluster, new WireSigner(wire, faulty.Id), random)
            );
        }

        corrupt?.Invoke(cluster);
        cluster.Start();
        for (var round = 0; round < Rounds; round++)
        {
            links.Lags = corrupt is not null && round % 20 is >= 5 and < 12;
            if (round % 2 == 0)
                clients[0].Submit(KeyValueOperation.Increment("k"));
            clients[1 + (round % 2)].Read(KeyValueOperation.Get("k"));
            var until = time.Now.Plus(TimeSpan.FromMilliseconds(random.Between(1, 20)));
            while (time.RunNext(until)) { }
        }
    }

    /// <summary>
    /// Drops the messages of the others to one replica while it is behind. Clients can always reach it.
    /// </summary>
    private sealed class LaggingLinks(ILinks links) : ILinks
    {
        public bool Lags { get; set; }

        public void Decide(int from, int to, ReadOnlyMemory<byte> envelope, List<Delivery> deliveries)
        {
            if (!Lags || to != Laggard || from >= 4 || from == Laggard)
                links.Decide(from, to, envelope, deliveries);
        }
    }

    /// <summary>Answers reads as another replica would at this moment, and claims that nothing is prepared.</summary>
    private sealed class EchoReads(BehaviourContext context, SimulatedReplica other) : Behaviour(context)
    {
        private readonly ArrayBufferWriter<byte> _result = new();

        protected override ReadReply Distort(ReadReply reply)
        {
            Act();
            _result.ResetWrittenCount();
            other.Service.Query(KeyValueOperation.Get("k"), _result);
            byte[] results =
            [
                1,
                0,
                0,
                0,
                (byte)OrleansPbft.ExecutionStatus.Done,
                (byte)_result.WrittenCount,
                0,
                0,
                0,
                .. _result.WrittenSpan,
            ];
            return reply.At(other.Machine.LastExecuted, SequenceNumber.Zero).With(results);
        }
    }

    private sealed class ReadCounts
    {
        public int Accepted { get; set; }

        public int Ordered { get; set; }

        public int Writes { get; set; }

        public override string ToString() => $"{Accepted} reads accepted, {Ordered} ordered, {Writes} writes";
    }

    /// <summary>The highest value that any client was told, now and when each read began.</summary>
    private sealed class History(ReadCounts counted) : Observer
    {
        private readonly Dictionary<(ClientId Client, long Number), long> _knownAtBegin = [];
        private long _known;

        public override void OnReadBegun(SimulatedClient client, Read read) =>
            _knownAtBegin[(read.Client, read.Number)] = _known;

        public override void OnReadEnded(SimulatedClient client, Read read, AcceptedRead? accepted)
        {
            if (accepted is null)
            {
                counted.Ordered++;
                return;
            }

            counted.Accepted++;
            var value = ValueOf(accepted.Results);
            Assert.True(
                value >= _knownAtBegin[(read.Client, read.Number)],
                $"{read} showed {value}; {_knownAtBegin[(read.Client, read.Number)]} was known."
            );
            Know(value);
        }

        public override void OnAccepted(SimulatedClient client, Request request, AcceptedReply accepted)
        {
            if (accepted.Reply.Status != ReplyStatus.Executed)
                return;
            if (client.Number == 0)
                counted.Writes++;
            Know(ValueOf(accepted.Reply.Results));
        }

        private static long ValueOf(ReadOnlyMemory<byte> results)
        {
            Assert.True(OperationResults.TryRead(results, out var read));
            Assert.True(KeyValueResult.TryRead(Assert.Single(read).Data, out var result));
            return result.Status == KeyValueStatus.NotFound
                ? 0
                : long.Parse(Encoding.UTF8.GetString(result.Value.Span), CultureInfo.InvariantCulture);
        }

        private void Know(long value) => _known = Math.Max(_known, value);
    }
}
