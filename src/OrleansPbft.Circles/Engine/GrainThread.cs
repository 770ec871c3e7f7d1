namespace OrleansPbft.Circles;

/// <summary>The call at a position has hung, or has failed in a way that another machine may not share.</summary>
internal sealed class UnfinishedCallException(int position, Exception? cause)
    : Exception(
        cause is null
            ? "A private call has taken too long."
            : $"A private call could not be finished: {cause.GetType().Name}.",
        cause
    )
{
    public int Position => position;
}

/// <summary>Runs one job at a time with the stack that grains need, and gives it up if one of its calls hangs.</summary>
/// <remarks>.NET cannot stop a thread, so after an <see cref="UnfinishedCallException"/> this object must not be used again.</remarks>
internal sealed class GrainThread(TimeSpan callLimit)
{
    private static readonly TimeSpan IdleLimit = TimeSpan.FromSeconds(2);

    private readonly object _gate = new();
    private Action? _job;
    private bool _isAlive;
    private volatile Running? _running;
    private volatile bool _isAbandoned;

    /// <summary>True while a job that was given up still runs.</summary>
    public bool IsHung => _isAbandoned && _running is not null;

    /// <summary>Runs the application's code within a job.</summary>
    public T Call<T>(int position, Func<T> code)
    {
        _running = new(position, Stopwatch.GetTimestamp());
        string? violation = null;
        Invariant.OnViolated = problem => violation = problem; // a grain may catch the exception
        try
        {
            var result = code();
            return violation is null && !_isAbandoned ? result : throw new CallAbandonedException();
        }
        catch (Exception failure) when (failure is not DamagedStateException)
        {
            throw new UnfinishedCallException(position, failure);
        }
        finally
        {
            (Invariant.OnViolated, _running) = (null, null);
        }
    }

    public async Task<T> RunAsync<T>(Func<T> job)
    {
        var done = new TaskCompletionSource<T>(TaskCreationOptions.RunContinuationsAsynchronously);
        lock (_gate)
        {
            _job = () =>
            {
                try
                {
                    done.SetResult(job());
                }
                catch (Exception failure)
                {
                    done.SetException(failure);
                }
            };
            Monitor.Pulse(_gate);
            if (!_isAlive)
                new Thread(Serve, GrainStack.ThreadBytes)
                {
                    IsBackground = true,
                    Name = "pbft private grains",
                }.UnsafeStart();
            _isAlive = true;
        }

        while (!done.Task.IsCompleted)
        {
            await ((Task)done.Task).WaitAsync(callLimit / 4).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (_running is var (position, began) && Stopwatch.GetElapsedTime(began) > callLimit)
            {
                _isAbandoned = true;
                throw new UnfinishedCallException(position, cause: null);
            }
        }

        return await done.Task;
    }

    private void Serve()
    {
        using var culture = CommonCulture.Enter();
        while (Take() is { } job)
            job();
    }

    private Action? Take()
    {
        lock (_gate)
        {
            if (_job is null)
                Monitor.Wait(_gate, IdleLimit);
            (var job, _job, _isAlive) = (_job, null, _job is not null);
            return job;
        }
    }

    private sealed record Running(int Position, long Began);
}
