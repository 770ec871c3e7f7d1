namespace OrleansPbft.Server;

/// <summary>The thread on which one replica runs the application's code, and its watchdog.</summary>
/// <remarks>
/// The thread starts with a job, and ends when no further job has come for a while. Its stack has the same size on
/// every platform. The watchdog abandons a job that takes too long. If the disk was to blame, the job then ends at its
/// next row. A call that still continues is hung. .NET cannot stop its thread, so the next job uses a new thread,
/// and the <see cref="CallQuarantine"/> keeps such threads from piling up. An abandoned read is left behind at
/// once if a batch waits for it, because trusted code may run for seconds before it reads a row.
/// </remarks>
internal sealed class ServiceThread(ReplicaId replica, CallQuarantine quarantine, TimeProvider time) : IServiceThread
{
    /// <summary>A bound: each read first holds the thread for <see cref="TimeLimits.BatchBehindRead"/>.</summary>
    public static readonly int MaxAbandonedReads = (int)(TimeLimits.LongestJob / TimeLimits.BatchBehindRead);

    private static readonly TimeSpan IdleTime = TimeSpan.FromSeconds(30);

    private readonly ReplicaId _replica = replica;
    private readonly CallQuarantine _quarantine = quarantine;
    private readonly object _gate = new(); // guards the next two fields
    private WatchedJob? _next;
    private bool _hasThread;

    // The reads whose threads were left behind, until they return or hang.
    private readonly WatchedJob?[] _abandonedReads = new WatchedJob?[MaxAbandonedReads];

    /// <summary>Tells whether a debugger is attached. A call may then wait at a breakpoint, or be ended by the stop button.</summary>
    public Func<bool> IsDebugged { get; init; } = static () => Debugger.IsAttached;

    bool IServiceThread.IsDebugged => IsDebugged();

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
        using var watchdog = time.CreateTimer(
            _ => Volatile.Read(ref running)?.OnTick(),
            null,
            TimeLimits.WatchdogTick,
            TimeLimits.WatchdogTick
        );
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

    private bool HasAbandonedRead(string method)
    {
        foreach (var read in _abandonedReads)
        {
            if (read?.Method == method)
                return true;
        }

        return false;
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
        private readonly bool _marksCalls = owner._quarantine.MarksCalls && !owner.IsDebugged();
        private readonly Lock _gate = new(); // guards all further fields
        private int _position;
        private CallName? _call; // null until the operation reaches the application's code
        private Incident? _hang;
        private bool _hasEnded; // as the replica knows it
        private bool _isWatched = true; // until the job returns or hangs
        private int _place = -1; // among the abandoned reads
        private long _tickedAt;

        // These are sums of ticks.
        private TimeSpan _jobTime;
        private TimeSpan _callTime;
        private TimeSpan _batchDelay;

        public string? Method => _call?.Method;

        private int AbandonedRegion => CrashMarker.RegionOfAbandonedRead(owner._replica, _place);

        public bool IsOverdue =>
            (monitor.IsOverdue || time.GetElapsedTime(_beganAt) >= TimeLimits.TrialSlice) && !owner.IsDebugged();

        public bool IsTurnOver => monitor.IsTurnOver && !owner.IsDebugged();

        /// <summary>Runs the job. Returns false if the watchdog has left this thread behind.</summary>
        public bool Run()
        {
            lock (_gate)
            {
                if (!owner.IsDebugged())
                    owner._quarantine.Mark(owner._replica.Index, job);
            }

            job.Run(this);
            lock (_gate)
            {
                StopWatching();
                if (_hang is not null)
                    owner._quarantine.OnReturned(_hang);
                if (_hasEnded)
                    return false;
                _hasEnded = true;
                EndCall();
                owner._quarantine.Unmark(owner._replica.Index);
            }

            onEnded();
            return true;
        }

        public void OnRequest(RequestId request) => monitor.OnRequest(request);

        public void OnOperation(int position)
        {
            monitor.OnOperation(position);
            lock (_gate)
            {
                EndCall();
                _position = position;
            }
        }

        public void OnCall(in CallName call)
        {
            monitor.OnCall(call);
            lock (_gate)
            {
                if (owner._quarantine.FindRefusal(call, isRead: job is ReadJob) is { } refusal)
                    job.Abandon(refusal);
                else if (job is ReadJob && owner.HasAbandonedRead(call.Method))
                    job.Abandon("An abandoned read of this method is still running.");
                if (job.Problem is not null)
                    throw new CallAbandonedException();
                if (_marksCalls)
                    owner._quarantine.Mark(owner._replica.Index, job, (_position, call));
                _call = call;
                _callTime = TimeSpan.Zero;
            }
        }

        /// <remarks>
        /// The watchdog counts its timer's ticks, and not the time that has passed. So a pause of the whole process
        /// counts as one tick, however long it lasts. So do ticks that have queued up in a starved thread pool. No tick
        /// counts while the gate is held, because its holder may be waiting for the disk.
        /// </remarks>
        public void OnTick()
        {
            if (!_gate.TryEnter())
                return;
            try
            {
                if (!_isWatched || owner.IsDebugged() || time.GetElapsedTime(_tickedAt) < TimeLimits.WatchdogTick / 2)
                    return;
                CountTick();
                _tickedAt = time.GetTimestamp();
                if (_callTime > TimeLimits.Call + TimeLimits.HangGrace)
                {
                    StopWatching();
                    _hang = _call is { } call ? owner._quarantine.OnHung(call) : null;
                }
                else if (_hasEnded || job is not ReadJob { Problem: not null, DelaysBatch: true } || !TryTakePlace())
                {
                    return;
                }

                if (_hasEnded)
                    return;
                Invariant.Require(job.Problem is not null, "a thread that is left behind reads no row");
                _hasEnded = true;
                if (_isWatched)
                    owner._quarantine.Mark(AbandonedRegion, job, _call is { } left ? (_position, left) : null);
                owner._quarantine.Unmark(owner._replica.Index);
            }
            finally
            {
                _gate.Exit();
            }

            owner.LeaveThreadBehind();
            onEnded();
        }

        /// <remarks>Only the replica's current job takes a place, so two jobs never race for one.</remarks>
        private bool TryTakePlace()
        {
            _place = Array.IndexOf(owner._abandonedReads, null);
            if (_place >= 0)
                Volatile.Write(ref owner._abandonedReads[_place], this);
            return _place >= 0;
        }

        private void StopWatching()
        {
            _isWatched = false;
            if (_place < 0)
                return;
            owner._quarantine.Unmark(AbandonedRegion);
            Volatile.Write(ref owner._abandonedReads[_place], null);
            _place = -1;
        }

        /// <summary>Abandons the job if its time is up. That waits for the row which the job is reading.</summary>
        private void CountTick()
        {
            _jobTime += TimeLimits.WatchdogTick;
            _callTime += TimeLimits.WatchdogTick;
            if (job is ReadJob { DelaysBatch: true })
                _batchDelay += TimeLimits.WatchdogTick;

            // A read is answered as a whole, so its calls share one limit.
            if ((job is ReadJob ? _jobTime : _callTime) > TimeLimits.Call)
                job.Abandon($"{_call?.Method ?? "The call"} was still running after {TimeLimits.Call.TotalSeconds} s.");
            else if (_batchDelay > TimeLimits.BatchBehindRead)
                job.Abandon($"A batch has waited for this read for {TimeLimits.BatchBehindRead.TotalSeconds} s.");
        }

        private void EndCall()
        {
            if (_marksCalls && job is ReadJob { Problem: null } && _call is { } finished)
                owner._quarantine.OnReadFinished(finished);
            _call = null;
            _callTime = TimeSpan.Zero;
        }
    }
}
