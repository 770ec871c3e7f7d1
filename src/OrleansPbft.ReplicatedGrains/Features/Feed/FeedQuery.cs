namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Answers one call of a projection that follows the <see cref="ChangeFeed"/> (docs/internals/features.md#projections).
/// </summary>
/// <param name="sources">The data that the caller wants, and may read.</param>
internal sealed class FeedQuery(GrainTransaction transaction, ValueSource[] sources)
{
    /// <summary>
    /// A page ends once it has this size, and a large value is read in parts of this size. With one more inline value,
    /// and in base64, a page fits into <see cref="GrainPages.MinResultBytes"/>.
    /// </summary>
    public const int PageBytes = StateView.PartBytes;

    private const int MaxInlineBytes = 24 << 10;

    private readonly EventLog _log = new(transaction.State, ChangeFeed.Log);
    private readonly StateView _view = new(transaction, nameof(GrainCall.ReadChanges));
    private readonly Dictionary<GrainClass, HistoryFeed> _histories = [];
    private readonly OwnedFeed _owned = new(transaction);
    private readonly CallBudget _budget = CallBudget.Current!;

    /// <summary>
    /// The collections of classes with failed migrations. Such a collection may lack the entries that the migration
    /// would add, so the grain's record stands for those entries: it is refused, or else has no value.
    /// </summary>
    private ValueSource[] Incomplete =>
        field ??= Array.FindAll(sources, source =>
            source is { Collection: not null, Grain.Version: > 0 }
            && new MigrationStore(transaction.State, source.Grain).Progress.Failed > 0
        );

    /// <summary>Runs one of the other methods, unless the caller has seen changes that a restore has lost.</summary>
    /// <param name="seen">The <see cref="FeedAnswer{T}.Latest"/> of the caller's previous call; null for none.</param>
    public FeedAnswer<T> Answer<T>(EventPosition? seen, Func<FeedQuery, T> read)
        where T : class
    {
        // An upgrade can change defaults without any write. Asking for the ordered operation makes the client repeat an
        // unordered read as a request, which can then invalidate the sources.
        if (!new ChangeFeed(transaction.State, transaction.Classes, transaction.Format).HasFollowedClasses)
            _ = transaction.Ordered;
        foreach (var grain in sources.Select(static source => source.Grain).Distinct())
        {
            new SchemaStore(transaction.State, transaction.Classes).Record(
                new(grain),
                transaction.Call!,
                hasWritten: false
            );
            if (new MigrationStore(transaction.State, grain).IsMigrating)
                throw new PbftMigrationPendingException(
                    $"The grains of {grain.Name} are being migrated. Their changes can be read again when that has ended."
                );
        }

        var owners = _owned.Describe(sources);
        var isForeign = seen is { } position && _log.FindRefusal(key: null, position) is { IsForeign: true };
        return new(_log.Latest, isForeign ? null : read(this)) { Owners = owners };
    }

    /// <inheritdoc cref="GrainCall.ReadChanges"/>
    public ChangePage ReadChanges(EventPosition? after)
    {
        if (after is not { } position || !_log.Accepts(position))
            return new([], _log.Latest, IsExpired: after is not null);
        using var page = MessagePackBuffer.Rent();
        HashSet<string> listed = [];
        foreach (var change in _log.After(position))
        {
            var key = change.Key;
            if (Invalidates(key))
                return new([], _log.Latest, IsExpired: true);
            for (var location = LocateChange(change, page, listed); location is not null && listed.Add(location.Text); )
            {
                GrainMeter.Charge(GrainPrices.StepsPerLookup);
                Add(page, location, transaction.State.FindBytes(location.Text));
                location = FindEndAfter(location);
            }

            if (IsFull(page))
                return new(page.Bytes.WrittenSpan.ToArray(), change.Position, IsExpired: false);
        }

        return new(page.Bytes.WrittenSpan.ToArray(), _log.Latest, IsExpired: false);
    }

    /// <inheritdoc cref="GrainCall.ScanValues"/>
    public ScanPage Scan(string after, GrainPath? only = null)
    {
        using var page = MessagePackBuffer.Rent();
        var scanned = Array.FindAll(sources, source => only is null || source.Grain.Name == only.Value.Name);
        foreach (var prefix in scanned.SelectMany(PrefixesOf).Distinct().Order(StringComparer.Ordinal))
        {
            var isResumed = after.StartsWith(prefix, StringComparison.Ordinal);
            if (!isResumed && string.CompareOrdinal(prefix, after) < 0)
                continue;
            var from = isResumed ? after[prefix.Length..] + '\0' : "";
            foreach (var (key, found) in ListRows(prefix, from, only?.Key))
            {
                GrainMeter.ChargeLoaded(found?.Length ?? 0);
                if (found is { } stored && Locate(key) is { } location)
                {
                    Add(page, location, stored);
                    if (FindEndAfter(location) is { } end && !transaction.State.Contains(end.Text))
                        Add(page, end, stored: null);
                }

                if (IsFull(page))
                    return new(page.Bytes.WrittenSpan.ToArray(), Next: key);
            }
        }

        return new(page.Bytes.WrittenSpan.ToArray(), Next: null);
    }

    public ValuePart ReadPart(string key, int offset) => Find(key).PartAt(offset);

    /// <summary>Reads a part of the value that has a digest. The part has no bytes if that value is gone.</summary>
    /// <remarks>
    /// Loading a value of megabytes for each part would take quadratic time, so an unordered read uses the cached value
    /// without loading anything. Replicas may then differ on whether the value is gone, but never on its bytes. They
    /// must agree on the result and the charge of an ordered call, so such a call always loads the value.
    /// </remarks>
    public ValuePart ReadFurtherPart(string key, int offset, string digest)
    {
        GrainMeter.ChargeEncoded(PageBytes);
        var value =
            transaction.Kind == InvocationKind.Read && sources is [var source]
                ? _view.FindLastConverted(source, key)
                : default;
        if (value.Digest != digest || !_owned.Shows(sources[0], ValueLocation.Parse(key)))
            value = Find(key);
        return (value.Digest == digest ? value : default).PartAt(offset);
    }

    /// <summary>Charges for stored bytes, and splits them into members if they are a grain's record.</summary>
    private static GrainRecord? Open(ValueLocation location, ReadOnlyMemory<byte>? stored)
    {
        if (location.Collection is null)
            return new(stored);
        GrainMeter.ChargeEncoded(stored?.Length ?? 0);
        return null;
    }

    /// <summary>Finds the stored value of a source at a location, given the result of <see cref="Open"/>.</summary>
    /// <returns>
    /// Null if there is no value. Empty for a state whose default the grain has not stored, and for the end of a history.
    /// </returns>
    private static ReadOnlyMemory<byte>? FindMember(
        ValueSource source,
        GrainRecord? record,
        ReadOnlyMemory<byte>? stored
    )
    {
        if (record is null)
            return stored;
        if (source.IsHistory)
            return ReadOnlyMemory<byte>.Empty;
        if (source.Collection is not null || stored is null)
            return null;
        return record.FindState(source.Member)
            ?? (source.Facet is null ? GrainRecord.NoFields : ReadOnlyMemory<byte>.Empty);
    }

    /// <summary>Lists the rows below one of the sources' prefixes. Each key may become a cursor, so the reader may see it.</summary>
    /// <param name="from">The inclusive lower bound, without the prefix.</param>
    /// <param name="only">The key of the only grain to list; null for all.</param>
    private IEnumerable<(string Key, ReadOnlyMemory<byte>? Stored)> ListRows(string prefix, string from, string? only)
    {
        var readers = Array.FindAll(sources, source => PrefixesOf(source).Contains(prefix));
        var grain = readers[0].Grain;
        if (only is null && Array.Exists(readers, static source => source.OwnerOnly is null))
            return Range(prefix, from);
        var isRecord = prefix == $"{grain.Name}/";
        var first = isRecord || from is "" ? from : GrainPath.OfPrefix($"{grain.Name}/{from}").Key;
        return (
            only is null ? _owned.ListKeys(grain, first) : new[] { only }.Where(_ => !isRecord || from is "")
        ).SelectMany(RowsOf);

        // Each grain begins with a key even if it shows no rows, so that a page can end there.
        IEnumerable<(string, ReadOnlyMemory<byte>?)> RowsOf(string key)
        {
            GrainMeter.Charge(GrainPrices.StepsPerLookup + key.Length);
            var isShown = Array.Exists(readers, source => _owned.ShowsAny(source, key));
            if (isRecord)
                return [(prefix + key, isShown ? transaction.State.FindBytes(prefix + key) : null)];
            var own = new GrainPath(grain.Name, key).Prefix[(grain.Name.Length + 1)..];
            var isResumed = from.StartsWith(own, StringComparison.Ordinal);
            var rows = isShown ? Range(prefix + own, isResumed ? from[own.Length..] : "") : [];
            return isResumed ? rows : rows.Prepend((prefix + own, null));
        }

        IEnumerable<(string, ReadOnlyMemory<byte>?)> Range(string start, string bound) =>
            transaction
                .State.RangeBytes(start, bound)
                .Select(static row => (row.Key, (ReadOnlyMemory<byte>?)row.Bytes));
    }

    /// <summary>Returns the location of a change that the reader may see. A handover is written to the page instead.</summary>
    private ValueLocation? LocateChange(StoredEvent change, MessagePackBuffer page, HashSet<string> listed)
    {
        var location = Locate(change.Key);
        if (change.Key.StartsWith(ChangeFeed.Handover, StringComparison.Ordinal))
        {
            var name = GrainPath.Parse(change.Key[ChangeFeed.Handover.Length..])!.Value.Name;
            if (
                Array.Exists(sources, source => source.OwnerOnly is not null && source.Grain.Name == name)
                && _owned.IsAffected(change)
                && listed.Add(change.Key)
            )
                page.Bytes.WriteString(change.Key);
            return null;
        }

        // The key of a deleted entry is data, which a later owner must not get.
        return
            location?.Collection is not null
            && Array.Find(sources, source =>
                source is { OwnerOnly: not null, IsHistory: false } && source.Includes(location)
            )
                is { } owned
            && _owned.HasGainedSince(owned.Grain, location.Grain.Key, change.Position)
            && !transaction.State.Contains(location.Text)
            ? null
            : location;
    }

    private string[] PrefixesOf(ValueSource source) =>
        ReadsRecords(source) ? [source.Prefix, $"{source.Grain.Name}/"] : [source.Prefix];

    /// <summary>True if a grain's record stands for the entries that a collection or a history lacks.</summary>
    private bool ReadsRecords(ValueSource source) => source.Versioned is [_, ..] || Incomplete.Contains(source);

    private HistoryFeed HistoryOf(ValueSource source) =>
        _histories.GetValueOrDefault(source.Grain) ?? (_histories[source.Grain] = new(transaction, source.Grain));

    /// <summary>
    /// For the newest entry of a history, returns the location of the grain's record, which stands for the history's end.
    /// An entry can move that end without changing the record, and the end outlasts a deleted record.
    /// </summary>
    private ValueLocation? FindEndAfter(ValueLocation location) =>
        location is { Collection: ValueLocation.History, IsClearing: false }
        && Array.Find(sources, source => source.Versioned is [_, ..] && Includes(source, location)) is { } versioned
        && HistoryOf(versioned).IsNewest(location)
            ? ValueLocation.Parse($"{location.Grain}")
            : null;

    private bool Includes(ValueSource source, ValueLocation location) =>
        (
            source.Includes(location)
            || (location.Collection is null && location.Grain.Name == source.Grain.Name && ReadsRecords(source))
        ) && _owned.Shows(source, location);

    private FeedValue Find(string key)
    {
        if (sources is [{ IsHistory: true } history] && key == HistoryFeed.HorizonKey)
            return HistoryOf(history).ReadHorizon();

        // The caller chooses the key, so the prefix is what keeps the caller from the data of other classes.
        if (
            sources is not [var source]
            || !PrefixesOf(source).Any(prefix => key.StartsWith(prefix, StringComparison.Ordinal))
        )
            return default;
        var isEnd = source.IsHistory && !HistoryStore.IsEntry(key);
        if ((isEnd ? ReadOnlyMemory<byte>.Empty : transaction.State.FindBytes(key)) is not { } stored)
            return default;
        GrainMeter.ChargeLoaded(stored.Length);
        if (Locate(key) is not { } location)
            return default;
        if (source.IsHistory)
            return HistoryOf(source).Read(location, stored, _owned.TenuresOf(source, location.Grain.Key));
        if (FindRefusal(source, location) is { } refusal)
            return new(Bytes: null, refusal);
        return FindMember(source, Open(location, stored), stored) is { } member
            ? _view.ToFeedCached(source, location, member)
            : default;
    }

    /// <summary>
    /// Returns the problem of all values of a grain whose migration has failed, also of the states that the migration
    /// would add; null for other grains.
    /// </summary>
    private string? FindRefusal(ValueSource source, ValueLocation location) =>
        source is { Grain.Version: > 0, IsHistory: false }
        && new MigrationStore(transaction.State, source.Grain).FindFailure(location.Grain.Key)
            is { Migration: > 0 } failure
            ? $"The grain's migration {failure.Migration} has failed. See 'pbft grains migration {source.Grain.Name}'."
            : null;

    /// <summary>Charges for visiting a key, and parses the key. Returns null if no source includes it.</summary>
    private ValueLocation? Locate(string key)
    {
        GrainMeter.Charge(GrainPrices.StepsPerLookup + sources.Length + key.Length);
        var location = ValueLocation.Parse(key);
        foreach (var source in sources)
        {
            if (Includes(source, location))
                return location;
        }

        return null;
    }

    private bool Invalidates(string key) =>
        key.StartsWith(SchemaStore.Prefix, StringComparison.Ordinal)
        && sources.Any(source =>
            key == ChangeFeed.InvalidationOf(source.Grain, source.Member)
            || (source.OwnerOnly is not null && key == ChangeFeed.InvalidationOf(source.Grain, ChangeFeed.Owned))
        );

    private bool IsFull(MessagePackBuffer page) =>
        page.Bytes.WrittenCount >= PageBytes || _budget.Steps >= GrainPrices.MaxPageSteps;

    /// <summary>Appends the values at a location, in the format of <see cref="ChangePage.Values"/>.</summary>
    private void Add(MessagePackBuffer page, ValueLocation location, ReadOnlyMemory<byte>? stored)
    {
        var record = Open(location, stored);
        ref var writer = ref page.Bytes;
        writer.WriteString(location.Text);
        for (var index = 0; index < sources.Length; index++)
        {
            var source = sources[index];
            if (!Includes(source, location))
                continue;
            writer.WriteInt32(index);
            var room = MaxInlineBytes + Math.Min(0, PageBytes - page.Bytes.WrittenCount);
            if (stored is not null && FindRefusal(source, location) is { } refusal)
            {
                writer.WriteString(refusal);
                continue;
            }

            if (FindMember(source, record, stored) is not { } member)
            {
                writer.WriteNil();
                continue;
            }

            // A value that could exceed the limits of this call is left to a call of its own. Otherwise one grain could
            // fail every page that includes the grain.
            var mayFit = member.Length <= room && _budget.Steps < 2 * GrainPrices.MaxPageSteps;
            var value =
                !mayFit ? default
                : source.IsHistory
                    ? HistoryOf(source).Read(location, member, _owned.TenuresOf(source, location.Grain.Key))
                : _view.ToFeed(source, location.Grain, member);
            if (value.Problem is not null)
                writer.WriteString(value.Problem);
            else if (value.Bytes is { } bytes && bytes.Length <= room)
                writer.WriteBinary(bytes);
            else if (mayFit && value.Bytes is null)
                writer.WriteNil();
            else
                writer.WriteBoolean(true);
        }
    }
}
