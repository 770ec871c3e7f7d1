using OrleansPbft.Core;
using OrleansPbft.Node;

namespace OrleansPbft.Simulator.Drafts;

/// <summary>What happens when one replica tries one call.</summary>
/// <param name="IsAbandoned">True if the replica refuses the call, or gives it up after the duration.</param>
/// <param name="IsLast">True if the trial is overdue afterwards, and skips the remaining calls.</param>
internal readonly record struct CallTiming(TimeSpan Duration, bool IsAbandoned = false, bool IsLast = false);

/// <summary>Runs one replica's trials in virtual time. Each request must have one call.</summary>
internal sealed class TimedServiceThread(VirtualTime time, Func<ClientId, CallTiming> timingOf) : IServiceThread
{
    public void Start(ServiceJob job, ICallMonitor monitor, Action onEnded)
    {
        var timer = new JobTimer(job, timingOf);
        job.Run(timer);
        time.After(timer.Duration, onEnded);
    }

    private sealed class JobTimer(ServiceJob job, Func<ClientId, CallTiming> timingOf) : ICallMonitor
    {
        public TimeSpan Duration { get; private set; }

        public bool IsOverdue { get; private set; }

        public void OnRequest(RequestId request)
        {
            var timing = timingOf(request.Client);
            Duration += timing.Duration;
            IsOverdue |= timing.IsLast;
            if (timing.IsAbandoned)
                job.Abandon("The call hangs, or is in quarantine.");
        }
    }
}
