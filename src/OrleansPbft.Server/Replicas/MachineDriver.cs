namespace OrleansPbft.Server;

/// <summary>
/// Lets an activation drive the machine that its grain has in the current epoch, with a timer that wakes it.
/// </summary>
/// <remarks>
/// This is not a grain timer, which would cost a call to the grain for each tick. Use it on the grain's turns.
/// </remarks>
/// <param name="grain">The activation.</param>
/// <param name="find">Finds the machine; null while none runs.</param>
internal sealed class MachineDriver<THost>(Grain grain, Func<THost?> find)
    where THost : MachineHost
{
    private (THost Machine, MachineHost.Claim Claim)? _claimed;

    /// <summary>Gets the machine, and claims it if it is new. Null while none runs.</summary>
    public THost? Claim()
    {
        var machine = find();
        if (machine == _claimed?.Machine)
            return machine;
        _claimed = machine is null ? null : (machine, TakeOver(machine)); // the last one was stopped with its epoch
        return machine;
    }

    /// <summary>Completes when the machine's loop has stopped.</summary>
    public Task ReleaseAsync() => _claimed is var (machine, claim) ? machine.ReleaseAsync(claim) : Task.CompletedTask;

    private MachineHost.Claim TakeOver(THost machine)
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
