namespace OrleansPbft.ReplicatedGrains;

/// <summary>Writes and reads the histories of grains (docs/internals/features.md#histories).</summary>
internal sealed class HistoryFeature : CheckedFeature
{
    private static readonly (HistoryParts Part, GrainData Right)[] Rights =
    [
        (HistoryParts.Values, GrainData.State),
        (HistoryParts.Events, GrainData.Events),
    ];

    private ClassPeriods? _periods;
    private (GrainTransaction? Transaction, long Bytes) _written; // by entries, including those that were rolled back

    /// <summary>Appends to the history of a built-in subject. Nothing erases such a history, and it never expires.</summary>
    public static void Append(
        GrainTransaction transaction,
        GrainPath subject,
        string method,
        params StoredChange[] changes
    ) => new HistoryStore(transaction.State, subject).Append(CreateEntry(transaction, method, changes));

    /// <summary>Creates an entry with the transaction's time, cause and caller (never the sender of a poll).</summary>
    public static StoredEntry CreateEntry(GrainTransaction transaction, string method, StoredChange[] changes)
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
            transaction.Caller is { } client ? new(client, transaction.ClientInfo?.Name, transaction.User?.Name)
            : transaction.Work is OneWayCall { Caller: { } revoked } ? new(revoked.Client, user: revoked.User?.Name)
            : null;
        if (caller is not null && transaction.Relay is { } relay)
            caller = caller with { Relay = relay, RelayName = transaction.Clients.FindStored(relay)?.Name };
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
            Events: [],
            Member: context.Member,
            CallId: transaction.Format.RecordsCallIds ? transaction.CallId : null
        );
    }

    /// <summary>Erases a grain's entries and events. The cost does not depend on their number.</summary>
    public static void Erase(GrainActivation grain)
    {
        var transaction = grain.Transaction;
        grain.RequireWriter("erase its history");
        GrainMeter.Charge((2 * GrainPrices.StepsPerRecord) + grain.Path.Key.Length);
        transaction.Ordered.Effects |= OperationEffects.Scheduled;
        var hadEntries = new HistoryStore(transaction.State, grain.Path).Erase();
        new EventLog(transaction.State, grain.Path.Name).Erase(grain.Path.Key);
        if (transaction.Format.MarksErasures)
            new ErasureMark(transaction.State, grain.Path).Set(transaction.Ordered.Context);
        grain.HasErasedHistory = true;
        grain.GetComponent<HistoryRecorder>()?.OnErased(hadEntries);
    }

    public int PeriodOf(GrainTransaction transaction, GrainClass grain) =>
        (_periods ??= ReadPeriods(transaction.State, transaction.Classes)).Of(grain);

    /// <summary>Charges for the bytes of an entry, once the entries of its transaction exceed what is free.</summary>
    public void Charge(GrainTransaction transaction, long bytes)
    {
        _written = (transaction, bytes + (_written.Transaction == transaction ? _written.Bytes : 0));
        if (_written.Bytes > GrainPrices.FreeHistoryBytes)
            GrainMeter.Charge(bytes);
    }

    public override bool IsOutdated(
        ServiceState state,
        GrainClasses classes,
        RemovalConsent removals,
        GrainFormat format
    ) =>
        HistoryStore
            .ReadClasses(state)
            .Any(stored =>
                classes.Find(stored.Grain) is { } grain
                && grain.Name == stored.Grain
                && new RetentionChange(grain, stored).DaysWith(removals) != stored.Days
            );

    public override void Reconcile(RunningCall call) =>
        ReadPeriods(call.State, call.Classes, call.Runner.Settings.Removals).Save(call.State);

    /// <summary>Forgets the type's retention, so that a later type of its name has its own.</summary>
    public override bool TryDeleteOneOf(RunningCall call, string type)
    {
        var periods = HistoryStore.ReadClasses(call.State);
        if (periods.RemoveAll(stored => stored.Grain == type) == 0)
            return false;
        call.State.Put(HistoryStore.ClassesKey, periods.ToArray());
        return true;
    }

    public override void OnLoaded(GrainActivation grain)
    {
        if (grain.Class.History is not null)
            grain.AddComponent(new HistoryRecorder(grain, this));
    }

    public override void OnSaved(GrainActivation grain, Invocation call) =>
        grain.GetComponent<HistoryRecorder>()?.Append(call);

    public override void Abridge(RunningCall call, RowChange[] changes, int excessBytes) =>
        HistoryLimits.Abridge(call.State, changes, excessBytes, onlyRemovals: !call.WasAccepted);

    public override byte[]? TryAnswer(BuiltInCall call) =>
        call.Name == nameof(GrainCall.ReadHistory) ? HistoryJson.Encode(WithRetired(Read(call), call)) : null;

    /// <summary>Tells a reader which members the classes of a page's events have retired.</summary>
    private static GrainHistoryPage WithRetired(GrainHistoryPage page, BuiltInCall call)
    {
        SortedDictionary<string, string[]> retired = new(StringComparer.Ordinal);
        foreach (var published in page.Entries.SelectMany(static entry => entry.Events ?? []))
        {
            var named = new StoredEvent(default, default, "", published.Name, Payload.Null, published.Namespace);
            if (named.FindRetiredMembers(call.Class) is { } names)
                retired[published.FullName] = names;
        }

        return retired.Count == 0 ? page : page with { Retired = retired };
    }

    /// <summary>Reads the events of all entries, because a history keeps them long after their log has dropped them.</summary>
    public override void FindLosses(StoredStateCheck check)
    {
        foreach (var grain in check.Classes.All.Where(grain => !check.Losses.ContainsKey(grain.Name)))
        {
            var losses =
                from row in check.State.RangeBytes($"{HistoryStore.Prefix}{grain.Name}/")
                let path = HistoryStore.SubjectOf(row.Key)
                from kept in check.State.Decode(StoredEntry.Format, row.Bytes).Events
                let published = new StoredEvent(default, default, path.Key, kept.Name, kept.Data, kept.Namespace)
                let loss = EventFeature.FindLoss(check, grain, published)
                where loss is not null
                select $"The history of {path} would have an unreadable event. {loss} See 'pbft docs grain-changes events-and-waiting-work'.";
            if (losses.FirstOrDefault() is { } first)
                check.Losses.Add(grain.Name, first);
        }
    }

    public override IEnumerable<Removal> FindRemovals(StoredStateCheck check) =>
        from stored in HistoryStore.ReadClasses(check.State)
        join grain in check.Classes.All on stored.Grain equals grain.Name
        let retention = new RetentionChange(grain, stored)
        where retention.IsShorter
        select retention.Describe(check.State);

    public override bool TryImport(GrainImport import, RowKind kind, string key, ReadOnlyMemory<byte> value)
    {
        if (kind.Prefix is not (HistoryStore.Prefix or GrainMetadata.Prefix))
            return false;
        new HistoryStore(import.State, HistoryStore.SubjectOf(key)).Import(key, value);
        return true;
    }

    public override string? CheckImported(StoredStateCheck check, RowKind kind, string key)
    {
        if (key == HistoryStore.ClassesKey)
        {
            if (
                HistoryStore
                    .ReadClasses(check.State)
                    .Exists(static one => one.Days is < 0 or > KeepHistoryAttribute.MaxDays)
            )
                return "its days are out of range.";
            ReadPeriods(check.State, check.Classes).Save(check.State);
        }

        return kind.Prefix is HistoryStore.Prefix or GrainMetadata.Prefix
            ? new HistoryStore(check.State, HistoryStore.SubjectOf(key)).CompleteImport(
                key,
                onUser: new ClientDirectory(check.State, []).ImportUser
            )
            : null;
    }

    public static ClassPeriods ReadPeriods(ServiceState state, GrainClasses classes, RemovalConsent? consent = null) =>
        new(
            state,
            HistoryStore.ClassesKey,
            classes,
            static grain => grain.History is not null,
            (grain, stored) => new RetentionChange(grain, stored).DaysWith(consent ?? RemovalConsent.None)
        );

    /// <summary>Reads a page, with the parts that the caller may see.</summary>
    private GrainHistoryPage Read(BuiltInCall call)
    {
        var (transaction, grain, path) = (call.Transaction, call.Class, call.Path);
        var readable = call.FindTenures(GrainData.History, path.Key);
        if (readable is [])
            throw call.Refuse(grain, GrainData.History, path.Key);
        var query = call.Required<HistoryQuery>(2);
        if (query.Number is > 0 and var wanted && !Array.Exists(readable, tenure => tenure.Includes(wanted)))
            throw call.Refuse(grain, GrainData.History, path.Key);
        var rights = Rights
            .Where(one => (query.Parts ?? HistoryParts.All).HasFlag(one.Part))
            .Select(one => (one.Part, one.Right, Tenures: call.FindTenures(one.Right, path.Key)))
            .ToArray();
        foreach (var (_, right, _) in rights.Where(static one => one.Tenures is []))
        {
            if (
                query.Parts is not null
                || transaction.Owners.AwaitsFill(grain, right, transaction.CallerInfo, path.Key)
            )
                throw call.Refuse(grain, right, path.Key);
        }

        var store = new HistoryStore(transaction.State, path);
        var header = store.Header;
        if (header.Last == 0 && grain.History is null)
            throw new OperationRejectedException($"{grain.Name} keeps no history. Put [KeepHistory] on its class.");
        var redactor = new HistoryRedactor(transaction, grain);
        return store.Read(query, readable, Show) with
        {
            EndsWithGap =
                header.Last == 0
                    ? transaction.State.Contains(path.ToString())
                    : header.Period != PeriodOf(transaction, grain),
        };

        HistoryEntry Show(StoredEntry entry, long number)
        {
            var parts = HistoryParts.None;
            foreach (var (part, right, tenures) in rights)
            {
                if (Array.Exists(tenures, tenure => tenure.Includes(number)))
                    parts |= part;
                else if (query.Parts is not null)
                    throw call.Refuse(grain, right, path.Key);
            }

            return (parts == HistoryParts.None ? entry : redactor.Apply(entry)).ToDocument(number, parts);
        }
    }
}
