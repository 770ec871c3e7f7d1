using System.Diagnostics.CodeAnalysis;

namespace OrleansPbft.Projections;

/// <summary>Removes the bytes of deleted and overwritten values from the default database and its log. Thread-safe.</summary>
/// <remarks>
/// <c>secure_delete</c> overwrites a row at once, and a checkpoint empties the log. But a row that has moved between
/// pages can leave a copy behind, which only <c>VACUUM</c> removes. That rewrites the whole file, so it is rationed.
/// </remarks>
[SuppressMessage("Design", "CA1001", Justification = "A semaphore whose wait handle is never used holds no resource.")]
internal sealed class FileScrubber(Func<CancellationToken, Task<DbContext>> open, TimeProvider time)
{
    private const long MaxSmallBytes = 8 << 20;
    private const int PauseAfterErasure = 50; // times the duration of the last rewrite
    private const int PauseAfterChange = 1000;

    private static readonly TimeSpan MinPauseAfterChange = TimeSpan.FromMinutes(1);

    private readonly SemaphoreSlim _gate = new(1); // guards all further fields
    private bool _hasErasures = true; // an earlier process may have left some
    private bool _hasChanges;
    private bool _hasLog;
    private bool _isLogHeld; // by a reader, at the last attempt
    private (long End, TimeSpan Duration) _rewrite = (time.GetTimestamp(), TimeSpan.Zero);

    /// <summary>Runs a transaction of the context.</summary>
    public async Task<T> WriteAsync<T>(DbContext database, Func<Task<T>> commit, CancellationToken stop)
    {
        await _gate.WaitAsync(stop);
        try
        {
            _hasChanges = _hasLog = true;
            await database.Database.OpenConnectionAsync(stop);
            await database.Database.ExecuteSqlRawAsync("PRAGMA secure_delete = ON", stop);
            return await commit();
        }
        finally
        {
            _gate.Release();
        }
    }

    /// <summary>Notes that the running transaction applies an erasure or a deletion.</summary>
    public void OnErased() => _hasErasures = true;

    /// <param name="isWaitedFor">True if a caller waits, who is spared the work on a large file.</param>
    public async Task ScrubAsync(bool isWaitedFor, CancellationToken stop)
    {
        await using var database = await open(stop);
        var isSmall = new FileInfo(database.Database.GetDbConnection().DataSource).Length <= MaxSmallBytes;
        if (isWaitedFor && !isSmall)
            return;
        await _gate.WaitAsync(stop);
        try
        {
            if (IsRewriteDue(isSmall))
            {
                var start = time.GetTimestamp();
                await database.Database.ExecuteSqlRawAsync("PRAGMA secure_delete = ON; VACUUM", stop);
                _rewrite = (time.GetTimestamp(), time.GetElapsedTime(start));
                (_hasErasures, _hasChanges, _hasLog) = (false, false, true);
            }

            if (_hasLog)
                _hasLog = _isLogHeld = !await TryEmptyLogAsync(database, stop);
        }
        finally
        {
            _gate.Release();
        }
    }

    private bool IsRewriteDue(bool isSmall)
    {
        // While a reader holds the log, each rewrite would add a copy of the file to it.
        var pause = time.GetElapsedTime(_rewrite.End);
        return !_isLogHeld
            && (
                _hasErasures
                    ? isSmall || pause >= PauseAfterErasure * _rewrite.Duration
                    : _hasChanges && pause >= MinPauseAfterChange && pause >= PauseAfterChange * _rewrite.Duration
            );
    }

    /// <summary>Waits a moment for running queries, unless one has outlasted the last attempt.</summary>
    private async Task<bool> TryEmptyLogAsync(DbContext database, CancellationToken stop)
    {
        await database.Database.OpenConnectionAsync(stop);
        await ExecuteAsync(_isLogHeld ? "PRAGMA busy_timeout = 0" : "PRAGMA busy_timeout = 1000");
        var isBusy = await ExecuteAsync("PRAGMA wal_checkpoint(TRUNCATE)") is not 0L;
        await ExecuteAsync("PRAGMA busy_timeout = 0"); // the connection returns to a pool
        return !isBusy;

        async Task<object?> ExecuteAsync(string sql)
        {
            await using var command = database.Database.GetDbConnection().CreateCommand();
            command.CommandText = sql;
            return await command.ExecuteScalarAsync(CancellationToken.None);
        }
    }
}
