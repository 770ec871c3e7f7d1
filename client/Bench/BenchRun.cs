using OrleansPbft.Client;
using OrleansPbft.Cryptography;

namespace OrleansPbft.ClientConsole.Bench;

/// <summary>Runs a benchmark, from the first connection to the report.</summary>
internal sealed partial class BenchRun : IAsyncDisposable
{
    /// <summary>How many clients connect at a time.</summary>
    private const int OpenedAtOnce = 32;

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
        return await run.MeasureAsync(cancellationToken);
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

    private async Task<BenchReport> MeasureAsync(CancellationToken cancellationToken)
    {
        var loops = _clients
            .SelectMany(client => Enumerable.Repeat(client, _options.Concurrency))
            .Select((client, index) => new BenchClient(client, new(_options, index), _time))
            .ToArray();
        await Parallel.ForEachAsync(
            loops,
            new ParallelOptions { MaxDegreeOfParallelism = OpenedAtOnce, CancellationToken = cancellationToken },
            static async (loop, cancelled) => await loop.OpenAsync(cancelled)
        );

        var warmup =
            _options.Warmup > TimeSpan.Zero
                ? await RunAllAsync(
                    new("warming up", _options.Warmup, null),
                    loops,
                    BenchGate.For(_options.Warmup, _time),
                    cancellationToken
                )
                : [];
        if (_options.OpenLoop is { } rate)
            return await MeasureOpenLoopAsync(rate, loops, warmup, cancellationToken);

        var began = _time.GetTimestamp();
        var gate = _options.Requests is { } requests
            ? BenchGate.For(requests, _time)
            : BenchGate.For(_options.Duration, _time);
        var line = new ProgressLine(
            "measuring",
            _options.Requests is null ? _options.Duration : null,
            _options.Requests * _options.Bundle
        );
        var tallies = await RunAllAsync(line, loops, gate, cancellationToken);
        var elapsed = _time.GetElapsedTime(began);
        return await ReportAsync(
            tallies,
            warmup,
            elapsed,
            overload: null,
            EndedEarly(tallies, cancellationToken.IsCancellationRequested)
        );
    }

    private async Task<BenchReport> ReportAsync(
        BenchTally[] tallies,
        BenchTally[] warmup,
        TimeSpan elapsed,
        BenchOverload? overload,
        string? endedEarly
    )
    {
        var tally = new BenchTally();
        foreach (var measured in tallies)
            tally.Add(measured);
        foreach (var warming in warmup)
            tally.AddErrors(warming); // the warm-up is not measured, but its errors count

        var (status, problem) = await SettleAsync();
        return new()
        {
            Clients = _options.Clients,
            Concurrency = _options.Concurrency,
            Bundle = _options.Bundle,
            Payload = _options.Payload,
            ReadPercent = _options.Reads,
            Connections = _connections.Count,
            Seconds = elapsed.TotalSeconds,
            Reads = tally.Reads,
            Writes = tally.Writes,
            Ordered = _options.Ordered,
            ReadRequests = new(tally.QuorumReads, tally.OrderedReads),
            Requests = tally.Requests,
            LatencyMs = BenchLatency.Of(tally.Latency),
            Errors = tally.Errors,
            Busy = tally.Busy,
            Overload = overload,
            EndedEarly = endedEarly,
            N = _clients[0].Cluster.Cluster.Replicas,
            View = status?.View,
            Replicas = [.. (status?.Replicas ?? []).Select(BenchReplica.Of)],
            StatusProblem = problem,
        };
    }

    private async Task<BenchTally[]> RunAllAsync(
        ProgressLine line,
        BenchClient[] loops,
        BenchGate gate,
        CancellationToken cancellationToken
    )
    {
        var tallies = loops.Select(static _ => new BenchTally()).ToArray();
        using var done = new CancellationTokenSource();
        var progress = new BenchProgress(_io, _time).ShowAsync(line, tallies, done.Token);
        try
        {
            await Task.WhenAll(
                loops.Select(
                    (loop, index) =>
                        Task.Run(() => loop.RunAsync(gate, tallies[index], cancellationToken), CancellationToken.None)
                )
            );
        }
        finally
        {
            await done.CancelAsync();
            await progress;
        }

        return tallies;
    }

    /// <summary>Says why a run ended early; null if it did not.</summary>
    internal static string? EndedEarly(IReadOnlyCollection<BenchTally> tallies, bool wasCancelled)
    {
        var gaveUp = tallies.Where(static tally => tally.GaveUpBecause is not null).ToArray();
        if (gaveUp.Length > 0)
        {
            return $"{gaveUp.Length} of {tallies.Count} clients stopped after {BenchClient.MaxFailuresInARow} failures in a row, "
                + $"one of them with: {gaveUp[0].GaveUpBecause}";
        }

        return wasCancelled ? "It was stopped before its end." : null;
    }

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
            catch (PbftConnectionException unreachable)
            {
                return (null, unreachable.Message);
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
