namespace OrleansPbft.ClientConsole.Bench;

/// <summary>One client of a benchmark in a closed loop: each request begins when the last one is answered.</summary>
internal sealed class BenchClient(IPbftClient client, OperationSource source, TimeProvider time)
{
    /// <summary>The loop ends after this many failures in a row, because the cluster is probably gone.</summary>
    public const int MaxFailuresInARow = 20;

    /// <summary>Connects and finds the primary, by sending one request that is not measured.</summary>
    public Task OpenAsync(CancellationToken cancellationToken) => SendAsync(source.Next(), cancellationToken);

    /// <summary>
    /// Sends requests until the gate closes, which happens when the benchmark has reached its duration or its number of
    /// requests.
    /// </summary>
    public async Task RunAsync(BenchGate gate, BenchTally tally, CancellationToken cancellationToken)
    {
        var failures = 0;
        while (failures < MaxFailuresInARow && !cancellationToken.IsCancellationRequested && gate.TryEnter())
        {
            var bundle = source.Next();
            var began = time.GetTimestamp();
            try
            {
                var outcome = await SubmitAsync(bundle, gate, tally, cancellationToken);
                if (source.IsQuery)
                    tally.OnQuery(outcome.Path);
                tally.OnAnswer(source.ReadsInBundle, bundle.Count - source.ReadsInBundle, time.GetElapsedTime(began));
                Check(outcome, bundle.Count, tally);
                failures = 0;
            }
            catch (PbftException failure)
            {
                tally.OnError(failure.GetType().Name);
                if (++failures == MaxFailuresInARow)
                    tally.OnGaveUp(failure.Message);
            }
            catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
            {
                return; // the request in flight is not counted
            }
        }
    }

    private async Task<BundleAnswer> SubmitAsync(
        IReadOnlyList<ReadOnlyMemory<byte>> bundle,
        BenchGate gate,
        BenchTally tally,
        CancellationToken cancellationToken
    )
    {
        for (var refusals = 1; ; refusals++)
        {
            try
            {
                return await SendAsync(bundle, cancellationToken);
            }
            catch (PbftBusyException busy) when (refusals < MaxFailuresInARow && !gate.IsOver)
            {
                // The wait counts as part of the request's time, because a busy cluster is slow for its clients. If the
                // cluster stays busy, that is an error.
                tally.OnBusy();
                await Task.Delay(busy.RetryAfter, time, cancellationToken);
            }
        }
    }

    private Task<BundleAnswer> SendAsync(
        IReadOnlyList<ReadOnlyMemory<byte>> bundle,
        CancellationToken cancellationToken
    ) => source.IsQuery ? client.QueryAsync(bundle, cancellationToken) : client.SubmitAsync(bundle, cancellationToken);

    private void Check(BundleAnswer outcome, int operations, BenchTally tally)
    {
        if (outcome.Results.Length != operations)
            tally.OnError("WrongNumberOfResults");
        for (var i = 0; i < Math.Min(outcome.Results.Length, operations); i++)
        {
            var result = outcome.Results[i];
            if (result.Status != ExecutionStatus.Done)
                tally.OnError(result.Status.ToString());
            else if (!source.Allows(i, KeyValueResult.StatusOf(result.Data.Span)))
                tally.OnError("WrongResult");
        }
    }
}
