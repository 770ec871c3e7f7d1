using OrleansPbft.Core;

namespace OrleansPbft.Node.Tests.EventLoop.Support;

/// <summary>Records what a loop reports.</summary>
internal sealed class RecordingLoopObserver : ILoopObserver
{
    public Dictionary<DropReason, int> Dropped { get; } = [];

    public Dictionary<RejectReason, int> Rejected { get; } = [];

    /// <summary>The inputs of the machine, in order.</summary>
    public List<Arrival> Steps { get; } = [];

    public Action? DuringStep { get; set; }

    public Exception? Halted { get; private set; }

    public void OnDropped(DropReason reason) => Dropped[reason] = Dropped.GetValueOrDefault(reason) + 1;

    public void OnRejected(int origin, RejectReason reason) =>
        Rejected[reason] = Rejected.GetValueOrDefault(reason) + 1;

    public void OnStepping(in Arrival arrival)
    {
        Steps.Add(arrival);
        DuringStep?.Invoke();
    }

    public void OnHalted(Exception reason) => Halted = reason;
}
