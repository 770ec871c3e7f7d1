namespace OrleansPbft.Server;

/// <summary>A background service that does one thing at an interval, until the host stops.</summary>
internal abstract class PeriodicService(TimeSpan interval, TimeProvider time) : BackgroundService
{
    protected TimeProvider Time => time;

    protected abstract ValueTask OnTickAsync(CancellationToken stop);

    protected sealed override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        using var timer = new PeriodicTimer(interval, time);
        // End the loop by disposing of the timer. After a failed start, the host would log a cancellation exception as
        // an error.
        await using var stopping = stoppingToken.Register(timer.Dispose);
        while (await timer.WaitForNextTickAsync(CancellationToken.None))
            await OnTickAsync(stoppingToken);
    }
}
