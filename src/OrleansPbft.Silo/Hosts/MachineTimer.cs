namespace OrleansPbft.Silo.Hosts;

/// <summary>Claims a machine for an activation, with a timer that wakes the machine.</summary>
/// <remarks>This is not a grain timer, which would cost a call to the grain for each tick.</remarks>
internal static class MachineTimer
{
    /// <summary>Claims the machine. Call this while the grain is activating.</summary>
    /// <param name="grain">The grain that is activating.</param>
    /// <param name="machine">Its machine.</param>
    public static MachineHost.Claim TakeOver(Grain grain, MachineHost machine)
    {
        var timer = machine.CreateTimer();
        var claim = machine.TakeOver(delay => timer.Change(delay, Timeout.InfiniteTimeSpan), grain.DeactivateOnIdle);
        _ = claim.Fenced.ContinueWith(
            static (_, timer) => ((ITimer)timer!).Dispose(),
            timer,
            CancellationToken.None,
            TaskContinuationOptions.ExecuteSynchronously,
            TaskScheduler.Default
        );
        return claim;
    }
}
