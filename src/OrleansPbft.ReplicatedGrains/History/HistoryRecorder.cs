using Orleans.Streams;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Follows one activation of a grain that keeps its history, and appends the entry when the grain has been saved.</summary>
/// <remarks>The entry is written inside the call's savepoint, so it is rolled back with the call.</remarks>
internal sealed class HistoryRecorder(GrainActivation grain)
{
    private readonly Savepoint _start = grain.Transaction.State.Save();
    private readonly (string Name, ReadOnlyMemory<byte> Bytes)[] _before = [.. grain.Record.Members];
    private readonly List<StoredHistoryEvent> _events = [];
    private string[]? _reentries;
    private bool _isErasing;
    private bool _hasErasedEntries;

    public void OnPublished(StoredHistoryEvent published) => _events.Add(published);

    public void OnReentered(Invocation call)
    {
        if (!call.IsReadOnly && _reentries?.Contains(call.MethodName) != true)
            _reentries = [.. _reentries ?? [], call.MethodName];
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
        var changes = grain.IsDeleted ? [] : new GrainDiff(grain).Compare(_before, _start);
        var isDeleted = grain.IsDeleted && grain.Exists;
        if (changes is [] && _events is [] && !isDeleted && !_hasErasedEntries)
            return;
        var isError = call is CallbackInvocation && transaction.Work is StreamItem { Error: not null };
        var entry = transaction.History.CreateEntry(
            isError ? nameof(IAsyncObserver<>.OnErrorAsync) : call.MethodName,
            _isErasing ? [] : changes
        );
        entry = entry with
        {
            Sender = call.Sender?.ToString(),
            Reentries = _reentries,
            Events = [.. _events],
            Notes =
                entry.Notes | (isDeleted ? HistoryNotes.Deleted : 0) | (_isErasing ? HistoryNotes.ErasedHistory : 0),
        };
        var written = transaction.State.BytesWritten;
        var period = transaction.Call!.Runner.Periods.Of(grain.Class);
        if (
            new HistoryStore(transaction.State, grain.Path).Append(
                entry,
                period,
                grain.Class.History!.Days,
                grain.Exists
            )
        )
            transaction.Ordered.Effects |= OperationEffects.Scheduled;
        written = transaction.State.BytesWritten - written;
        transaction.HistoryBytes += written;
        if (transaction.HistoryBytes > GrainPrices.FreeHistoryBytes)
            GrainMeter.Charge(written);
    }
}
