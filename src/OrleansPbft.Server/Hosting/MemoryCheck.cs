namespace OrleansPbft.Server;

/// <summary>
/// Warns if this silo's process has less memory than its configured limits may require. The check runs at the start,
/// and in each new epoch.
/// </summary>
internal sealed class MemoryCheck(
    CurrentEpoch epochs,
    IOptions<PbftOptions> options,
    ILogger<MemoryCheck> log,
    HttpOptions? http = null
) : LifecycleService
{
    public override Task StartAsync(CancellationToken cancellationToken)
    {
        epochs.Changed += Check;
        Check();
        return Task.CompletedTask;
    }

    private void Check()
    {
        var budget = new MemoryBudget(epochs.Cluster.Options, http ?? new(), (long)options.Value.StateCacheMiB << 20);
        budget.WarnIfAbove(GC.GetGCMemoryInfo().TotalAvailableMemoryBytes, log);
    }
}
