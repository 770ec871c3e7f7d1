using OrleansPbft.Core;
using OrleansPbft.Node;

namespace OrleansPbft.Server;

/// <summary>The thread on which one replica runs the application's code. Its stack has the same size on every platform.</summary>
/// <remarks>The thread starts with a job, and ends when no further job has come for a while.</remarks>
internal sealed class ServiceThread(TimeProvider time) : IServiceHost
{
    private const int StackBytes = 16 << 20;

    private static readonly TimeSpan IdleTime = TimeSpan.FromSeconds(30);

    private readonly object _gate = new(); // guards the next two fields
    private Assignment? _next;
    private bool _isRunning;

    public void Start(ServiceJob job, ClientShares shares, Action onEnded)
    {
        lock (_gate)
        {
            _next = new(job, shares, onEnded, time);
            if (!_isRunning)
                new Thread(Run, StackBytes) { IsBackground = true, Name = "pbft grains" }.UnsafeStart();
            _isRunning = true;
            Monitor.Pulse(_gate);
        }
    }

    private void Run()
    {
        while (Take() is { } assignment)
            assignment.Run();
    }

    private Assignment? Take()
    {
        lock (_gate)
        {
            if (_next is null)
                Monitor.Wait(_gate, IdleTime);
            (var taken, _next) = (_next, null);
            _isRunning = taken is not null;
            return taken;
        }
    }

    /// <summary>Runs one job, and charges each client for the time from its first operation to the next client's.</summary>
    private sealed class Assignment(ServiceJob job, ClientShares shares, Action onEnded, TimeProvider time)
        : ICallMonitor
    {
        private ClientId? _client;
        private long _since;

        public void Run()
        {
            job.Run(this);
            SwitchTo(null);
            onEnded();
        }

        public string? Enter(ClientId client, IEndorsedService service, ReadOnlyMemory<byte> operation)
        {
            if (client != _client)
                SwitchTo(client);
            return null;
        }

        public void Exit() { }

        private void SwitchTo(ClientId? next)
        {
            if (_client is { } client)
                shares.Charge(client, time.GetElapsedTime(_since));
            (_client, _since) = (next, time.GetTimestamp());
        }
    }
}
