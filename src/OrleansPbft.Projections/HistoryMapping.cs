namespace OrleansPbft.Projections;

/// <summary>A mapping whose rows must go when their entries expire, which the change feed does not report.</summary>
internal interface IExpiringMapping
{
    string Source { get; }

    /// <param name="horizon">No entry before this time is kept. It is the latest time if none is kept at all.</param>
    Task ExpireAsync(DbContext database, DateTime horizon, DateTime now, long generation, CancellationToken stop);
}

/// <summary>Writes any number of rows for each entry of the histories of one grain type.</summary>
internal abstract class EntryMapping<TRow>(string source, Func<string, FedEntry, IEnumerable<TRow>> map)
    : TableMapping<TRow>(source, (key, json, _) => [.. map(key, HistoryJson.Decode<FedEntry>(json))])
    where TRow : EntryRow
{
    protected override bool HasOneRow => false;

    protected override IQueryable<TRow> RowsOf(DbContext database, List<Guid> values) =>
        Rows(database).Where(row => EF.Parameter(values).Contains(row.EntryId));
}

/// <summary>See <see cref="GrainProjectionBuilder.MapHistory"/>.</summary>
internal sealed class HistoryMapping<TRow>(string grain, Func<string, HistoryEntry, IEnumerable<TRow>> map)
    : EntryMapping<TRow>($"{grain}/{ValueSource.History}", (key, fed) => Complete(map(key, fed.Entry!), fed)),
        IExpiringMapping
    where TRow : HistoryRow
{
    public Task ExpireAsync(
        DbContext database,
        DateTime horizon,
        DateTime now,
        long generation,
        CancellationToken stop
    ) => Rows(database).Where(row => row.Time < horizon).ExecuteDeleteAsync(stop);

    private static IEnumerable<TRow> Complete(IEnumerable<TRow> rows, FedEntry fed)
    {
        var entry = fed.Entry!;
        string? changes = null;
        HashSet<TRow> seen = new(ReferenceEqualityComparer.Instance);
        foreach (var row in rows)
        {
            if (!seen.Add(row))
                throw new InvalidOperationException(
                    "It has returned the same object twice. Return a new one for each row."
                );
            row.Number = entry.Number;
            row.Time = entry.Time.UtcDateTime;
            row.Caller = entry.Caller is { } caller ? caller.User ?? caller.ClientName ?? $"{caller.Client}" : null;
            row.Method = entry.Method;
            row.CallId = entry.CallId;
            row.Changes = changes ??= Encoding.UTF8.GetString(HistoryJson.Encode(entry.Changes));
            row.IsComplete =
                !fed.FollowsGap && (entry.Notes & (HistoryNotes.Abridged | HistoryNotes.ErasedHistory)) == 0;
            yield return row;
        }
    }
}
