namespace OrleansPbft.ReplicatedGrains;

/// <summary>Observes one activation of a grain, and appends the history entry after the grain is saved.</summary>
/// <remarks>The entry is written inside the call's savepoint, so it is rolled back with the call.</remarks>
internal sealed class HistoryRecorder(GrainActivation grain, HistoryFeature feature) : IEventRecorder, IReadRecorder
{
    /// <summary>The <see cref="HistoryEntry.Method"/> of what an upgrade has changed without running a method.</summary>
    private const string Conversion = "$convert";

    private readonly GrainDiff _diff = new(grain);
    private readonly Savepoint _start = grain.Transaction.State.Save();
    private readonly (string Name, ReadOnlyMemory<byte> Bytes)[] _before = [.. grain.Record.Members];
    private readonly List<StoredHistoryEvent> _events = [];
    private bool _isErasing;
    private bool _hasErasedEntries;

    public void OnPublished(StoredEvent published, EventPosition position) =>
        _events.Add(new(position.Index, published.Name, published.Namespace, published.Data));

    public void OnRead(string key, Codec codec, ReadOnlyMemory<byte> stored, object? value)
    {
        if (grain.Transaction.Call?.Ordered is not null) // any other call stores nothing
            _diff.NoteConversion(key, codec, stored, value);
    }

    public void OnErased(bool hadEntries)
    {
        _events.Clear();
        _isErasing = true;
        _hasErasedEntries |= hadEntries;
    }

    public void Append(Invocation call)
    {
        var transaction = grain.Transaction;
        var (converted, changes) = grain.IsDeleted ? ([], []) : _diff.Compare(_before, _start);
        var isDeleted = grain.IsDeleted && grain.Exists;
        if (converted is not [] && !_isErasing)
            Write(HistoryFeature.CreateEntry(transaction, Conversion, converted).AsUpgrade());
        if (changes is [] && _events is [] && !isDeleted && !_hasErasedEntries)
            return;
        var isError = call is CallbackInvocation && transaction.Work is StreamItem { Error: not null };
        var entry = HistoryFeature.CreateEntry(
            transaction,
            isError ? nameof(IAsyncObserver<>.OnErrorAsync) : call.MethodName,
            _isErasing ? [] : changes
        );
        entry = entry with
        {
            Sender = call.Sender?.ToString(),
            Reentries = grain.Reentries,
            Events = [.. _events],
            Notes =
                entry.Notes | (isDeleted ? HistoryNotes.Deleted : 0) | (_isErasing ? HistoryNotes.ErasedHistory : 0),
        };
        Write(transaction.IsMigrating ? entry.AsUpgrade() : entry);
    }

    private void Write(StoredEntry entry)
    {
        var transaction = grain.Transaction;
        var period = feature.PeriodOf(transaction, grain.Class);
        var (isFirst, bytes) = new HistoryStore(transaction.State, grain.Path).Append(entry, period, grain.Exists);
        if (isFirst && grain.Class.History!.Days > 0)
            transaction.Ordered.Effects |= OperationEffects.Scheduled;
        feature.Charge(transaction, bytes);
    }
}
