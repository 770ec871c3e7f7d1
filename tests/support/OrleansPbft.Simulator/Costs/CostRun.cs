using System.Globalization;
using OrleansPbft.Core;
using OrleansPbft.Node;
using OrleansPbft.Security;
using OrleansPbft.Services;
using OrleansPbft.Simulator.Cluster;
using OrleansPbft.Simulator.Network;

namespace OrleansPbft.Simulator.Costs;

/// <summary>
/// Measures what a request costs. It runs a whole cluster with real signatures and MACs in one thread, on links that
/// lose nothing and delay every message equally.
/// </summary>
/// <remarks>
/// Each client has one request in flight. For batches of one request there is a single client, and nothing waits.
/// Otherwise there are twice as many clients as requests in a batch, and only one batch is ordered at a time. The
/// requests for the next batch arrive meanwhile, so every batch is full. Once batches are full, everything is counted
/// that is sent between two executions of the primary. These are whole periods of a run that repeats itself, so the
/// same plan always gives the same counts.
/// </remarks>
internal sealed class CostRun : IDisposable
{
    private const int KeyLength = 16;
    private const int ValueBytes = 16;
    private const int WarmUpBatches = 8;

    // The length of one message delay. It does not matter, as long as a batch takes far less than the time-outs.
    private static readonly TimeSpan Delay = TimeSpan.FromMilliseconds(1);

    private readonly CostPlan _plan;
    private readonly Prng _random;
    private readonly VirtualTime _time = new();
    private readonly EnvelopeTally _tally;
    private readonly SimulatedCluster _cluster;
    private readonly SimulatedClient[] _clients;
    private readonly Dictionary<int, Instant> _submitted = [];
    private bool _isMeasuring;
    private long _answered;
    private TimeSpan _latencySum;
    private TimeSpan _maxLatency;
    private int _resultsBytes = -1;

    private CostRun(CostPlan plan)
    {
        _plan = plan;
        _random = new(plan.Seed);
        var clients = plan.Batch == 1 ? 1 : 2 * plan.Batch;
        var options = new ProtocolOptions
        {
            Cluster = new(plan.Replicas),
            MaxBatchSize = plan.Batch,
            Pipeline = 1,
            CheckpointInterval = plan.Batches,
            LogWindow = Math.Max(256, 2 * plan.Batches),
        };
        _tally = new(new(options));
        var report = new SimulationReport();
        var wire = new MacWire(options, _time, report, new SessionKeyOptions());
        _cluster = new(
            options,
            _time,
            wire,
            new SteadyLinks(Delay, _tally),
            clients,
            new Meter(this),
            report,
            static _ => new KeyValueStore(),
            static _ => new LoopOptions()
        );
        var session = new ClientSessionOptions { Cluster = options.Cluster, Window = options.SessionWindow };
        _clients =
        [
            .. Enumerable.Range(0, clients).Select(i => new SimulatedClient(_cluster, i, session, maxInFlight: 1)),
        ];
    }

    /// <summary>Runs a cluster until everything in the plan is measured.</summary>
    /// <exception cref="ArgumentException">The plan is not valid. The message says why.</exception>
    public static CostPoint Measure(CostPlan plan)
    {
        ArgumentNullException.ThrowIfNull(plan);
        if (plan.Problems() is [var problem, ..])
            throw new ArgumentException(problem, nameof(plan));
        using var run = new CostRun(plan);
        return run.Measure();
    }

    /// <inheritdoc/>
    public void Dispose() => _cluster.Dispose();

    private SequenceNumber Executed => _cluster.Replicas[0].Machine.LastExecuted;

    private CostPoint Measure()
    {
        _cluster.Start();
        foreach (var client in _clients)
            Submit(client);
        RunUntilExecuted(Executed.Plus(WarmUpBatches));

        _isMeasuring = true;
        _tally.Clear();
        RunUntilExecuted(Executed.Plus(_plan.Batches));
        return Result();
    }

    /// <summary>Runs until the primary has executed <paramref name="sequence"/>, and everything
    /// that this causes at the same moment has happened.</summary>
    private void RunUntilExecuted(SequenceNumber sequence)
    {
        RunUntil(() => Executed >= sequence);
        if (Executed != sequence)
            throw new InvalidOperationException(
                $"The primary executed up to {Executed}, and not one batch at a time up to {sequence}."
            );
        var moment = _time.Now.Plus(Delay / 2); // nothing else is due earlier, because everything takes whole delays
        while (_time.RunNext(moment)) { }
    }

    private void RunUntil(Func<bool> isDone)
    {
        // Many times what it should take, to notice a cluster that is stuck.
        var deadline = _time.Now.Plus(TimeSpan.FromSeconds(10) + (Delay * 20 * (_plan.Batches + _clients.Length)));
        while (!isDone())
        {
            if (!_time.RunNext(deadline))
                throw new InvalidOperationException("The simulated cluster is stuck, although it has no faults.");
        }
    }

    private void Submit(SimulatedClient client)
    {
        var key = _random.Next().ToString("x16", CultureInfo.InvariantCulture);
        var value = new byte[ValueBytes];
        for (var i = 0; i < value.Length; i++)
            value[i] = (byte)_random.Next();
        client.Submit(KeyValueOperation.Put(key, value));
    }

    private void OnAccepted(SimulatedClient client)
    {
        if (_isMeasuring)
        {
            var latency = _time.Now.Since(_submitted[client.Number]);
            _answered++;
            _latencySum += latency;
            if (latency > _maxLatency)
                _maxLatency = latency;
        }

        _time.After(TimeSpan.Zero, () => Submit(client)); // not during the callback
    }

    private void OnReplied(Reply reply)
    {
        if (!_isMeasuring || _resultsBytes == reply.Results.Length)
            return;
        if (_resultsBytes >= 0)
            throw new InvalidOperationException(
                "The formula for bytes needs results of equal lengths, but they differ."
            );
        _resultsBytes = reply.Results.Length;
    }

    private CostPoint Result()
    {
        var operationBytes = KeyValueOperation.Put(new('0', KeyLength), new byte[ValueBytes]).Length;
        var formula = new CostFormula(_plan, operationBytes, _resultsBytes);
        var expected = new SortedDictionary<MessageKind, KindCost>
        {
            [MessageKind.Checkpoint] = formula.OfCheckpoint(),
        };
        foreach (var (kind, cost) in formula.OfBatch())
            expected[kind] = cost * _plan.Batches;
        return new()
        {
            Plan = _plan,
            Requests = _answered,
            Measured = _tally.Snapshot(),
            Formula = expected,
            OperationBytes = operationBytes,
            ResultsBytes = _resultsBytes,
            LatencyDelays = _latencySum / Delay / _answered,
            MaxLatencyDelays = _maxLatency / Delay,
        };
    }

    private sealed class Meter(CostRun run) : Observer
    {
        public override void OnSubmitted(SimulatedClient client, Request request) =>
            run._submitted[client.Number] = run._time.Now;

        public override void OnAccepted(SimulatedClient client, Request request, AcceptedReply accepted) =>
            run.OnAccepted(client);

        public override void OnReplied(SimulatedReplica replica, Reply reply) => run.OnReplied(reply);
    }
}
