using System.Runtime.ExceptionServices;
using System.Threading.Channels;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;

namespace OrleansPbft;

/// <summary>
/// A <em>projection</em>: a background service that keeps database tables up to date with replicated grains. Inject the
/// service to wait until the tables reflect a write, and register it as a health check (see <c>pbft docs projections</c>).
/// </summary>
/// <remarks>
/// The projection fills its tables from a scan of all stored grain data, and follows the change feed, the cluster's
/// bounded log of changes to that data. It commits its position together with the rows, so a process that is killed
/// skips no change. The rows reflect all changes up to that position, except for each <see cref="RefusedRow"/>, and
/// some rows may reflect later changes.
/// </remarks>
/// <typeparam name="TContext">The context that defines the tables.</typeparam>
public sealed class Projection<TContext> : BackgroundService, IHealthCheck
    where TContext : DbContext
{
    private const int MaxPagesInTransaction = 8;

    // A step ends after this many pages, so that a projection that is behind also measures its lag and retries rows.
    private const int MaxPagesInStep = 64;

    private static readonly string Name = typeof(TContext).Name;
    private static readonly TimeSpan MinBackoff = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan MaxBackoff = TimeSpan.FromSeconds(30);

    // A waiting caller also polls the database, because another process may commit the changes.
    private static readonly TimeSpan Recheck = TimeSpan.FromMilliseconds(500);

    private readonly ProjectionBuilder _definition;
    private readonly IServiceProvider _services;
    private readonly ProjectionStore _store;
    private readonly ProjectionMonitor _monitor;
    private readonly HistoryExpiry _expiry;
    private readonly ILogger _log;
    private readonly string _code;
    private PbftClient? _ownClient;
    private volatile Connection? _connection;
    private volatile FinalFailure? _finalFailure;
    private string?[]? _owners; // as the cluster has last named them
    private long _steps; // that have begun
    private TaskCompletionSource _progressed = NewSignal();
    private TaskCompletionSource _retryRequested = NewSignal();
    private string? _followedCluster; // the last cluster for which this process has found or filled the tables

    internal Projection(IServiceProvider services, ProjectionBuilder definition, bool isDefault)
    {
        var databases = services.GetRequiredService<IDbContextFactory<TContext>>();
        _log = services.GetRequiredService<ILogger<Projection<TContext>>>();
        var time = services.GetService<TimeProvider>() ?? TimeProvider.System;
        _store = new(
            Name,
            OpenAsync,
            definition.Mappings,
            definition.Lease,
            isDefault ? new(OpenAsync, time) : null,
            _log
        );
        _monitor = new(Name, this, time);
        _expiry = new(_store, [.. definition.Mappings.OfType<IExpiringMapping>()], time);
        _services = services;
        _definition = definition;
        _code = definition.DescribeCode();

        async Task<DbContext> OpenAsync(CancellationToken stop) => await databases.CreateDbContextAsync(stop);
    }

    /// <summary>
    /// Why the projection is stalled; null if it is not. The projection tries again with a backoff of up to 30 s, and
    /// skips nothing. A single row that fails does not stop the projection, but becomes a <see cref="RefusedRow"/>.
    /// </summary>
    public Exception? Failure { get; private set; }

    /// <summary>
    /// Waits until every write that was answered before this call is in the tables, or is a refused row. That includes
    /// waiting for a migration of the mapped grains.
    /// </summary>
    /// <param name="cancellationToken">
    /// Cancels the wait. There is no time-out. A <see cref="Failure"/> that will not pass by itself is thrown.
    /// </param>
    /// <returns>The number of refused rows. If that is 0, queries of the tables see all those writes.</returns>
    /// <exception cref="PbftException">The cluster does not answer, or lacks a mapped state or collection.</exception>
    /// <exception cref="UnauthorizedAccessException">The client may not read the changes.</exception>
    /// <exception cref="System.Data.Common.DbException">The database cannot be read or written.</exception>
    /// <exception cref="InvalidOperationException">
    /// The projection has stopped, the tables do not suit it, or they belong to another cluster or version.
    /// </exception>
    /// <exception cref="OperationCanceledException">
    /// The token was cancelled. The inner exception is the <see cref="Failure"/>, if there is one.
    /// </exception>
    /// <example>
    /// <code>
    /// await shop.Restock("tea", 10);
    /// await projection.WaitUntilCurrentAsync(cancellationToken);
    /// var stock = await reports.Stock.ToListAsync(cancellationToken); // includes the tea
    /// </code>
    /// </example>
    public async Task<long> WaitUntilCurrentAsync(CancellationToken cancellationToken = default)
    {
        Connection? asked = null;
        var goal = default(EventPosition);
        long? generation = null;
        var refusedRows = 0L;
        await WaitUntilAsync(IsCurrentAsync, cancellationToken);
        await _store.ScrubAsync(isWaitedFor: true, cancellationToken);
        return refusedRows;

        async Task<bool> IsCurrentAsync(Connection connection)
        {
            var stored = await _store.LoadAsync(cancellationToken);
            var hasNewFill = stored?.Generation != generation;
            generation = stored?.Generation;
            if (asked != connection || (hasNewFill && await connection.HasLostAsync(goal, cancellationToken)))
                (goal, asked) = (await connection.CreateReader().GetLatestAsync(cancellationToken), connection);
            if (stored is null || !connection.Matches(stored) || !stored.Covers(goal))
                return false;
            refusedRows = stored.RefusedCount;
            var seen = EventPosition.Parse(stored.Seen);
            return seen == goal || !await connection.HasLostAsync(seen, cancellationToken);
        }
    }

    /// <summary>
    /// Reads and writes the current value of each <see cref="RefusedRow"/> again. Call this after you have repaired the
    /// table or the mapping.
    /// </summary>
    /// <returns>The number of refused rows that remain afterwards.</returns>
    /// <inheritdoc cref="WaitUntilCurrentAsync" path="/param|/exception"/>
    public async Task<long> RetryRefusedAsync(CancellationToken cancellationToken = default)
    {
        await WaitUntilAsync(RequestAsync, cancellationToken);
        Raise(ref _retryRequested);
        await WaitUntilAsync(async _ => await _store.ListRetriesAsync(cancellationToken) is [], cancellationToken);
        return await WaitUntilCurrentAsync(cancellationToken);

        async Task<bool> RequestAsync(Connection connection)
        {
            if (await _store.LoadAsync(cancellationToken) is not { } stored || !connection.Matches(stored))
                return false;
            await _store.RequestRetriesAsync(cancellationToken);
            return true;
        }
    }

    /// <summary>Reports the projection's health, without asking the cluster or the database.</summary>
    /// <returns>
    /// The registration's failure status if the projection has a <see cref="Failure"/>, or lags by more than
    /// <see cref="ProjectionBuilder.MaxLag"/>. Otherwise degraded during a fill, while there are refused rows, or while
    /// the table of a removed mapping exists. The data contains <c>lagSeconds</c>, <c>refusedRows</c> and
    /// <c>unmappedTables</c>, an array of quoted names.
    /// </returns>
    /// <example>
    /// <code>
    /// builder.Services.AddHealthChecks().AddCheck&lt;Projection&lt;Reports&gt;&gt;("reports");
    /// </code>
    /// </example>
    Task<HealthCheckResult> IHealthCheck.CheckHealthAsync(
        HealthCheckContext context,
        CancellationToken cancellationToken
    ) => Task.FromResult(_monitor.Check(Failure, _definition.MaxLag, context.Registration.FailureStatus));

    /// <inheritdoc/>
    public override void Dispose()
    {
        _monitor.Dispose();
        base.Dispose();
    }

    /// <inheritdoc/>
    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        try
        {
            await FollowAsync(stoppingToken);
        }
        // The host would throw these from its StopAsync. The next start repeats the step that the stop has cut off.
        catch (Exception failure) when (stoppingToken.IsCancellationRequested)
        {
            if (failure is not OperationCanceledException)
                _log.Failed(failure, Name);
        }
        finally
        {
            await DisposeOwnClientAsync();
        }
    }

    private async Task FollowAsync(CancellationToken stoppingToken)
    {
        var failures = 0;
        EventPosition? waitedAt = null;
        while (!stoppingToken.IsCancellationRequested)
        {
            var retryRequested = Volatile.Read(ref _retryRequested).Task;
            var step = Interlocked.Increment(ref _steps);
            try
            {
                waitedAt = await StepOrAdaptAsync(waitedAt, retryRequested, stoppingToken);
                (failures, Failure, _finalFailure) = (0, null, null);
            }
            catch (DbUpdateConcurrencyException)
            {
                // Another process has already committed these changes.
                (waitedAt, Failure, _finalFailure) = (null, null, null);
            }
            catch (Exception failure) when (!stoppingToken.IsCancellationRequested)
            {
                (waitedAt, Failure) = (null, failure);
                _log.Failed(failure, Name);
                // A first failure may come from a race with another process.
                _finalFailure = failures > 0 && FinalFailure.IsFinal(failure) ? new(step, failure) : null;
                Raise(ref _progressed);
                var backoff = MinBackoff * Math.Min(Math.Pow(2, failures++), MaxBackoff / MinBackoff);
                await Task.Delay(MinBackoff, stoppingToken);
                await retryRequested
                    .WaitAsync(backoff - MinBackoff, stoppingToken)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    private static TaskCompletionSource NewSignal() => new(TaskCreationOptions.RunContinuationsAsynchronously);

    private static void Raise(ref TaskCompletionSource signal) =>
        Interlocked.Exchange(ref signal, NewSignal()).SetResult();

    /// <summary>Reads pages up to the end of the feed, or of the step. Returns false if the feed has expired.</summary>
    private static async Task<bool> ReadAheadAsync(
        ChangeReader reader,
        FeedCursor cursor,
        ChannelWriter<FeedPage> pages,
        CancellationToken stop
    )
    {
        try
        {
            for (var count = 0; count == 0 || (count < MaxPagesInStep && !cursor.IsAtEnd); count++)
            {
                if (await FeedPage.ReadAsync(reader, cursor, stop) is not { } page)
                    return false;
                if (page.Cursor != cursor)
                    await pages.WriteAsync(page, stop);
                cursor = page.Cursor;
            }

            return true;
        }
        finally
        {
            pages.Complete();
        }
    }

    /// <summary>Runs a step. If the client reads as another owner, that counts as another mapping, for which the next step fills.</summary>
    private async Task<EventPosition?> StepOrAdaptAsync(
        EventPosition? waitedAt,
        Task retryRequested,
        CancellationToken stop
    )
    {
        try
        {
            return await StepAsync(waitedAt, retryRequested, stop);
        }
        catch (OtherOwnersException)
        {
            _owners = await _connection!.CreateReader().GetOwnersAsync(stop);
            _connection = _connection.For(_owners);
            _followedCluster = null;
            Raise(ref _progressed);
            return null;
        }
    }

    /// <summary>Begins a fill if one is due. Otherwise applies changes, and waits if there are no more.</summary>
    /// <param name="waitedAt">The result of the previous step.</param>
    /// <returns>The position at which the step has waited for new changes; null if it has not waited.</returns>
    private async Task<EventPosition?> StepAsync(EventPosition? waitedAt, Task retryRequested, CancellationToken stop)
    {
        var connection = await ConnectAsync(stop);
        var stored = await _store.LoadAsync(stop);
        if (stored is null || !IsOwn(stored, connection))
        {
            var reason = stored is null ? "it is new" : "its cluster, its version, a mapping or its owner has changed";
            await BeginFillAsync(connection, stored, reason, areRowsValid: false, stop);
            return null;
        }

        _followedCluster = connection.Cluster;
        (stored, var unmapped) = await _store.TrackTablesAsync(stored, stop);
        foreach (var advice in _monitor.SetUnmapped(unmapped))
            _log.TableUnmapped(Name, advice);
        var reader = connection.CreateReader();
        reader.Seen = EventPosition.Parse(stored.Seen);
        try
        {
            if (waitedAt is null)
                _monitor.OnBehind(await reader.GetLatestAsync(stop));
            _monitor.OnStored(stored);
            stored = await _expiry.RunAsync(reader, stored, stop);
            var retried = await ReadRetriesAsync(reader, stored, stop);
            if (retried is not null)
                stored = await ApplyAsync(stored, retried, reader, stop);
            (stored, var isKept) = await FollowAsync(reader, stored, stop);
            if (!isKept)
            {
                const string Reason = "a mapped type has changed, or the changes that it missed are no longer kept";
                await BeginFillAsync(connection, stored, Reason, areRowsValid: true, stop);
                return null;
            }

            await _store.ScrubAsync(isWaitedFor: false, stop);
            if (retried is not null || FeedCursor.Of(stored) is not { IsAtEnd: true, Position: var end })
                return null;
            await IdleAsync(reader, end, wasInVain: end == waitedAt, retryRequested, stop);
            return end;
        }
        catch (LostHistoryException)
        {
            // If this step has committed since it loaded the position, the concurrency check leaves this to the next.
            await BeginFillAsync(connection, stored, "the cluster was restored", areRowsValid: false, stop);
            return null;
        }
    }

    private async Task<Connection> ConnectAsync(CancellationToken stop)
    {
        if (_connection is { } known && !known.CreateReader().IsClosed)
            return known;
        var shape = await _store.PrepareAsync(stop);
        var version = new MappingVersion(
            _definition.Version,
            _definition.Tables,
            StoredRecords.DigestOf(_code + shape)
        );
        _connection = null;
        await DisposeOwnClientAsync();
        if (_definition.Client is { } options)
            _ownClient = await PbftClient.ConnectAsync(options, stop);
        var client = _ownClient ?? FindHostClient();
        if (_definition.PrivateGrain is { } contract && !client.Signer.ReachesPrivateGrains)
            throw PrivateGrainGuard.Refuse(contract);
        var connection = new Connection(client, _definition.Sources, version) { Owners = _owners };
        _connection = connection;
        Raise(ref _progressed);
        return connection;
    }

    private IPbftClient FindHostClient() =>
        // The interface may be registered for each signed-in user. In a circle's host, it reaches the private grains.
        (_definition.PrivateGrain is null ? _services.GetService<PbftClient>() : null)
        ?? _services.GetService<IPbftClient>()
        ?? throw new InvalidOperationException(
            "The projection needs a client. Call AddPbftClient on the host's services, or set ProjectionBuilder.Client."
        );

    private ValueTask DisposeOwnClientAsync() => Interlocked.Exchange(ref _ownClient, null)?.DisposeAsync() ?? default;

    /// <summary>Returns true if this process can resume from a position; false if it must fill the tables.</summary>
    /// <remarks>Without the refusals, two processes could take the tables from each other without end.</remarks>
    /// <exception cref="InvalidOperationException">This process must leave the tables alone.</exception>
    private bool IsOwn(ProjectionPosition stored, Connection connection)
    {
        // A developer's local cluster may start empty each time. Any other cluster may be one that is meant for tests.
        var isSuccessor = connection.Predecessor == stored.Cluster || (connection.IsLocal && _store.IsSqlite);
        if (stored.Cluster != connection.Cluster && (!isSuccessor || _followedCluster == connection.Cluster))
            throw new InvalidOperationException(
                $"The tables belong to the cluster {stored.Cluster}, and this process follows {connection.Cluster}. Give it another database. To move the tables to this cluster, stop their other processes, and delete the row {Name} of the table {_store.PositionTable}."
            );
        var version = connection.Version;
        // Of two processes whose mappings differ only in their code, the one that has started later gets the tables.
        if (stored.Version < version.Number || (version.Revises(stored) && _followedCluster is null))
            return false;
        if (!version.Matches(stored))
            throw new InvalidOperationException(
                $"The tables were filled by version {stored.Version} of the projection ({stored.Source}), and this is version {version.Number} ({version.Source}). If this process is outdated, stop it. Otherwise set its projection.Version to {stored.Version + 1L}."
            );
        return stored.Cluster == connection.Cluster;
    }

    /// <summary>Starts a scan that overwrites the rows. Obsolete rows are deleted only when the scan has ended.</summary>
    /// <param name="areRowsValid">True if the tables stay complete up to their old position meanwhile.</param>
    private async Task BeginFillAsync(
        Connection connection,
        ProjectionPosition? stored,
        string reason,
        bool areRowsValid,
        CancellationToken stop
    )
    {
        var latest = await connection.CreateReader().GetLatestAsync(stop);
        _monitor.OnBehind(latest);
        _monitor.OnStored(await _store.BeginFillAsync(stored, Begin, stop));
        _followedCluster = connection.Cluster;
        _log.Filling(Name, reason);

        void Begin(ProjectionPosition next)
        {
            next.Cluster = connection.Cluster;
            next.Version = connection.Version.Number;
            next.Source = connection.Version.Source;
            next.Generation = Random.Shared.NextInt64();
            next.Complete = areRowsValid ? next.Complete : null;
            new FeedCursor(latest, latest, Scanned: "").CopyTo(next);
        }
    }

    /// <summary>Reads the values of some rows whose retry was requested; null if there are none.</summary>
    private async Task<FeedPage?> ReadRetriesAsync(
        ChangeReader reader,
        ProjectionPosition stored,
        CancellationToken stop
    )
    {
        if (stored.RefusedCount == 0)
            return null;
        List<GrainChange> changes = [];
        foreach (var (source, location) in await _store.ListRetriesAsync(stop))
            changes.Add(await reader.ReadValueAsync(source, location, stop));
        return changes is [] ? null : new(changes, FeedCursor.Of(stored) with { Seen = reader.Seen!.Value });
    }

    /// <summary>
    /// Applies pages while the next pages are being read. The pages that arrive during one transaction share the next
    /// transaction, so a single change is not delayed, and a backlog needs few commits.
    /// </summary>
    /// <returns>The new position, and false if the changes after that position are no longer kept.</returns>
    private async Task<(ProjectionPosition Stored, bool IsKept)> FollowAsync(
        ChangeReader reader,
        ProjectionPosition stored,
        CancellationToken stop
    )
    {
        var pages = Channel.CreateBounded<FeedPage>(MaxPagesInTransaction);
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(stop);
        var reading = ReadAheadAsync(reader, FeedCursor.Of(stored), pages.Writer, ended.Token);
        try
        {
            await foreach (var first in pages.Reader.ReadAllAsync(stop))
            {
                var (changes, cursor) = first;
                for (var count = 1; count < MaxPagesInTransaction && pages.Reader.TryRead(out var page); count++)
                {
                    changes.AddRange(page.Changes);
                    cursor = page.Cursor;
                }

                stored = await ApplyAsync(stored, new(changes, cursor), reader, stop);
            }

            return (stored, await reading);
        }
        finally
        {
            await ended.CancelAsync();
            await ((Task)reading).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing); // the first failure counts
        }
    }

    private async Task<ProjectionPosition> ApplyAsync(
        ProjectionPosition stored,
        FeedPage page,
        ChangeReader reader,
        CancellationToken stop
    )
    {
        stored = await _store.ApplyAsync(stored, page, reader.Values, stop);
        Failure = null;
        _monitor.OnApplied(page.Changes.Count);
        _monitor.OnStored(stored);
        Raise(ref _progressed);
        return stored;
    }

    /// <summary>Waits until the feed may have changes after its end, or until a retry is requested.</summary>
    private async Task IdleAsync(
        ChangeReader reader,
        EventPosition end,
        bool wasInVain,
        Task retryRequested,
        CancellationToken stop
    )
    {
        Failure = null;
        using var woken = CancellationTokenSource.CreateLinkedTokenSource(stop);
        _monitor.SetIdle(true);
        var first = await Task.WhenAny(reader.WaitAsync(end, wasInVain, woken.Token), retryRequested);
        _monitor.SetIdle(false);
        await woken.CancelAsync();
        await first;
    }

    /// <summary>Waits until the projection is connected and a condition holds, which is checked after commits.</summary>
    /// <remarks>Only a step that began during the wait can end it, because an earlier failure may have been repaired.</remarks>
    private async Task WaitUntilAsync(Func<Connection, Task<bool>> condition, CancellationToken cancellationToken)
    {
        var earlierSteps = Interlocked.Read(ref _steps);
        try
        {
            while (true)
            {
                cancellationToken.ThrowIfCancellationRequested();
                var progressed = Volatile.Read(ref _progressed).Task;
                var hasStopped = ExecuteTask is { IsCompleted: true };
                if (_connection is { } connection && await HoldsAsync(connection))
                    return;
                if (hasStopped)
                    throw new InvalidOperationException($"The projection {Name} has stopped.", Failure);
                if (_finalFailure is { } final)
                {
                    if (final.Step > earlierSteps)
                        ExceptionDispatchInfo.Throw(final.Cause);
                    Raise(ref _retryRequested);
                }

                await progressed
                    .WaitAsync(Recheck, cancellationToken)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
        catch (OperationCanceledException) when (Failure is { } failure)
        {
            var message = $"The projection {Name} stands still: {failure.Message}";
            throw new OperationCanceledException(message, failure, cancellationToken);
        }

        async Task<bool> HoldsAsync(Connection connection)
        {
            try
            {
                return await condition(connection);
            }
            catch (OtherOwnersException)
            {
                Raise(ref _retryRequested); // an idle projection has not noticed yet
                return false;
            }
            catch (PbftException pending) when (pending is PbftMigrationPendingException or PbftIndexNotReadyException)
            {
                return false; // the feed answers again when the scan has ended, and Failure reports the refusal meanwhile
            }
            catch (InvalidOperationException wrapper) when (wrapper.InnerException is DbException cause)
            {
                ExceptionDispatchInfo.Throw(cause); // an execution strategy wraps the errors that it takes for transient
                throw;
            }
        }
    }

    private sealed class Connection(IPbftClient client, string[] sources, MappingVersion version)
    {
        /// <inheritdoc cref="FeedAnswer{T}.Owners"/>
        public string?[]? Owners { get; init; }

        public MappingVersion Version =>
            field ??= Owners is null
                ? version
                : version with
                {
                    Digest = StoredRecords.DigestOf(string.Join('\0', [version.Digest, .. Owners])),
                };

        /// <summary>The cluster's id; empty for a stand-in in a test.</summary>
        public string Cluster => $"{client.Signer.StateId}";

        /// <summary>False for a rehearsal too, which must take over no tables.</summary>
        public bool IsLocal => client.Signer is { StateId: null } or { Cluster: { IsLocal: true, IsRehearsal: false } };

        public string? Predecessor => client.Signer.Cluster?.RecoveredFrom;

        /// <summary>True if this cluster and these mappings have filled the tables.</summary>
        public bool Matches(ProjectionPosition stored) => stored.Cluster == Cluster && Version.Matches(stored);

        public Connection For(string?[]? owners) => new(client, sources, version) { Owners = owners };

        public ChangeReader CreateReader() => new(client, sources) { Owners = Owners };

        /// <summary>Returns true if a position refers to changes that the cluster has lost in a restore.</summary>
        public async Task<bool> HasLostAsync(EventPosition position, CancellationToken cancellationToken)
        {
            try
            {
                await new ChangeReader(client, sources) { Seen = position, Owners = Owners }.GetLatestAsync(
                    cancellationToken
                );
                return false;
            }
            catch (LostHistoryException)
            {
                return true;
            }
        }
    }
}
