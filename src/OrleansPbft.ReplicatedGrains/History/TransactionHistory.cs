namespace OrleansPbft.ReplicatedGrains;

/// <summary>Writes, erases and reads histories for the caller of a transaction.</summary>
internal readonly struct TransactionHistory(GrainTransaction transaction)
{
    private static readonly (HistoryParts Part, GrainData Right)[] Rights =
    [
        (HistoryParts.Values, GrainData.State),
        (HistoryParts.Events, GrainData.Events),
    ];

    /// <summary>Appends to the history of a built-in subject. Nothing erases such a history, and it never expires.</summary>
    public void Append(GrainPath subject, string method, params StoredChange[] changes) =>
        new HistoryStore(transaction.State, subject).Append(CreateEntry(method, changes));

    /// <summary>Makes an entry with the transaction's time, cause and caller. The client that polled for scheduled work is no caller.</summary>
    public StoredEntry CreateEntry(string method, StoredChange[] changes)
    {
        var context = transaction.Ordered.Context;
        var (cause, source) = transaction.Work switch
        {
            null => (HistoryCause.Call, null),
            Reminder reminder => (HistoryCause.Reminder, reminder.Name),
            StreamItem item => (HistoryCause.StreamItem, item.Name),
            OutboxCallback callback => (HistoryCause.OutboxCallback, $"{callback.Id}"),
            _ => (HistoryCause.OneWayCall, null),
        };
        HistoryCaller? caller =
            transaction.Caller is { } client ? new($"{client}", transaction.ClientInfo?.Name, transaction.User?.Name)
            : transaction.Work is OneWayCall { Caller: { } revoked } ? new(revoked.Client, User: revoked.User?.Name)
            : null;
        if (caller is not null && transaction.Relay is { } relay)
            caller = caller with { Relay = $"{relay}", RelayName = transaction.Clients.FindStored(relay)?.Name };
        var notes = caller is not null && transaction.Caller is null ? HistoryNotes.CallerRevoked : HistoryNotes.None;
        return new(
            context.Timestamp.Microseconds,
            transaction.Call!.Runner.Settings.Cluster,
            context.Sequence.Value,
            context.Position,
            method,
            cause,
            source,
            caller,
            notes,
            changes,
            Events: []
        );
    }

    /// <summary>Erases a grain's entries and events. The cost does not depend on their number.</summary>
    public void Erase(GrainActivation grain)
    {
        grain.RequireWriter("erase its history");
        GrainMeter.Charge((2 * GrainPrices.StepsPerRecord) + grain.Path.Key.Length);
        transaction.Ordered.Effects |= OperationEffects.Scheduled;
        var hadEntries = new HistoryStore(transaction.State, grain.Path).Erase();
        new EventLog(transaction.State, grain.Path.Name).Erase(grain.Path.Key);
        grain.History?.OnErased(hadEntries);
    }

    /// <summary>Reads a page for a caller that may read the grain's history, with the parts that this caller may see.</summary>
    public GrainHistoryPage Read(GrainClass grain, GrainPath path, HistoryQuery query)
    {
        var parts = query.Parts ?? HistoryParts.All;
        foreach (var (part, right) in Rights)
        {
            if (
                parts.HasFlag(part)
                && transaction.Caller is { } caller
                && !grain.AllowsRead(right, transaction.CallerInfo, path.Key)
            )
                parts &= query.Parts is null
                    ? ~part
                    : throw new UnauthorizedAccessException(
                        grain.DescribeRefusal(right, path.Key, transaction.DescribeReader(caller))
                    );
        }

        var store = new HistoryStore(transaction.State, path);
        var header = store.Header;
        if (header.Last == 0 && grain.History is null)
            throw new OperationRejectedException($"{grain.Name} keeps no history. Put [KeepHistory] on its class.");
        return store.Read(query with { Parts = parts }) with
        {
            EndsWithGap =
                header.Last == 0
                    ? transaction.State.Contains(path.ToString())
                    : header.Period != transaction.Call!.Runner.Periods.Of(grain),
        };
    }
}
