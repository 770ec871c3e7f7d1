namespace OrleansPbft.GrainStore;

/// <summary>
/// Maintains a replica's table of grains, and notifies the silo when agreed outcomes affect subscribers or scheduler
/// polls. This class uses no grain class, so a replay needs no application code.
/// </summary>
/// <param name="clock">Notified when scheduled work is due; null if no scheduler polls are sent.</param>
/// <param name="reports">Features that depend on the classes. They write nothing.</param>
internal sealed class GrainOutcomeApplier(
    OrderedStore store,
    WorkClock? clock,
    IGrainServiceObserver? observer,
    params BatchFeature[] reports
) : IOutcomeApplier
{
    private const int MaxRecordedOperations = 256;
    private const int MaxChangedTopics = 100_000;

    private static readonly byte[][] CommonRows =
    [
        .. GrainRows.All.Where(static kind => kind.IsCommon).Select(static kind => Encoding.UTF8.GetBytes(kind.Prefix)),
    ];

    private readonly Queue<(long Sequence, List<GrainCallTrace> Calls)> _recorded = [];
    private HashSet<string> _changed = [];
    private bool _hasAllChanged;
    private Instant _lastCalledAt;
    private OperationEffects _batchEffects; // of the operations that the current batch has applied so far

    public StateTable State => store.State;

    public ServiceState Values => field ??= new(store);

    public BatchFeature[] Features { get; } = [.. CreateFeatures(new(store), observer), .. reports];

    /// <inheritdoc cref="IReplicatedService.Growth"/>
    public GrowthCounters Growth { get; } = new();

    /// <inheritdoc cref="OrderedStore.MayHaveHidden"/>
    public bool MayHaveHidden => store.MayHaveHidden;

    /// <summary>Counts how often the table was replaced.</summary>
    public int Restores { get; private set; }

    /// <summary>The members of the current epoch.</summary>
    public MemberKeys Members { get; set; } = MemberKeys.None;

    /// <summary>True if the last call has changed more than the stored results of calls with ids.</summary>
    public bool WasLastPrivileged { get; private set; }

    /// <summary>Names the scheduled work that has last failed without an outcome; null for none. Only for reports.</summary>
    public string? LastDiscarded { get; private set; }

    /// <summary>When the next poll is needed, in microseconds of agreed time; null if nothing is scheduled.</summary>
    private long? NextDue => Features.Min(feature => feature.NextDue(Members));

    /// <summary>A row's version counts the writes before it, so this order is part of the format.</summary>
    public static BatchFeature[] CreateFeatures(ServiceState state, IGrainServiceObserver? observer) =>
        [
            new CallIdSweeper(state),
            new MigrationBacklog(state),
            new OutboxBacklog(state, observer),
            new EventEraser(state),
            new HistorySweeper(state),
            new WorkBacklog(state),
            new FileStore(state),
        ];

    /// <summary>The bytes that a change adds to the share of its call's member.</summary>
    public static long GrowthOf(RowChange change) =>
        IsCommon(change.After) ? 0 : change.After.Size - change.Before.Size + DerivedListings.Measure(change).Size;

    /// <inheritdoc cref="IReplicatedService.Restore"/>
    public bool Restore(StateTable state)
    {
        if (!store.Restore(state))
            return false;
        Restores++;
        Growth.Clear();
        foreach (var feature in Features)
        {
            feature.Growth.Clear();
            feature.OnRestored();
        }

        _hasAllChanged = true;
        _batchEffects = OperationEffects.None;
        clock?.OnScheduled(store.MayHaveHidden ? 0 : NextDue);
        return true;
    }

    public void OnApplied(in OperationContext context, RowChange[] changes, ReadOnlyMemory<byte> notes, object? trace)
    {
        var revision = store.Revision;
        store.OnWritten(changes);
        Invariant.Require(store.Revision >= revision + changes.Length, "each write of an outcome has a new revision");
        _lastCalledAt = context.Timestamp;
        var read = OperationNotes.Read(notes);
        if (read.Member is not null)
            Growth.Add(read.Member, changes.Sum(GrowthOf));
        if (read.Refund is var (payer, bytes))
        {
            Growth.Add(payer, -bytes);
            Growth.Add(read.Member, bytes);
        }

        foreach (var feature in Features)
            feature.OnApplied(context with { Member = read.Member }, changes);
        Follow(read);
        if (trace is List<GrainCallTrace> calls)
            Record(context, calls);
    }

    /// <remarks>Chunks would displace the entries. The call that accepts a file has its digest.</remarks>
    public bool IsRecorded(ReadOnlySpan<byte> operation, in OperationContext context) =>
        !FileOperation.Matches(operation) || !GrainFormat.Of(context).HasFiles;

    public void OnDiscarded(ReadOnlySpan<byte> operation, in OperationContext context)
    {
        if (!WorkScheduler.IsPoll(operation))
            return;
        _lastCalledAt = context.Timestamp;
        Follow(new(OperationEffects.Polled | OperationEffects.RanScheduled, []));
        var scheduler = new WorkScheduler(Values, Features, Members, context);
        if (scheduler.FindNext() is not { } work)
            return;
        _batchEffects |= work.Effects;
        LastDiscarded = $"{work.Path}.{work.Name}";
        if (scheduler.Discard(work))
            observer?.OnFailed(
                work.Title(),
                new OperationRejectedException(
                    "The replicas did not agree on its outcome, or could not finish it. It changed nothing, and is tried again later."
                )
            );
    }

    /// <summary>
    /// Tells the clock when work is due. Also purges entries of cleared collections, and requests another poll
    /// while some are left. Clearing a large collection only hides its entries, and each batch with a poll deletes a
    /// limited number of them.
    /// </summary>
    /// <remarks>
    /// Silos delay their polls so that scheduled work takes only a fraction of the replicas' time. If every batch
    /// purged, one large cleared collection would slow all calls. Purging runs no grain, so it needs no endorsement.
    /// </remarks>
    public void EndBatch()
    {
        foreach (var feature in Features)
        {
            _batchEffects |= feature.EndBatch(_batchEffects, _lastCalledAt);
            feature.Growth.MoveTo(Growth);
        }

        // Finding the next due work takes several scans, so that is done once for the whole batch.
        if (_batchEffects.HasFlag(OperationEffects.Polled))
        {
            store.Purge(
                (mark, freed) =>
                    Growth.Add(
                        mark.Value.IsEmpty || IsCommon(mark) ? null : Encoding.UTF8.GetString(mark.Value.Span),
                        -freed
                    )
            );
            clock?.OnPolled(NextDue, hasRun: _batchEffects.HasFlag(OperationEffects.RanScheduled));
        }
        else if (_batchEffects.HasFlag(OperationEffects.Scheduled))
        {
            clock?.OnScheduled(NextDue);
        }

        _batchEffects = OperationEffects.None;
        if (store.MayHaveHidden)
            clock?.OnScheduled(_lastCalledAt.Microseconds);
    }

    public IReadOnlyCollection<string>? TakeChanged()
    {
        if (_changed.Count == 0 && !_hasAllChanged)
            return [];
        var changed = _hasAllChanged ? null : _changed;
        (_changed, _hasAllChanged) = ([], false);
        return changed;
    }

    public IEnumerable<GrainCallTrace> CallsIn(long sequence) =>
        _recorded.Where(recorded => recorded.Sequence == sequence).SelectMany(static recorded => recorded.Calls);

    /// <summary>True for a row that is charged to no member, and for the marker that hides such rows.</summary>
    private static bool IsCommon(Row row)
    {
        foreach (var prefix in CommonRows)
        {
            if (row.KeySpan.TrimStart(OrderedStore.HiddenMark).StartsWith(prefix))
                return true;
        }

        return false;
    }

    private void Follow(OperationNotes notes)
    {
        WasLastPrivileged = notes.Effects.HasFlag(OperationEffects.Privileged);
        if (_changed.Count > MaxChangedTopics)
            (_changed, _hasAllChanged) = ([], true);
        _changed.UnionWith(notes.Topics);
        _batchEffects |= notes.Effects;
    }

    /// <summary>Keeps the calls of an executed operation for the operator.</summary>
    private void Record(in OperationContext context, List<GrainCallTrace> calls)
    {
        var sequence = context.Sequence.Value;
        _recorded.Enqueue((sequence, calls));
        if (_recorded.Count > MaxRecordedOperations)
            _recorded.Dequeue();
        observer?.OnEnded(
            new(sequence, context.Position, context.Timestamp.ToDateTimeOffset(), $"{context.Client}", calls)
            {
                CallId = calls is [var first, ..] ? first.CallId : null,
            }
        );
    }
}
