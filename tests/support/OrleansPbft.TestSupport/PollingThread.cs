using OrleansPbft.Client;

namespace OrleansPbft.Tests;

/// <summary>
/// A thread that polls sockets until it is disposed of, like the thread of a replica in a federation.
/// </summary>
internal sealed class PollingThread : IDisposable
{
    private readonly Thread _thread;
    private volatile bool _isStopping;

    /// <param name="step">Runs before each poll.</param>
    public PollingThread(Action? step = null)
    {
        _thread = new(() => Run(step)) { IsBackground = true };
        _thread.Start();
    }

    public SocketPoller Poller { get; } = new();

    public bool IsCurrent => Thread.CurrentThread == _thread;

    public void Dispose()
    {
        _isStopping = true;
        Poller.Wake();
        _thread.Join();
    }

    private void Run(Action? step)
    {
        while (!_isStopping)
        {
            step?.Invoke();
            Poller.Poll(TimeSpan.MaxValue);
        }

        Poller.Dispose();
    }
}
