using System.Threading.Channels;

namespace OrleansPbft.Circles;

/// <summary>Repeats a step while it has work, and otherwise sleeps until it is woken. Thread-safe.</summary>
internal sealed class WorkerLoop
{
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(500);

    private readonly Channel<bool> _woken = Channel.CreateBounded<bool>(
        new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropWrite }
    );

    /// <summary>Runs loops until one of them fails, and then ends the others.</summary>
    /// <param name="onRetrying">Is told of each failure to reach the cluster, after which the step is repeated.</param>
    public static async Task RunAllAsync(
        (WorkerLoop Loop, Func<CancellationToken, Task<bool>> Step)[] loops,
        Action<Exception>? onRetrying,
        CancellationToken cancellationToken
    )
    {
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        Task[] running =
        [
            .. loops.Select(one =>
                Task.Run(() => one.Loop.RunAsync(one.Step, onRetrying, ending.Token), CancellationToken.None)
            ),
        ];
        var first = await Task.WhenAny(running);
        await ending.CancelAsync();
        await Task.WhenAll([first, .. running.Except([first])]); // throws the first failure, also one during the ending
    }

    public void Wake() => _woken.Writer.TryWrite(true);

    private async Task RunAsync(
        Func<CancellationToken, Task<bool>> step,
        Action<Exception>? onRetrying,
        CancellationToken cancellationToken
    )
    {
        Activity.Current = null; // a silo must not learn the trace of a private call
        while (true)
        {
            cancellationToken.ThrowIfCancellationRequested();
            try
            {
                if (!await step(cancellationToken))
                    await _woken.Reader.ReadAsync(cancellationToken);
            }
            catch (PbftException failure)
            {
                onRetrying?.Invoke(failure);
                await Task.Delay(RetryDelay, cancellationToken);
            }
        }
    }
}
