namespace OrleansPbft.Server;

/// <summary>
/// Asks the other silos of the same Orleans cluster for the message traces that their replicas recorded. Returns
/// nothing if this silo is alone in its Orleans cluster.
/// </summary>
internal sealed class OtherSilos(CurrentEpoch epochs, IGrainFactory grains, TimeProvider time)
{
    private static readonly TimeSpan AnswerTimeout = TimeSpan.FromSeconds(1);

    /// <summary>Gets each other silo's part of a trace. A silo that does not answer in time is left out.</summary>
    public async Task<TraceDocument[]> FindAsync(string id, CancellationToken cancellationToken)
    {
        var epoch = epochs.Value;
        var answers = epoch.OnOtherSilos.Select(replica =>
            grains.AskAsync(
                epoch.Cluster,
                replica,
                replica => replica.GetTrace(id),
                AnswerTimeout,
                time,
                cancellationToken
            )
        );
        return [.. (await Task.WhenAll(answers)).OfType<TraceDocument>()];
    }
}
