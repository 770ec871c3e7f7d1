using OrleansPbft.Client;
using OrleansPbft.Cryptography;

namespace OrleansPbft.ClientConsole.Bench;

/// <summary>Runs a benchmark, from the first connection to the report.</summary>
internal sealed class BenchRun : IAsyncDisposable
{
    /// <summary>
    /// How many requests can wait in one client beside those in flight. The client refuses more at once, because they
    /// would wait too long.
    /// </summary>
    private const int MaxWaitingCalls = 1;

    /// <summary>How long the replicas may take to execute all requests after the last one was sent.</summary>
    private static readonly TimeSpan SettleTimeout = TimeSpan.FromSeconds(15);

    private static readonly TimeSpan SettleInterval = TimeSpan.FromMilliseconds(50);

    private readonly ClusterTarget _target;
    private readonly BenchOptions _options;
    private readonly ConsoleIo _io;
    private readonly TimeProvider _time = TimeProvider.System;
    private readonly List<ClusterConnection> _connections = [];
    private readonly List<PbftClient> _clients = [];
    private readonly List<KeyPair> _keys = [];

    private BenchRun(ClusterTarget target, BenchOptions options, ConsoleIo io)
    {
        _target = target;
        _options = options;
        _io = io;
    }

    /// <summary>Runs a benchmark. If it is cancelled, it ends early and reports what was measured until then.</summary>
    /// <exception cref="UsageException">
    /// The options contradict themselves, or exceed the limits of the cluster.
    /// </exception>
    /// <exception cref="PbftException">
    /// The cluster cannot be reached, or does not answer the first requests.
    /// </exception>
    public static async Task<BenchReport> RunAsync(
        ClusterTarget target,
        BenchOptions options,
        TimeSpan timeout,
        ConsoleIo io,
        CancellationToken cancellationToken
    )
    {
        Require(options.Problems());
        var cluster = await target.DescribeAsync(cancellationToken);
        Require(options.Problems(cluster));
        await using var run = new BenchRun(target, options, io);
        run.Connect(cluster, timeout);
        return await run.ReportAsync(await run.MeasureAsync(cancellationToken));
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var client in _clients)
            await client.DisposeAsync();
        foreach (var connection in _connections)
            await connection.DisposeAsync();
        foreach (var keys in _keys)
            keys.Dispose();
    }

    private static void Require(IReadOnlyList<string> problems)
    {
        if (problems.Count > 0)
            throw new UsageException(string.Join(' ', problems));
    }

    private void Connect(ClusterInfo cluster, TimeSpan timeout)
    {
        // Shared, because replicas sign a batch of replies only once.
        var verifier = new SignatureVerifier(new SignatureCache());

        // A connection to a federation serves one key, and replicas send a key's replies over all of its connections.
        // So each connection needs a key of its own. If only listed clients are served, there is just that of the
        // folder.
        var connections = cluster.Services.Contains(Core.IClientList.ServiceName)
            ? 1
            : Math.Min(_options.Connections, _options.Clients);
        _keys.Add(_target.CreateKeys());
        for (var i = 0; i < connections; i++)
            _connections.Add(_target.Connect(cluster, i == 0 ? _keys[0] : KeyOf(), verifier));
        for (var i = 0; i < _options.Clients; i++)
        {
            var keys = _target.Folder is not null || i < connections ? _keys[i % connections] : KeyOf();
            _clients.Add(_connections[i % connections].CreateClient(keys, BehaviourOf(timeout)));
        }

        KeyPair KeyOf()
        {
            var keys = KeyPair.Create();
            _keys.Add(keys);
            return keys;
        }
    }

    private async Task<BenchMeasurement> MeasureAsync(CancellationToken cancellationToken)
    {
        var callers = _clients
            .SelectMany(client => Enumerable.Repeat(client, _options.Concurrency))
            .Select((client, index) => new BenchClient(client, new(_options, index), _time));
        var loops = new ClosedLoops([.. callers], _io, _time);
        await loops.OpenAsync(cancellationToken);

        var warmup =
            _options.Warmup > TimeSpan.Zero
                ? await loops.RunAsync(
                    new("warming up", _options.Warmup, null),
                    BenchGate.For(_options.Warmup, _time),
                    cancellationToken
                )
                : [];
        if (_options.OpenLoop is { } rate)
            return await new OpenLoopRun(_options, _clients, loops, _io, _time).MeasureAsync(
                rate,
                warmup,
                cancellationToken
            );

        var began = _time.GetTimestamp();
        var gate = _options.Requests is { } requests
            ? BenchGate.For(requests, _time)
            : BenchGate.For(_options.Duration, _time);
        var line = new ProgressLine(
            "measuring",
            _options.Requests is null ? _options.Duration : null,
            _options.Requests * _options.Bundle
        );
        var tallies = await loops.RunAsync(line, gate, cancellationToken);
        var endedEarly = ClosedLoops.EndedEarly(tallies, cancellationToken.IsCancellationRequested);
        return new(tallies, warmup, _time.GetElapsedTime(began), Overload: null, endedEarly);
    }

    private async Task<BenchReport> ReportAsync(BenchMeasurement measurement)
    {
        var tally = new BenchTally();
        foreach (var measured in measurement.Tallies)
            tally.Add(measured);
        foreach (var unmeasured in measurement.Unmeasured)
            tally.AddErrors(unmeasured);

        var (status, problem) = await SettleAsync();
        return new()
        {
            Clients = _options.Clients,
            Concurrency = _options.Concurrency,
            Bundle = _options.Bundle,
            Payload = _options.Payload,
            ReadPercent = _options.Reads,
            Connections = _connections.Count,
            Seconds = measurement.Elapsed.TotalSeconds,
            Reads = tally.Reads,
            Writes = tally.Writes,
            Ordered = _options.Ordered,
            ReadRequests = new(tally.QuorumReads, tally.OrderedReads),
            Requests = tally.Requests,
            LatencyMs = BenchLatency.Of(tally.Latency),
            Errors = tally.Errors,
            Busy = tally.Busy,
            Overload = measurement.Overload,
            EndedEarly = measurement.EndedEarly,
            N = _clients[0].Cluster.Cluster.Replicas,
            View = status?.View,
            Replicas = [.. (status?.Replicas ?? []).Select(BenchReplica.Of)],
            StatusProblem = problem,
        };
    }

    private PbftClientOptions BehaviourOf(TimeSpan timeout) =>
        _options.OpenLoop is null
            ? new() { RequestTimeout = timeout }
            : new()
            {
                RequestTimeout = timeout,
                MaxWaitingCalls = MaxWaitingCalls,
                SharesRequests = false,
            };

    /// <summary>
    /// Waits until all replicas have executed all requests. The answers needed only f + 1 of them, so the others may be
    /// behind.
    /// </summary>
    /// <returns>
    /// Their status, or why it is unknown. This does not throw, because the measurements are worth a report in any
    /// case.
    /// </returns>
    private async Task<(StatusDocument? Status, string? Problem)> SettleAsync()
    {
        var began = _time.GetTimestamp();
        while (true)
        {
            StatusDocument status;
            try
            {
                status = await _target.FetchStatusAsync(CancellationToken.None);
            }
            catch (PbftException failure)
            {
                return (null, failure.Message);
            }

            var settled =
                status.Replicas.Select(static replica => replica.LastExecuted).Distinct().Count() == 1
                && status.Replicas.All(static replica => replica.StateDigest.Length > 0);
            if (settled || _time.GetElapsedTime(began) > SettleTimeout)
                return (status, null);
            await Task.Delay(SettleInterval, _time);
        }
    }
}
