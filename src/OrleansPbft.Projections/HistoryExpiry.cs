namespace OrleansPbft.Projections;

/// <summary>Deletes the rows of history entries that the replicas no longer keep.</summary>
internal sealed class HistoryExpiry(ProjectionStore store, IExpiringMapping[] mappings, TimeProvider time)
{
    /// <summary>Entries expire at full hours, so asking more often would gain little.</summary>
    private static readonly TimeSpan Interval = TimeSpan.FromMinutes(1);

    private (long Generation, DateTimeOffset At)? _last;

    /// <param name="stored">Loaded before this call, so that all rows are older than the answers of the replicas.</param>
    public async Task<ProjectionPosition> RunAsync(
        ChangeReader reader,
        ProjectionPosition stored,
        CancellationToken stop
    )
    {
        var now = time.GetUtcNow();
        if (_last is var (generation, at) && generation == stored.Generation && now - at < Interval)
            return stored;
        foreach (var mapping in mappings)
        {
            if (await reader.ReadHorizonAsync(mapping.Source, stop) is { } horizon)
                stored = await store.ExpireAsync(stored, mapping, horizon.UtcDateTime, now.UtcDateTime, stop);
        }

        _last = (stored.Generation, now);
        return stored;
    }
}
