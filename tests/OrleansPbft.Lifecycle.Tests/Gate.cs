namespace OrleansPbft.Lifecycle.Tests;

/// <summary>Holds up work until the test lets it go on. A new gate is open.</summary>
internal sealed class Gate
{
    private TaskCompletionSource? _opened;

    public void Close() =>
        Interlocked.CompareExchange(ref _opened, new(TaskCreationOptions.RunContinuationsAsynchronously), null);

    public void Open() => Interlocked.Exchange(ref _opened, null)?.SetResult();

    public async Task PassAsync(CancellationToken cancellationToken)
    {
        if (Volatile.Read(ref _opened) is { } opened)
            await opened.Task.WaitAsync(cancellationToken);
        cancellationToken.ThrowIfCancellationRequested();
    }
}
