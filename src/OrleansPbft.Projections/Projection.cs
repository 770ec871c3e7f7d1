using System.Text;
using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using OrleansPbft.ReplicatedGrains;

namespace OrleansPbft;

/// <summary>
/// A background service that keeps database tables up to date with replicated grains. Inject the service to wait until
/// the tables reflect a write (docs/guides/projections.md).
/// </summary>
/// <remarks>
/// The projection scans all stored grain data once, and follows the change feed, the cluster's bounded log of changes
/// to that data. It works in steps. Each step commits a page of rows together with its position in the change feed, so
/// a process that is killed neither repeats nor skips a change. The rows reflect all changes up to the stored position,
/// and some rows may reflect later changes.
/// </remarks>
/// <typeparam name="TContext">The context that has the tables.</typeparam>
public sealed partial class Projection<TContext> : BackgroundService
    where TContext : DbContext
{
    private static readonly string Name = typeof(TContext).Name;
    private static readonly TimeSpan MaxBackoff = TimeSpan.FromSeconds(30);

    // A waiting caller also polls the database, because another process may commit the steps.
    private static readonly TimeSpan Recheck = TimeSpan.FromMilliseconds(500);

    private readonly IDbContextFactory<TContext> _databases;
    private readonly ProjectionBuilder _definition;
    private readonly Func<Task<PbftClient>> _connect;
    private readonly ILogger _log;
    private readonly bool _createsTables;
    private readonly TaskCompletionSource<(ChangeReader Changes, string Source)> _connected = new(
        TaskCreationOptions.RunContinuationsAsynchronously
    );
    private bool _hasOwnedTables;
    private TaskCompletionSource _stepped = new(TaskCreationOptions.RunContinuationsAsynchronously);

    internal Projection(
        IServiceProvider services,
        Func<Task<PbftClient>> connect,
        ProjectionBuilder definition,
        bool createsTables
    )
    {
        _databases = services.GetRequiredService<IDbContextFactory<TContext>>();
        _log = services.GetRequiredService<ILogger<Projection<TContext>>>();
        _connect = connect;
        _definition = definition;
        _createsTables = createsTables;
    }

    /// <summary>
    /// The exception of the last step; null if the step succeeded. A failed step is retried with a backoff of up to 30
    /// s, and is never skipped.
    /// </summary>
    public Exception? Failure { get; private set; }

    /// <summary>Waits until the tables are complete, and have every write that was answered before this call.</summary>
    /// <param name="cancellationToken">
    /// Cancels the wait. There is no time-out, even while <see cref="Failure"/> is set.
    /// </param>
    /// <returns>A task that completes when queries of the tables see those writes.</returns>
    /// <exception cref="PbftException">The cluster does not answer.</exception>
    /// <exception cref="OperationCanceledException">The token was cancelled.</exception>
    /// <example>
    /// <code>
    /// await shop.Restock("tea", 10);
    /// await projection.WaitUntilCurrentAsync(cancellationToken);
    /// var stock = await reports.Stock.ToListAsync(cancellationToken); // includes the tea
    /// </code>
    /// </example>
    public async Task WaitUntilCurrentAsync(CancellationToken cancellationToken = default)
    {
        var (changes, source) = await _connected.Task.WaitAsync(cancellationToken);
        var goal = await changes.GetLatestAsync(cancellationToken);
        while (true)
        {
            var stepped = Volatile.Read(ref _stepped).Task;
            if (
                await LoadAsync(cancellationToken) is { Scanned: null } stored
                && stored.Source == source
                && EventPosition.Parse(stored.Position) >= goal
            )
                return;
            await stepped.WaitAsync(Recheck, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <inheritdoc/>
    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        for (var (failures, hasWaited) = (0, false); !stoppingToken.IsCancellationRequested; )
        {
            try
            {
                hasWaited = await StepAsync(hasWaited, stoppingToken);
                (failures, Failure) = (0, null);
            }
            catch (DbUpdateConcurrencyException)
            {
                // Another process has already committed this step.
            }
            catch (Exception failure) when (!stoppingToken.IsCancellationRequested)
            {
                // The cluster, the database or a mapping has failed.
                LogFailed(_log, Failure = failure, Name);
                await Task.Delay(
                    TimeSpan.FromSeconds(Math.Min(0.25 * Math.Pow(2, failures++), MaxBackoff.TotalSeconds)),
                    stoppingToken
                );
            }
        }
    }

    [LoggerMessage(4101, LogLevel.Error, "The projection {Name} stands still. It tries again, and skips nothing.")]
    private static partial void LogFailed(ILogger log, Exception reason, string name);

    [LoggerMessage(
        4102,
        LogLevel.Information,
        "The projection {Name} fills its tables from the current state, because {Reason}"
    )]
    private static partial void LogFilling(ILogger log, string name, string reason);

    /// <summary>
    /// Applies one page of the change feed. If the initial scan is unfinished and the feed has no more changes, also
    /// applies one page of the scan. The feed comes first, because the replicas could otherwise drop unread changes
    /// during a long scan.
    /// </summary>
    /// <returns>True if the step reached the end of the feed and waited for new changes.</returns>
    private async Task<bool> StepAsync(bool hasWaited, CancellationToken stop)
    {
        var (changes, source) = _connected.Task.IsCompleted ? await _connected.Task : await ConnectAsync(stop);
        var stored = await LoadAsync(stop);
        // If a process with other mappings has rebuilt the tables since this process used them, fail instead of
        // rebuilding them again. Otherwise the old and the new process of a deployment would keep deleting each other's
        // rows.
        if (_hasOwnedTables && stored is not null && stored.Source != source)
            throw new InvalidOperationException(
                "A process with other mappings, or of another cluster, has taken over the tables. Stop this one. Or stop that one, and restart this."
            );
        _hasOwnedTables |= stored?.Source == source;
        if (
            stored?.Source != source
            || await changes.ReadAsync(EventPosition.Parse(stored.Position), stop)
                is not var (changed, position, hasMore)
        )
        {
            await RestartAsync(changes, source, stored, stop);
            _hasOwnedTables = true;
            return false;
        }

        var hasMoved = $"{position}" != stored.Position;
        if (hasMoved)
            await CommitAsync(
                stored,
                database => ApplyAsync(database, changed, isScan: false),
                next => next.Position = $"{position}",
                stop
            );
        if (stored.Scanned is not null && !hasMore)
        {
            var scanned = await changes.ScanAsync(
                Encoding.UTF8.GetString(Convert.FromBase64String(stored.Scanned)),
                stop
            );
            var last = scanned is [.., var value]
                ? Convert.ToBase64String(Encoding.UTF8.GetBytes(value.Location))
                : null;
            await CommitAsync(
                stored,
                database => ApplyAsync(database, scanned, isScan: true),
                next => next.Scanned = last,
                stop
            );
            return false;
        }

        if (!hasMore)
            await changes.WaitAsync(position, wasInVain: hasWaited && !hasMoved, stop);
        return !hasMore;

        async Task ApplyAsync(TContext database, GrainChange[] values, bool isScan)
        {
            foreach (var mapping in _definition.Mappings)
                await mapping.ApplyAsync(database, values, isScan, changes.Values, stop);
        }
    }

    private async Task<(ChangeReader, string)> ConnectAsync(CancellationToken stop)
    {
        await using (var database = await _databases.CreateDbContextAsync(stop))
        {
            if (database.Model.FindEntityType(typeof(ProjectionPosition)) is null)
                throw new InvalidOperationException($"Add a DbSet<{nameof(ProjectionPosition)}> to {Name}.");
            if (_createsTables)
                await database.Database.EnsureCreatedAsync(stop);
        }

        var (client, mappings) = (await _connect(), _definition.Mappings);
        var source =
            $"{client.Cluster.Id} {_definition.Version} {string.Join(' ', mappings.Select(static mapping => $"{mapping.Source}={mapping.Row.Name}").Order(StringComparer.Ordinal))}";
        _connected.SetResult((new(client, [.. mappings.Select(static mapping => mapping.Source).Distinct()]), source));
        return await _connected.Task;
    }

    /// <summary>
    /// Empties the tables and restarts the scan. The scan supplies the existing values, and the feed supplies all later
    /// changes.
    /// </summary>
    private async Task RestartAsync(
        ChangeReader changes,
        string source,
        ProjectionPosition? stored,
        CancellationToken stop
    )
    {
        var latest = await changes.GetLatestAsync(stop);
        await changes.ReadAsync(latest, stop); // checks the right to read before any row is deleted
        LogFilling(
            _log,
            Name,
            stored is null ? "it is new"
                : stored.Source == source ? "the changes that it has missed are no longer kept"
                : "its cluster or its mappings have changed"
        );
        await CommitAsync(
            stored,
            async database =>
            {
                foreach (var mapping in _definition.Mappings)
                    await mapping.ClearAsync(database, stop);
            },
            next => (next.Source, next.Position, next.Scanned) = (source, $"{latest}", ""),
            stop
        );
    }

    /// <exception cref="DbUpdateConcurrencyException">Another process has committed since <paramref name="stored"/> was read.</exception>
    private async Task CommitAsync(
        ProjectionPosition? stored,
        Func<TContext, Task> write,
        Action<ProjectionPosition> advance,
        CancellationToken stop
    )
    {
        await using var database = await _databases.CreateDbContextAsync(stop);
        // The execution strategy may retry the transaction. If the first attempt did commit, the retry fails the
        // concurrency check, as if another process had committed.
        var revision = stored?.Revision;
        await database
            .Database.CreateExecutionStrategy()
            .ExecuteAsync(async () =>
            {
                database.ChangeTracker.Clear();
                await using var transaction = await database.Database.BeginTransactionAsync(stop);
                stored?.Revision = revision!.Value;
                var next = (
                    stored is null ? database.Add(new ProjectionPosition { Name = Name }) : database.Update(stored)
                ).Entity;
                advance(next);
                next.Revision = Guid.NewGuid();
                await database.SaveChangesAsync(stop); // the position row goes first, to lock other processes out
                await write(database);
                await database.SaveChangesAsync(stop);
                await transaction.CommitAsync(stop);
            });
        Interlocked.Exchange(ref _stepped, new(TaskCreationOptions.RunContinuationsAsynchronously)).SetResult();
    }

    private async Task<ProjectionPosition?> LoadAsync(CancellationToken cancellationToken)
    {
        await using var database = await _databases.CreateDbContextAsync(cancellationToken);
        var name = Name;
        return await database
            .Set<ProjectionPosition>()
            .AsNoTracking()
            .SingleOrDefaultAsync(position => position.Name == name, cancellationToken);
    }
}
