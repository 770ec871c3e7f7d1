using OrleansPbft.Core;
using OrleansPbft.Node;

namespace OrleansPbft.Simulator.Drafts;

/// <summary>What happens when one replica tries one call.</summary>
/// <param name="IsAbandoned">True if the replica refuses the call, or gives it up after the duration.</param>
/// <param name="IsLast">True if the trial is overdue afterwards, and skips the remaining calls.</param>
/// <param name="Calls">The replica measures the duration as this many equal calls; zero to charge nobody.</param>
internal readonly record struct CallTiming(
    TimeSpan Duration,
    bool IsAbandoned = false,
    bool IsLast = false,
    int Calls = 0
);

/// <summary>Runs one replica's jobs in virtual time. A timing applies to a whole request or read.</summary>
/// <remarks>A read of more than a second gets no answer. Its client has had it ordered by then.</remarks>
internal sealed class TimedServiceThread(VirtualTime time, Func<ClientId, CallTiming> timingOf) : IServiceThread
{
    public void Start(ServiceJob job, ICallMonitor monitor, Action onEnded)
    {
        var timer = new JobTimer(job, timingOf, time, monitor);
        job.Run(timer);
        if (job is ReadJob read && timer.Duration > TimeLimits.BatchBehindRead)
            Watch(read, timer.Duration, batchDelay: TimeSpan.Zero, onEnded);
        else
            time.After(timer.Duration, onEnded);
    }

    /// <summary>Ends a long read early if a batch waits for it, as the silo's watchdog does.</summary>
    private void Watch(ReadJob read, TimeSpan left, TimeSpan batchDelay, Action onEnded)
    {
        var tick = TimeSpans.Min(left, TimeLimits.WatchdogTick);
        if (left == TimeSpan.Zero || batchDelay > TimeLimits.BatchBehindRead)
            onEnded();
        else
            time.After(tick, () => Watch(read, left - tick, batchDelay + (read.DelaysBatch ? tick : default), onEnded));
    }

    private sealed class JobTimer(
        ServiceJob job,
        Func<ClientId, CallTiming> timingOf,
        VirtualTime time,
        ICallMonitor stopwatch
    ) : ICallMonitor
    {
        private bool _isLast;

        public TimeSpan Duration { get; private set; }

        public bool IsOverdue => _isLast;

        public void OnRequest(RequestId request)
        {
            var timing = timingOf(request.Client);
            if (timing.Calls > 0)
                time.After(Duration, () => stopwatch.OnRequest(request));
            for (var call = 0; call < timing.Calls; call++)
                time.After(Duration + (timing.Duration * call / timing.Calls), () => stopwatch.OnOperation(0));
            Duration += timing.Duration;
            var slice = job is ReadJob ? TimeLimits.ReadSlice : TimeLimits.TrialSlice;
            _isLast |= timing.IsLast || (timing.Calls > 0 && Duration >= slice);
            if (timing.IsAbandoned || (job is ReadJob && timing.Duration > TimeLimits.BatchBehindRead))
                job.Abandon("The call hangs, or is in quarantine.");
        }
    }
}
