using Microsoft.Data.Sqlite;
using OrleansPbft.Security;

namespace OrleansPbft.Projections;

/// <summary>The database of a projection: the projected tables, the position, and the list of refused rows.</summary>
/// <remarks>
/// Each method that writes rows takes the position that was stored when their values were read, and returns the new
/// position. It throws a <see cref="DbUpdateConcurrencyException"/> if another process has committed since. So no row
/// is overwritten with an older value.
/// </remarks>
/// <param name="defaultFile">Null unless this is the default database.</param>
internal sealed class ProjectionStore(
    string name,
    Func<CancellationToken, Task<DbContext>> open,
    List<Mapping> mappings,
    TimeSpan lease,
    FileScrubber? defaultFile,
    ILogger log
)
{
    private const int MaxReasonChars = 1000;
    private const int MaxRetriedAtOnce = 256;

    // So few rows with a bad one among them are tried one by one. If most are bad, halving would double the attempts.
    private const int MaxTriedSingly = 8;

    private string[] _tables = []; // of the mappings, quoted

    public bool IsSqlite { get; private set; }

    /// <summary>The quoted name of the table of each <see cref="ProjectionPosition"/>, which the context chooses.</summary>
    public string PositionTable { get; private set; } = "";

    /// <returns>The shape of the tables in the default database; empty for another database.</returns>
    /// <exception cref="InvalidOperationException">The model does not suit a projection, or a table lacks a column.</exception>
    public async Task<string> PrepareAsync(CancellationToken stop)
    {
        await using var database = await open(stop);
        var positions = database.Model.FindEntityType(typeof(ProjectionPosition))
            ?? throw new InvalidOperationException($"Add a DbSet<{nameof(ProjectionPosition)}> to {name}.");
        foreach (var mapping in mappings)
            mapping.Prepare(database);
        IsSqlite = database.Database.IsSqlite();
        var sql = database.GetService<ISqlGenerationHelper>();
        PositionTable = sql.DelimitIdentifier(positions.GetTableName()!, positions.GetSchema());
        var tables = mappings
            .SelectMany(mapping => database.Model.FindEntityType(mapping.RowType)!.GetTableMappings())
            .Select(static mapped => mapped.Table)
            .Distinct()
            .ToDictionary(table => sql.DelimitIdentifier(table.Name, table.Schema));
        _tables = [.. tables.Keys];
        if (defaultFile is null)
        {
            foreach (var (quoted, table) in tables)
                await RequireColumnsAsync(quoted, table, stop);
            return "";
        }

        // SQLite would let everybody read a new file, and gives its log the rights of the file. Entity Framework turns
        // that log on only if it creates the file itself.
        PrivateFiles.CreateIfMissing(database.Database.GetDbConnection().DataSource);
        await database.Database.ExecuteSqlRawAsync("PRAGMA journal_mode = 'wal'", stop);
        await database.Database.EnsureCreatedAsync(stop);
        return DefaultTables.Describe(database);
    }

    public async Task<ProjectionPosition?> LoadAsync(CancellationToken stop)
    {
        await using var database = await open(stop);
        var key = name;
        return await database
            .Set<ProjectionPosition>()
            .AsNoTracking()
            .SingleOrDefaultAsync(position => position.Name == key, stop);
    }

    /// <summary>Sets the position, which is created if <paramref name="stored"/> is null, and updates the default tables.</summary>
    public Task<ProjectionPosition> BeginFillAsync(
        ProjectionPosition? stored,
        Action<ProjectionPosition> change,
        CancellationToken stop
    ) =>
        CommitAsync(
            stored,
            change,
            (database, _) => defaultFile is null ? Task.CompletedTask : DefaultTables.UpdateAsync(database, stop),
            stop
        );

    /// <inheritdoc cref="FileScrubber.ScrubAsync"/>
    public Task ScrubAsync(bool isWaitedFor, CancellationToken stop) =>
        defaultFile?.ScrubAsync(isWaitedFor, stop) ?? Task.CompletedTask;

    /// <summary>Brings <see cref="ProjectionPosition.Tables"/> up to date.</summary>
    /// <returns>The position, and the tables that still exist although their mappings were removed.</returns>
    public async Task<(ProjectionPosition Stored, List<string> Unmapped)> TrackTablesAsync(
        ProjectionPosition stored,
        CancellationToken stop
    )
    {
        List<string> unmapped = [];
        foreach (var table in stored.Tables.Split('\n', StringSplitOptions.RemoveEmptyEntries).Except(_tables))
        {
            if (await FindColumnsAsync(table, stop) is not null)
                unmapped.Add(table);
        }

        var tables = string.Join('\n', _tables.Union(unmapped).Order(StringComparer.Ordinal));
        if (tables != stored.Tables)
            stored = await CommitAsync(stored, next => next.Tables = tables, static (_, _) => Task.CompletedTask, stop);
        return (stored, unmapped);
    }

    /// <summary>Applies changes or sets them aside, and advances the position.</summary>
    public async Task<ProjectionPosition> ApplyAsync(
        ProjectionPosition stored,
        FeedPage page,
        ValueReader reader,
        CancellationToken stop
    )
    {
        // A cleared collection never gets its id back, so its entries come first. Otherwise the rows keep the order
        // of their changes, because rows that change together were often stored together.
        var rows = mappings
            .SelectMany(mapping => mapping.Map(page.Changes, reader, stored.Generation).Reverse())
            .OrderBy(static row => row.Location.IsClearing)
            .ToArray();
        if (stored.Scanned is null || page.Cursor.Scanned is not null)
            return await WriteOrSplitAsync(stored, rows, page.Cursor, stop);

        var filled = await WriteOrSplitAsync(stored, rows, Unmoved(stored, page.Cursor), stop);
        return await CommitAsync(
            filled,
            page.Cursor.CopyTo,
            (database, next) => SweepAsync(database, next, stop),
            stop
        );
    }

    /// <inheritdoc cref="IExpiringMapping.ExpireAsync" path="/param"/>
    public Task<ProjectionPosition> ExpireAsync(
        ProjectionPosition stored,
        IExpiringMapping mapping,
        DateTime horizon,
        DateTime now,
        CancellationToken stop
    ) =>
        CommitAsync(
            stored,
            static _ => { },
            (database, next) => mapping.ExpireAsync(database, horizon, now, next.Generation, stop),
            stop
        );

    public async Task RequestRetriesAsync(CancellationToken stop)
    {
        await using var database = await open(stop);
        await Refused(database)
            .ExecuteUpdateAsync(static columns => columns.SetProperty(entry => entry.ShouldRetry, true), stop);
    }

    /// <summary>Lists some of the values whose rows have <see cref="RefusedRow.ShouldRetry"/>.</summary>
    public async Task<List<(string Source, ValueLocation Location)>> ListRetriesAsync(CancellationToken stop)
    {
        await using var database = await open(stop);
        List<(string Source, ValueLocation Location)> retries = [];
        foreach (var mapping in mappings)
        {
            var keys = await Refused(database, mapping)
                .Where(entry => entry.ShouldRetry)
                .OrderBy(entry => entry.RowId)
                .Select(entry => entry.Location)
                .Take(MaxRetriedAtOnce)
                .ToListAsync(stop);
            retries.AddRange(keys.Select(key => (mapping.Source, ValueLocation.Parse(FeedCursor.DecodeKey(key)))));
        }

        return retries;
    }

    /// <summary>
    /// Returns true if a row's values may have caused a failure, and false for a failure that any row would meet, such
    /// as a lost connection, a full disk or a missing table.
    /// </summary>
    private static bool IsRefusal(Exception failure) =>
        failure switch
        {
            DbUpdateConcurrencyException or OperationCanceledException or OutOfMemoryException => false,
            IOException or TimeoutException or DbException { IsTransient: true } => false,
            SqliteException sqlite => sqlite.SqliteErrorCode is 18 or 19 or 20, // too big, constraint, type mismatch
            // The classes of SQLSTATE for invalid data, a violated constraint, an exceeded limit and a trigger's error.
            DbException { SqlState: { Length: 5 } state } => state[..2] is "22" or "23" or "54" or "P0",
            // Drivers and value converters refuse a value with any type of exception.
            _ => failure.InnerException is not { } cause || IsRefusal(cause),
        };

    /// <summary>The cursor to store with only some of the rows that were read up to <paramref name="end"/>.</summary>
    private static FeedCursor Unmoved(ProjectionPosition stored, FeedCursor end) =>
        FeedCursor.Of(stored) with
        {
            Seen = end.Seen,
        };

    /// <summary>PostgreSQL refuses U+0000 in text, and the record of a refusal must never be refused.</summary>
    private static string ToStorable(string text) => text.Replace('\0', '\uFFFD');

    private async Task RequireColumnsAsync(string quoted, ITable table, CancellationToken stop)
    {
        if (await FindColumnsAsync(quoted, stop) is not ([_, ..] and var stored))
            return;
        var columns = table.Columns.Select(static column => column.Name);
        if (columns.Except(stored, StringComparer.OrdinalIgnoreCase).ToList() is [_, ..] missing)
            throw new InvalidOperationException(
                $"The table {quoted} lacks the columns {string.Join(", ", missing)}. Add a migration to {name} with 'dotnet ef migrations add', and apply it."
            );
    }

    /// <summary>Queries the table, because catalogs differ. Entity Framework would log the expected error.</summary>
    /// <returns>Null if there is no such table, and no columns if it cannot be read.</returns>
    private async Task<string[]?> FindColumnsAsync(string table, CancellationToken stop)
    {
        await using var database = await open(stop);
        await database.Database.OpenConnectionAsync(stop);
        await using var command = database.Database.GetDbConnection().CreateCommand();
        command.CommandText = $"SELECT * FROM {table} WHERE 1 = 0";
        try
        {
            await using var reader = await command.ExecuteReaderAsync(stop);
            return [.. Enumerable.Range(0, reader.FieldCount).Select(reader.GetName)];
        }
        catch (DbException failure) when (!failure.IsTransient)
        {
            // A missing permission does not show that the table is gone. SQL Server gives no SQLSTATE.
            var isMissing = failure is SqliteException sqlite
                ? sqlite.SqliteErrorCode == 1
                : failure.SqlState is null or "42P01" or "42S02";
            return isMissing ? null : [];
        }
    }

    /// <summary>Writes changes in one transaction. If the database refuses that, finds the changes that it does not take.</summary>
    private async Task<ProjectionPosition> WriteOrSplitAsync(
        ProjectionPosition stored,
        MappedChange[] rows,
        FeedCursor end,
        CancellationToken stop
    )
    {
        try
        {
            return await WriteAsync(stored, rows, end, stop);
        }
        catch (Exception failure) when (IsRefusal(failure) && rows is not [])
        {
            // A handover is never set aside, because a retry could not tell the old rows from the new ones.
            if (Array.FindAll(rows, static row => row.IsHandover) is [_, ..] handovers)
                stored = await WriteAsync(stored, handovers, Unmoved(stored, end), stop);

            // Clearing a collection also deletes the refusals of its entries, so it comes last.
            foreach (
                var part in rows.Where(static row => !row.IsHandover).GroupBy(static row => row.Location.IsClearing)
            )
                stored = await SplitAsync(stored, [.. part], Unmoved(stored, end), stop);
            return await WriteAsync(stored, [], end, stop);
        }
    }

    /// <remarks>
    /// Each attempt has its own transaction, and not a savepoint, because some refusals break the connection, and deferred
    /// constraints are checked only by a commit. The refusals are written together, so a bad row costs no flush.
    /// </remarks>
    private async Task<ProjectionPosition> SplitAsync(
        ProjectionPosition stored,
        MappedChange[] rows,
        FeedCursor cursor,
        CancellationToken stop
    )
    {
        List<MappedChange> refused = [];
        Stack<MappedChange[]> parts = new([rows]);
        while (parts.TryPop(out var part))
        {
            try
            {
                stored = await WriteAsync(stored, part, cursor, stop);
            }
            catch (Exception failure) when (IsRefusal(failure) && Array.Exists(part, static row => !row.IsStuck))
            {
                if (part is [var single])
                    refused.Add(
                        single.Refuse($"The database has refused the row: {failure.GetBaseException().Message}")
                    );
                else
                    foreach (
                        var half in part.Chunk(part.Length <= MaxTriedSingly ? 1 : (part.Length + 1) / 2).Reverse()
                    )
                        parts.Push(half);
            }
        }

        return refused is [] ? stored : await SplitAsync(stored, [.. refused], cursor, stop);
    }

    private async Task<ProjectionPosition> WriteAsync(
        ProjectionPosition stored,
        MappedChange[] rows,
        FeedCursor cursor,
        CancellationToken stop
    )
    {
        List<MappedChange> written = [];
        stored = await CommitAsync(
            stored,
            cursor.CopyTo,
            async (database, next) =>
            {
                written.Clear(); // the transaction may be retried
                if (Array.Exists(rows, static row => row.IsErasure))
                    defaultFile?.OnErased();
                foreach (var table in rows.Where(static row => row.IsHandover).GroupBy(static row => row.Mapping))
                    await DeleteGrainsAsync(
                        database,
                        next,
                        table.Key,
                        [.. table.Select(static row => row.Location.Grain)],
                        stop
                    );
                foreach (var table in rows.Where(static row => !row.IsHandover).GroupBy(static row => row.Mapping))
                    written.AddRange(await table.Key.WriteAsync(database, [.. table], stop));
                await RecordRefusalsAsync(database, next, written, stop);
            },
            stop
        );
        if (written.Find(static row => row.Refusal is not null) is { Refusal: { } refusal } first)
            log.RowRefused(name, first.Mapping.RowType.Name, first.Location.Grain, stored.RefusedCount, refusal);
        return stored;
    }

    private async Task DeleteGrainsAsync(
        DbContext database,
        ProjectionPosition next,
        Mapping mapping,
        GrainPath[] grains,
        CancellationToken stop
    )
    {
        await mapping.DeleteAsync(database, grains.Select(static grain => grain.Key), stop);
        var paths = grains.Select(static grain => ToStorable($"{grain}")).ToList();
        if (next.RefusedCount > 0)
            next.RefusedCount -= await Refused(database, mapping)
                .Where(entry => EF.Parameter(paths).Contains(entry.Grain))
                .ExecuteDeleteAsync(stop);
    }

    private async Task RecordRefusalsAsync(
        DbContext database,
        ProjectionPosition next,
        List<MappedChange> rows,
        CancellationToken stop
    )
    {
        var refusals = rows.FindAll(static row => row.Refusal is not null);
        if (next.RefusedCount == 0 && refusals is [])
            return;
        var removed = 0;
        foreach (var table in rows.GroupBy(static row => row.Mapping))
        {
            var ids = table.Select(static row => row.Id).ToList();
            removed += await Refused(database, table.Key)
                .Where(entry => EF.Parameter(ids).Contains(entry.RowId))
                .ExecuteDeleteAsync(stop);
        }

        database.AddRange(refusals.Select(row => Describe(row, next.Generation)));
        await database.SaveChangesAsync(stop);

        foreach (var cleared in rows.Where(static row => row is { Location.IsClearing: true, Refusal: null }))
        {
            var (grain, id) = (ToStorable($"{cleared.Location.Grain}"), cleared.Location.CollectionId);
            removed += await Refused(database, cleared.Mapping)
                .Where(entry => entry.Grain == grain && entry.CollectionId == id)
                .ExecuteDeleteAsync(stop);
        }

        if (removed + refusals.Count > 0)
            next.RefusedCount = await Refused(database).LongCountAsync(stop);
    }

    /// <summary>Ends a fill by deleting all that earlier fills have left.</summary>
    private async Task SweepAsync(DbContext database, ProjectionPosition next, CancellationToken stop)
    {
        // The statements visit every row, so any time-out would keep a large enough table from ever becoming complete.
        database.Database.SetCommandTimeout(0);
        defaultFile?.OnErased();
        var generation = next.Generation;
        await Refused(database).Where(entry => entry.Generation != generation).ExecuteDeleteAsync(stop);
        foreach (var mapping in mappings)
            await mapping.SweepAsync(database, generation, Refused(database, mapping), stop);
        next.RefusedCount = await Refused(database).LongCountAsync(stop);
    }

    private async Task<ProjectionPosition> CommitAsync(
        ProjectionPosition? stored,
        Action<ProjectionPosition> advance,
        Func<DbContext, ProjectionPosition, Task> write,
        CancellationToken stop
    )
    {
        await using var database = await open(stop);
        database.ChangeTracker.AutoDetectChangesEnabled = true;
        database.Database.AutoSavepointsEnabled = false;
        // The execution strategy may retry the transaction. If the first attempt did commit, the retry fails the
        // concurrency check, as if another process had committed.
        return defaultFile is null
            ? await database.Database.CreateExecutionStrategy().ExecuteAsync(AttemptAsync)
            : await defaultFile.WriteAsync(database, AttemptAsync, stop);

        async Task<ProjectionPosition> AttemptAsync()
        {
            database.ChangeTracker.Clear();
            await using var transaction = await database.Database.BeginTransactionAsync(stop);
            await LimitSilenceAsync(database, stop);
            var next = stored?.Copy() ?? new() { Name = name };
            database.Entry(next).State = stored is null ? EntityState.Added : EntityState.Unchanged;
            advance(next);
            next.Revision = Guid.NewGuid();
            await database.SaveChangesAsync(stop); // the position row goes first, to lock other processes out
            await write(database, next);
            await database.SaveChangesAsync(stop);
            await transaction.CommitAsync(stop);
            return next.Copy();
        }
    }

    /// <summary>Has PostgreSQL end this transaction if its process vanishes. By default, its locks would last for hours.</summary>
    /// <remarks>The first setting holds between two statements, and the others while the server sends or receives one.</remarks>
    private Task LimitSilenceAsync(DbContext database, CancellationToken stop)
    {
        var (milliseconds, seconds) = (
            $"{(int)lease.TotalMilliseconds}",
            $"{Math.Max(1, (int)lease.TotalSeconds / 3)}"
        );
        return database.Database.ProviderName != Upsert.PostgreSql
            ? Task.CompletedTask
            : database.Database.ExecuteSqlAsync(
                $"""
                SELECT set_config('idle_in_transaction_session_timeout', {milliseconds}, true),
                    set_config('tcp_user_timeout', {milliseconds}, true),
                    set_config('tcp_keepalives_idle', {seconds}, true),
                    set_config('tcp_keepalives_interval', {seconds}, true),
                    set_config('tcp_keepalives_count', '2', true)
                """,
                stop
            );
    }

    private IQueryable<RefusedRow> Refused(DbContext database)
    {
        var projection = name;
        return database.Set<RefusedRow>().Where(entry => entry.Projection == projection);
    }

    private IQueryable<RefusedRow> Refused(DbContext database, Mapping mapping)
    {
        var rowType = mapping.RowType.Name;
        return Refused(database).Where(entry => entry.RowType == rowType);
    }

    private RefusedRow Describe(MappedChange row, long generation) =>
        new()
        {
            Projection = name,
            RowType = row.Mapping.RowType.Name,
            RowId = row.Id,
            Grain = ToStorable($"{row.Location.Grain}"),
            CollectionId = row.Location.CollectionId,
            Reason = ToStorable(FailureText.Shorten(row.Refusal!, MaxReasonChars)),
            Location = FeedCursor.EncodeKey(row.Location.Text),
            Generation = generation,
        };
}
