using OrleansPbft.ClientConsole.Bench;

namespace OrleansPbft.Benchmarks;

/// <summary>
/// One client of an open loop. Its requests begin on schedule, no matter how many are still unanswered.
/// </summary>
/// <remarks>
/// The latency of a request counts from its scheduled time. So a cluster or a client that is late does not look faster
/// than it is (no coordinated omission).
/// </remarks>
internal sealed class OpenLoopClient(IPbftClient client, OperationSource source, BenchTally tally, TimeProvider time)
{
    private readonly Lock _gate = new();
    private readonly List<Task> _underWay = [];

    /// <summary>How many requests began.</summary>
    public long Offered { get; private set; }

    /// <summary>How many requests were answered before the end of the loop.</summary>
    public long Accepted { get; private set; } // guarded by _gate

    /// <summary>
    /// Begins a request every <paramref name="interval"/>, the first after <paramref name="first"/>, for
    /// <paramref name="duration"/>. It does not wait for the answers.
    /// </summary>
    public async Task OfferAsync(
        TimeSpan first,
        TimeSpan interval,
        TimeSpan duration,
        CancellationToken cancellationToken
    )
    {
        var began = time.GetTimestamp();
        for (var due = first; due < duration; due += interval)
        {
            var wait = due - time.GetElapsedTime(began);
            if (wait > TimeSpan.Zero)
                await Task.Delay(
                    wait < TimeSpan.FromMilliseconds(1) ? TimeSpan.FromMilliseconds(1) : wait,
                    time,
                    cancellationToken
                );
            Offered++;
            _underWay.Add(AskAsync(began, due, cancellationToken));
            if (_underWay.Count >= 256)
                _underWay.RemoveAll(static task => task.IsCompleted);
        }

        var rest = duration - time.GetElapsedTime(began);
        if (rest > TimeSpan.Zero)
            await Task.Delay(rest, time, cancellationToken);
        lock (_gate)
            Accepted = tally.Requests;
    }

    /// <summary>Waits until every request has been answered, been refused or timed out.</summary>
    public Task WaitAsync() => Task.WhenAll(_underWay);

    private async Task AskAsync(long began, TimeSpan due, CancellationToken cancellationToken)
    {
        var bundle = source.Next();
        var operations = bundle.Count;
        try
        {
            var outcome = await client.SubmitAsync(bundle, cancellationToken);
            lock (_gate)
            {
                tally.OnAnswer(0, operations, time.GetElapsedTime(began) - due);
                if (
                    outcome.Results.Length != operations
                    || outcome.Results.Any(static result => result.Status != ExecutionStatus.Done)
                )
                    tally.OnError("WrongResult");
            }
        }
        catch (PbftBusyException)
        {
            lock (_gate)
                tally.OnBusy();
        }
        catch (PbftException failure)
        {
            lock (_gate)
                tally.OnError(failure.GetType().Name);
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // The request under way is not counted.
        }
    }
}
