namespace OrleansPbft.Projections;

/// <summary>Writes the rows of a <see cref="Mapping"/>, and keeps only those that the table returns unchanged.</summary>
internal class TableMapping<TRow>(string source, Func<string, byte[], ValueReader, ProjectedRow[]> map)
    : Mapping(source, typeof(TRow), map)
    where TRow : ProjectedRow
{
    /// <summary>True if a value has at most one row, which can therefore be overwritten.</summary>
    protected virtual bool HasOneRow => true;

    public override async Task<MappedChange[]> WriteAsync(
        DbContext database,
        MappedChange[] changes,
        CancellationToken stop
    )
    {
        await ReplaceAsync(database, changes, stop);
        var ids = changes.SelectMany(static change => change.Rows).Select(static row => row.Id).ToList();
        var stored = ids is []
            ? []
            : await Rows(database)
                .AsNoTracking()
                .Where(row => EF.Parameter(ids).Contains(row.Id))
                .ToDictionaryAsync(static row => row.Id, stop);
        List<MappedChange> kept = new(changes.Length);
        List<MappedChange> changed = [];
        foreach (var change in changes)
        {
            if (FindChange(database, change.Rows, stored) is { } reason)
                changed.Add(change.Refuse(reason));
            else
                kept.Add(change);
        }

        if (changed.Count > 0)
            kept.AddRange(await WriteAsync(database, [.. changed], stop));
        foreach (var cleared in changes.Where(static change => change is { Location.IsClearing: true, IsStuck: false }))
        {
            var (hash, id) = (HashOf(cleared.Location.Grain.Key), cleared.Location.CollectionId);
            await Rows(database).Where(row => row.GrainHash == hash && row.CollectionId == id).ExecuteDeleteAsync(stop);
        }

        return [.. kept];
    }

    public override Task DeleteAsync(DbContext database, IEnumerable<string> keys, CancellationToken stop)
    {
        var hashes = keys.Select(HashOf).ToList();
        return Rows(database).Where(row => EF.Parameter(hashes).Contains(row.GrainHash)).ExecuteDeleteAsync(stop);
    }

    public override Task SweepAsync(
        DbContext database,
        long generation,
        IQueryable<RefusedRow> refused,
        CancellationToken stop
    ) =>
        Rows(database)
            .Where(row => row.Generation != generation && !refused.Any(entry => entry.RowId == row.Id))
            .ExecuteDeleteAsync(stop);

    protected static IQueryable<TRow> Rows(DbContext database) => database.Set<TRow>().IgnoreQueryFilters();

    /// <param name="values">Each <see cref="MappedChange.Id"/>.</param>
    protected virtual IQueryable<TRow> RowsOf(DbContext database, List<Guid> values) =>
        Rows(database).Where(row => EF.Parameter(values).Contains(row.Id));

    private static string? FindChange(DbContext database, ProjectedRow[] rows, Dictionary<Guid, TRow> stored)
    {
        foreach (var row in rows)
        {
            if (!stored.TryGetValue(row.Id, out var found))
                return "The database has not kept the row.";
            if (
                RowComparer.FindDifference(database.Model.FindRuntimeEntityType(row.GetType())!, row, found) is { } name
            )
                return $"The column or its converter would change {name}, for example by rounding or cutting it. Choose a column that holds the value, or round in the mapping. A cast from double to decimal needs that too, because it keeps all binary digits.";
        }

        return null;
    }

    private async Task ReplaceAsync(DbContext database, MappedChange[] changes, CancellationToken stop)
    {
        var upsert = Upsert.For(database, RowType);
        var overwrites = upsert is not null && HasOneRow;
        List<Guid> deleted =
        [
            .. from change in changes
            where !change.IsStuck && !change.Location.IsClearing && (change.Rows is [] || !overwrites)
            select change.Id,
        ];
        List<ProjectedRow> written = [.. changes.SelectMany(static change => change.Rows)];
        if (deleted.Count > 0)
            await RowsOf(database, deleted).ExecuteDeleteAsync(stop);
        if (written.Count > 0)
            await (upsert?.ExecuteAsync(written, stop) ?? TrackedInsert.ExecuteAsync(database, written, stop));
    }
}
