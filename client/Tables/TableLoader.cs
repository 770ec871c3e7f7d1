using System.Threading.Channels;

namespace OrleansPbft.ClientConsole.Tables;

/// <summary>One run of a load. It sends many rows at once, but those of one key one after the other.</summary>
/// <remarks>
/// One loop owns all state. In each iteration it records the answers that have arrived, marks the next rows as sent,
/// flushes the progress file once for all of them, and sends them. Rows leave the window in the order of the file.
/// </remarks>
/// <param name="onEnded">Takes each row in the order of the file, unless the run is interrupted.</param>
internal sealed class TableLoader(
    CallTable table,
    LoadProgress progress,
    RowSender sender,
    Action<TableRow, RowResult> onEnded
) : IDisposable
{
    /// <summary>The most rows that a kill leaves in doubt.</summary>
    /// <remarks>A request has up to 1,024 calls. With twice as many, the client has a request to send while the file is flushed.</remarks>
    public const int MaxCalls = 2048;

    // How far the loader reads beyond a row that is late, or that waits for an earlier row of its key.
    private const int MaxWindowRows = 16 * MaxCalls;
    private const int MaxWindowBytes = 32 << 20;

    /// <summary>How long an interrupted run waits for its answers. The process ends 5 s after Ctrl-C.</summary>
    private static readonly TimeSpan Grace = TimeSpan.FromSeconds(3);

    private readonly Queue<Entry> _window = [];
    private readonly Queue<Entry> _ready = [];
    private readonly Dictionary<string, Entry> _lastOfKey = new(StringComparer.Ordinal); // of the rows without a result
    private readonly KeySet _blocked = new(table.Count);
    private readonly Channel<(Entry Entry, Task<RowResult> Answer)> _answers = Channel.CreateUnbounded<(
        Entry,
        Task<RowResult>
    )>(new() { SingleReader = true });

    private readonly CancellationTokenSource _abandon = new();
    private long _windowBytes;
    private int _calls;
    private Exception? _failure;

    /// <summary>Returns what has interrupted the run; null if each row has been passed to <c>onEnded</c>.</summary>
    public async Task<Exception?> RunAsync(CancellationToken cancellationToken)
    {
        using var rows = table.ReadRows(progress.Binding.BatchBytes).GetEnumerator();
        using var stopping = cancellationToken.Register(() => _abandon.CancelAfter(Grace));
        try
        {
            for (var hasMore = true; hasMore || _window.Count > 0; Retire())
            {
                if (cancellationToken.IsCancellationRequested)
                    _failure ??= new OperationCanceledException(cancellationToken);
                if (_failure is not null && _calls == 0)
                    return _failure;
                if (_failure is null)
                {
                    while (hasMore && HasRoom && (hasMore = rows.MoveNext()))
                        Admit(rows.Current);
                    StartCalls();
                }

                if (_calls > 0)
                    await _answers.Reader.WaitToReadAsync(CancellationToken.None);
                while (_answers.Reader.TryRead(out var answered))
                    Record(answered.Entry, await answered.Answer);
            }

            return _failure;
        }
        finally
        {
            await _abandon.CancelAsync();
            progress.Flush();
        }
    }

    public void Dispose()
    {
        _blocked.Dispose();
        _abandon.Dispose();
    }

    private bool HasRoom =>
        _calls + _ready.Count < MaxCalls && _window.Count < MaxWindowRows && _windowBytes < MaxWindowBytes;

    private static RowResult WaitFor(Entry entry) =>
        new(RowEnd.Waiting, entry.Progress, "Not sent: it waits for an earlier row with its key.");

    private void Admit(TableRow row)
    {
        Entry entry = new(row) { Progress = progress.Read(row.Number) };
        _window.Enqueue(entry);
        _windowBytes += entry.Bytes;
        if (entry.Progress.State != RowState.Open && entry.Progress.Members != row.Members)
            entry.Result = new(
                RowEnd.InDoubt,
                entry.Progress with
                {
                    State = RowState.Sent,
                },
                $"In doubt: its batch was sent with other rows, from another file of this load. Load those that were left out as a new table, without the column {RejectedFile.RowColumn}."
            );
        else if (entry.Progress.State == RowState.Done)
            entry.Result = new(sender.IsKept(entry.Progress) ? RowEnd.LoadedEarlier : RowEnd.Unchecked, entry.Progress);
        else if (progress.IsHandedOver && table.Origin is null)
            entry.Result = new(
                entry.Progress.State == RowState.Sent ? RowEnd.InDoubt : RowEnd.Waiting,
                entry.Progress,
                "Not sent: a file of rejected rows has been loaded since, which may have corrected or removed this row."
            );
        else if (_blocked.Contains(row.Call.Key))
            entry.Result = WaitFor(entry);
        else
            Enqueue(entry);
        if (entry.Result is { End: RowEnd.InDoubt } && entry.Progress.State == RowState.Sent)
            _blocked.Add(row.Call.Key);
    }

    private void Enqueue(Entry entry)
    {
        if (_lastOfKey.TryGetValue(entry.Row.Call.Key, out var earlier))
            earlier.Next = entry;
        else
            _ready.Enqueue(entry);
        _lastOfKey[entry.Row.Call.Key] = entry;
    }

    private void StartCalls()
    {
        List<(Entry Entry, bool IsFirst)> starting = [];
        while (_calls + starting.Count < MaxCalls && _ready.TryDequeue(out var entry))
        {
            var isFirst = entry.Progress.State == RowState.Open;
            if (isFirst)
                progress.Write(
                    entry.Row.Number,
                    entry.Progress = new(RowState.Sent, entry.Progress.Attempt, sender.Now, entry.Row.Members)
                );
            starting.Add((entry, isFirst));
        }

        // A killed run may have written a record without flushing it, so a repeated call needs the flush too.
        if (starting is not [])
            progress.Flush();
        foreach (var (entry, isFirst) in starting)
        {
            var answer =
                isFirst || entry.IsRepeatable
                    ? sender.SendAsync(entry.Row, entry.Progress, isFirst, _abandon.Token)
                    : sender.SettleAsync(entry.Row, entry.Progress, _abandon.Token);
            _calls++;
            answer
                .ConfigureAwait(false)
                .GetAwaiter()
                .UnsafeOnCompleted(() => _answers.Writer.TryWrite((entry, answer)));
        }
    }

    private void Record(Entry entry, RowResult result)
    {
        _calls--;
        _failure ??= result.Failure;
        if (result.Progress != entry.Progress)
            progress.Write(entry.Row.Number, entry.Progress = result.Progress);
        if (result.End == RowEnd.SendAgain)
        {
            entry.IsRepeatable = true;
            _ready.Enqueue(entry);
            return;
        }

        entry.Result = result;
        var isLoaded = result.Progress.State == RowState.Done;
        if (isLoaded && entry.Next is { } next)
        {
            _ready.Enqueue(next);
            return;
        }

        _lastOfKey.Remove(entry.Row.Call.Key);
        if (!isLoaded)
            _blocked.Add(entry.Row.Call.Key);
        for (var later = entry.Next; later is not null; later = later.Next)
            later.Result = WaitFor(later);
    }

    private void Retire()
    {
        while (_window.TryPeek(out var first) && first.Result is { } result)
        {
            _windowBytes -= _window.Dequeue().Bytes;
            onEnded(first.Row, result);
        }
    }

    private sealed class Entry(TableRow row)
    {
        public TableRow Row => row;

        public long Bytes { get; } = row.Bytes;

        public RowProgress Progress { get; set; }

        /// <summary>True if the replicas have been asked for the outcome of the row's id.</summary>
        public bool IsRepeatable { get; set; }

        /// <summary>The next row with the same key.</summary>
        public Entry? Next { get; set; }

        public RowResult? Result { get; set; }
    }
}
