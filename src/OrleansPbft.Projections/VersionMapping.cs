namespace OrleansPbft.Projections;

/// <summary>See <see cref="GrainProjectionBuilder.MapVersions"/>.</summary>
/// <remarks>
/// During a fill, entries arrive out of order. So each row has only what its own entry says, and the database derives
/// the end of its period from the next row.
/// </remarks>
internal sealed class VersionMapping<TRow>(string grain, string[] members)
    : EntryMapping<TRow>($"{grain}/{ValueSource.History}:{string.Join(',', members)}", (_, fed) =>
        members.SelectMany(member => MemberVersions.Of<TRow>(fed, member))
    ),
        IExpiringMapping
    where TRow : VersionRow, new()
{
    private static readonly DateTime Never = DateTime.SpecifyKind(DateTime.MaxValue, DateTimeKind.Utc);

    /// <summary>Without a row, the earlier version would seem to go on.</summary>
    public override ProjectedRow[] Substitute(ProjectedRow[] refused)
    {
        foreach (var row in refused.Cast<TRow>().Where(static row => row.Value is not null))
            (row.Status, row.Value, row.NumericValue, row.TimeValue) = (VersionRow.Unknown, null, null, null);
        return refused;
    }

    public override async Task<MappedChange[]> WriteAsync(
        DbContext database,
        MappedChange[] changes,
        CancellationToken stop
    )
    {
        var ids = changes.Select(static change => change.Id).ToList();
        var earliest = RowsOf(database, ids)
            .GroupBy(static row => row.GrainHash)
            .Select(static rows => new { Grain = rows.Key, Since = rows.Min(static row => row.ValidFrom) });
        var replaced = await earliest.ToListAsync(stop);
        var written = await base.WriteAsync(database, changes, stop);

        // Each grain has a bound of its own, because the row of an erasure begins at the earliest time.
        var affected =
            from bound in earliest
            join row in Rows(database) on bound.Grain equals row.GrainHash
            where row.ValidUntil >= bound.Since
            select row.Id;
        await EndPeriodsAsync(database, Rows(database).Where(row => affected.Contains(row.Id)), stop);

        // A row that is gone for good may have ended an earlier period.
        var rewritten = written
            .SelectMany(static change => change.Rows.Cast<TRow>())
            .ToLookup(static row => row.GrainHash);
        foreach (var bound in replaced.Where(bound => rewritten[bound.Grain].All(row => row.ValidFrom > bound.Since)))
        {
            var since = DateTime.SpecifyKind(bound.Since, DateTimeKind.Utc);
            await EndPeriodsAsync(
                database,
                Rows(database).Where(row => row.GrainHash == bound.Grain && row.ValidUntil >= since),
                stop
            );
        }

        return written;
    }

    /// <remarks>After a restore, a period may end at a row that the fill has not written again.</remarks>
    public override async Task SweepAsync(
        DbContext database,
        long generation,
        IQueryable<RefusedRow> refused,
        CancellationToken stop
    )
    {
        await base.SweepAsync(database, generation, refused, stop);
        await EndPeriodsAsync(database, Rows(database).Where(static row => row.Number > 0), stop);
    }

    /// <remarks>One row for each member, without a grain, takes the place of all that have expired.</remarks>
    public async Task ExpireAsync(
        DbContext database,
        DateTime horizon,
        DateTime now,
        long generation,
        CancellationToken stop
    )
    {
        await Rows(database)
            .Where(row => row.Number == 0 || (row.ValidUntil <= horizon && row.ValidUntil < Never))
            .ExecuteDeleteAsync(stop);
        List<ProjectedRow> marks = [];
        foreach (var member in members)
        {
            var mark = MemberVersions.Before<TRow>(member);
            (mark.Id, mark.Generation, mark.ValidUntil) = (
                HashOf(member),
                generation,
                horizon == Never ? now : horizon
            );
            marks.Add(mark);
        }

        await TrackedInsert.ExecuteAsync(database, marks, stop);
    }

    private static Task<int> EndPeriodsAsync(DbContext database, IQueryable<TRow> rows, CancellationToken stop)
    {
        var all = Rows(database);
        return rows.Select(row => new
            {
                Row = row,
                End = all.Where(next =>
                        next.GrainHash == row.GrainHash && next.Member == row.Member && next.Ordinal > row.Ordinal
                    )
                    .OrderBy(next => next.Ordinal)
                    .Select(next => (DateTime?)next.ValidFrom)
                    .FirstOrDefault()
                    ?? Never,
            })
            .Where(static period => period.Row.ValidUntil != period.End)
            .ExecuteUpdateAsync(
                static columns => columns.SetProperty(period => period.Row.ValidUntil, period => period.End),
                stop
            );
    }
}
