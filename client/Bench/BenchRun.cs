namespace OrleansPbft.ClientConsole.Bench;

/// <summary>Runs a benchmark, from the first connection to the report.</summary>
internal sealed class BenchRun(ClusterTarget target, BenchOptions options, ConsoleIo io) : IAsyncDisposable
{
    /// <summary>How long the replicas may take to execute all requests after the last one was sent.</summary>
    private static readonly TimeSpan SettleTimeout = TimeSpan.FromSeconds(15);

    private static readonly TimeSpan SettleInterval = TimeSpan.FromMilliseconds(50);

    private readonly TimeProvider _time = TimeProvider.System;
    private readonly List<EpochFollower> _connections = [];
    private readonly List<PbftClient> _clients = [];
    private readonly List<KeyPair> _keys = [];

    /// <summary>Runs a benchmark. If it is cancelled, it ends early and reports what was measured until then.</summary>
    /// <exception cref="UsageException">The options are invalid, or exceed the limits of the cluster.</exception>
    /// <exception cref="PbftException">The cluster is unreachable, or does not answer the first requests.</exception>
    public static async Task<BenchReport> RunAsync(
        ClusterTarget target,
        BenchOptions options,
        TimeSpan timeout,
        ConsoleIo io,
        CancellationToken cancellationToken
    )
    {
        await using var run = new BenchRun(target, options, io);
        var (loops, warmup) = await run.WarmUpAsync(new() { RequestTimeout = timeout }, cancellationToken);

        var began = run._time.GetTimestamp();
        var (gate, line) = options.Requests is { } requests
            ? (BenchGate.For(requests, run._time), new ProgressLine("measuring", null, requests * options.Bundle))
            : (BenchGate.For(options.Duration, run._time), new ProgressLine("measuring", options.Duration, null));
        var tallies = await loops.RunAsync(line, gate, cancellationToken);
        var endedEarly = ClosedLoops.EndedEarly(tallies, cancellationToken.IsCancellationRequested);
        return await run.ReportAsync(tallies, warmup, run._time.GetElapsedTime(began), endedEarly);
    }

    /// <summary>Connects the clients, and runs them for <see cref="BenchOptions.Warmup"/>.</summary>
    private async Task<(ClosedLoops Loops, BenchTally[] Warmup)> WarmUpAsync(
        PbftClientOptions clientOptions,
        CancellationToken cancellationToken
    )
    {
        Require(options.Problems());
        var cluster = await target.DescribeAsync(cancellationToken);
        Require(options.Problems(cluster));
        Connect(cluster, clientOptions);

        // The key-value store need not be the first service.
        var callers = _clients
            .Select(static client => client.For(nameof(KeyValueStore)))
            .SelectMany(client => Enumerable.Repeat(client, options.Concurrency))
            .Select((client, index) => new BenchClient(client, new(options, index), _time));
        var loops = new ClosedLoops([.. callers], io);
        await loops.OpenAsync(options.Concurrency, cancellationToken);
        var gate = BenchGate.For(options.Warmup, _time);
        return (loops, await loops.RunAsync(new("warming up", options.Warmup, null), gate, cancellationToken));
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

    private void Connect(ClusterInfo cluster, PbftClientOptions clientOptions)
    {
        // All clients share one signature cache, because a replica signs a whole batch of replies with one signature.
        var verifier = new SignatureVerifier(new SignatureCache());

        // In a federation, a connection authenticates with one client key, and a replica copies each reply to all
        // connections of that key. So each connection gets a key of its own. If the cluster has an access list of
        // clients, new keys would be refused, so there is a single connection.
        var connections = cluster.Services.Contains(Core.IClientList.ServiceName)
            ? 1
            : Math.Min(options.Connections, options.Clients);
        _keys.Add(target.CreateKeys());
        for (var i = 0; i < connections; i++)
            _connections.Add(target.Connect(cluster, i == 0 ? _keys[0] : NewKey(), verifier));
        for (var i = 0; i < options.Clients; i++)
        {
            var keys = target.Folder is not null || i < connections ? _keys[i % connections] : NewKey();
            _clients.Add(_connections[i % connections].CreateClient(keys, clientOptions));
        }

        KeyPair NewKey()
        {
            var keys = KeyPair.Create();
            _keys.Add(keys);
            return keys;
        }
    }

    /// <summary>Waits for the replicas to catch up, and makes the report.</summary>
    /// <param name="unmeasured">The counts of the warm-up. Only their errors are reported.</param>
    private async Task<BenchReport> ReportAsync(
        BenchTally[] measured,
        BenchTally[] unmeasured,
        TimeSpan elapsed,
        string? endedEarly
    )
    {
        var tally = new BenchTally();
        foreach (var counts in measured)
            tally.Add(counts);
        foreach (var counts in unmeasured)
            tally.AddErrors(counts);

        var (status, problem) = await SettleAsync();
        return new(
            Clients: options.Clients,
            Concurrency: options.Concurrency,
            Bundle: options.Bundle,
            Payload: options.Payload,
            ReadPercent: options.Reads,
            Connections: _connections.Count,
            Seconds: elapsed.TotalSeconds,
            Reads: tally.Reads,
            Writes: tally.Writes,
            Ordered: options.Ordered,
            ReadRequests: new(tally.QuorumReads, tally.OrderedReads),
            Requests: tally.Requests,
            LatencyMs: BenchLatency.Of(tally.Latency),
            Errors: tally.Errors,
            Busy: tally.Busy,
            EndedEarly: endedEarly,
            N: _clients[0].Cluster.Size.Replicas,
            View: status?.View,
            Replicas: [.. (status?.Replicas ?? []).Select(BenchReplica.Of)],
            StatusProblem: problem
        );
    }

    /// <summary>
    /// Waits until all reachable replicas have executed all requests. The answers needed only f + 1 of them, so the
    /// others may be behind.
    /// </summary>
    /// <returns>Their status, or why it is unknown: the measurements are reported in either case.</returns>
    private async Task<(StatusDocument? Status, string? Problem)> SettleAsync()
    {
        var began = _time.GetTimestamp();
        while (true)
        {
            StatusDocument status;
            try
            {
                status = await target.FetchStatusAsync(CancellationToken.None);
            }
            catch (PbftException failure)
            {
                return (null, failure.Message);
            }

            var reachable = status
                .Replicas.Where(static replica => replica.State != FederationStatus.Unreachable)
                .ToList();
            var settled =
                reachable.Select(static replica => replica.LastExecuted).Distinct().Count() == 1
                && reachable.All(static replica => replica.StateDigest.Length > 0);
            if (settled || _time.GetElapsedTime(began) > SettleTimeout)
                return (status, null);
            await Task.Delay(SettleInterval, _time);
        }
    }
}
