using System.Diagnostics;
using OrleansPbft.Core;
using OrleansPbft.Node;
using OrleansPbft.ReplicatedGrains;

namespace OrleansPbft.Server;

/// <summary>The thread on which one replica runs the application's code, and its watchdog (ADR 0064).</summary>
/// <remarks>
/// The thread starts with a job, and ends when no further job has come for a while. Its stack has the same size on
/// every platform. .NET cannot stop a thread that hangs, so the watchdog abandons the job and leaves the thread behind.
/// The next job gets a new thread, and the <see cref="CallQuarantine"/> keeps such threads from piling up.
/// </remarks>
internal sealed class ServiceThread(ReplicaId replica, CallQuarantine quarantine, TimeProvider time) : IServiceThread
{
    /// <summary>A call that takes more seconds than this is taken to hang.</summary>
    public const int MaxSeconds = 10;

    /// <summary>
    /// After this many seconds, a request begins no further call, and is abandoned. Its calls then come again in smaller
    /// requests.
    /// </summary>
    public const int MaxRequestSeconds = 3;

    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan IdleTime = TimeSpan.FromSeconds(30);

    private readonly ReplicaId _replica = replica;
    private readonly CallQuarantine _quarantine = quarantine;
    private readonly object _gate = new(); // guards the next two fields
    private WatchedJob? _next;
    private bool _hasThread;

    /// <summary>
    /// Tells whether a debugger is attached. A call may then wait at a breakpoint, or be ended by the stop button.
    /// </summary>
    public Func<bool> IsDebugged { get; init; } = static () => Debugger.IsAttached;

    public void Start(ServiceJob job, ICallMonitor monitor, Action onEnded)
    {
        lock (_gate)
        {
            _next = new(this, job, monitor, time, onEnded);
            if (!_hasThread)
                new Thread(Run, GrainStack.ThreadBytes) { IsBackground = true, Name = "pbft grains" }.UnsafeStart();
            _hasThread = true;
            Monitor.Pulse(_gate);
        }
    }

    private void Run()
    {
        WatchedJob? running = null;
        using var watchdog = time.CreateTimer(_ => Volatile.Read(ref running)?.OnTick(), null, Second, Second);
        do Volatile.Write(ref running, Take());
        while (running?.Run() == true);
    }

    private WatchedJob? Take()
    {
        lock (_gate)
        {
            if (_next is null)
                Monitor.Wait(_gate, IdleTime);
            (var taken, _next) = (_next, null);
            _hasThread = taken is not null;
            return taken;
        }
    }

    private void LeaveThreadBehind()
    {
        lock (_gate)
            _hasThread = false;
    }

    /// <summary>One job. Either its thread or the watchdog reports its end, whichever comes first.</summary>
    private sealed class WatchedJob(
        ServiceThread owner,
        ServiceJob job,
        ICallMonitor monitor,
        TimeProvider time,
        Action onEnded
    ) : ICallMonitor
    {
        private readonly long _beganAt = time.GetTimestamp();
        private readonly Lock _gate = new(); // guards all further fields
        private CallName? _call; // the last call that has begun; null once the job has ended in time
        private int _callTicks;
        private int _requestTicks;
        private long _tickedAt;
        private bool _hasTimedOut;

        public bool IsOverdue => monitor.IsOverdue || (time.GetElapsedTime(_beganAt) >= Second && !owner.IsDebugged());

        /// <summary>Runs the job. Returns false if the watchdog has left this thread behind.</summary>
        public bool Run()
        {
            job.Run(this);
            lock (_gate)
            {
                if (_hasTimedOut)
                {
                    owner._quarantine.OnReturned(_call!.Value);
                    return false;
                }

                if (_call is not null)
                    owner._quarantine.SetRunning(owner._replica, null);
                _call = null;
            }

            onEnded();
            return true;
        }

        public void OnRequest(RequestId request)
        {
            lock (_gate)
                _requestTicks = _callTicks = 0;
            monitor.OnRequest(request);
        }

        public void OnCall(in CallName call)
        {
            if (owner._quarantine.FindRefusal(call) is { } refusal)
                job.Abandon(refusal);
            lock (_gate)
            {
                if (_requestTicks > MaxRequestSeconds)
                    job.Abandon($"The calls of one request took more than {MaxRequestSeconds} s together.");
                if (job.Problem is not null)
                    throw new CallAbandonedException();
                if (call != _call && !owner.IsDebugged())
                    owner._quarantine.SetRunning(owner._replica, call);
                (_call, _callTicks) = (call, 0);
            }
        }

        /// <remarks>
        /// The watchdog counts its timer's ticks, and not the time that has passed. So a pause of the whole process
        /// counts as one second, however long it lasts. So do ticks that have queued up in a starved thread pool.
        /// </remarks>
        public void OnTick()
        {
            lock (_gate)
            {
                if (
                    _hasTimedOut
                    || _call is not { } call
                    || owner.IsDebugged()
                    || time.GetElapsedTime(_tickedAt) < Second / 2
                )
                    return;
                _tickedAt = time.GetTimestamp();
                _requestTicks++;
                if (++_callTicks <= MaxSeconds)
                    return;
                _hasTimedOut = true;
                job.Abandon($"{call.Method} was still running after {MaxSeconds} s.");
                owner._quarantine.OnHung(call);
                owner._quarantine.SetRunning(owner._replica, null);
            }

            owner.LeaveThreadBehind();
            onEnded();
        }
    }
}
