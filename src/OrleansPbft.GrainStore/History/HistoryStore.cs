namespace OrleansPbft.GrainStore;

/// <summary>Records which entries a grain's history contains.</summary>
/// <param name="Last">See <see cref="GrainHistoryPage.Last"/>.</param>
/// <param name="Erased">See <see cref="GrainHistoryPage.ErasedThrough"/>.</param>
/// <param name="Expired">See <see cref="GrainHistoryPage.ExpiredThrough"/>.</param>
/// <param name="Period">The class's <see cref="ClassPeriod"/> at the newest entry.</param>
internal readonly record struct HistoryHeader(long Last, long Erased, long Expired, int Period)
    : IArrayRecord<HistoryHeader>
{
    public static HistoryHeader Map(ref RecordCodec c, HistoryHeader r)
    {
        r = new(
            c.Of("last"u8, r.Last),
            c.Of("erased"u8, r.Erased),
            c.Of("expired"u8, r.Expired),
            c.Of("period"u8, r.Period)
        );
        c.SkipRemoved(members: 2); // of 1.0.0-rc.3
        return r;
    }

    /// <summary>The number of the oldest entry that is kept, or else of the next entry.</summary>
    public long First => Math.Max(Erased, Expired) + 1;
}

/// <summary>The history of one <i>subject</i>: a grain, or a built-in thing whose name begins with a tilde.</summary>
/// <remarks>
/// The header is in the subject's <see cref="GrainMetadata"/>. Each entry is a row, whose key follows from its number.
/// So appending writes two rows, and a page is one scan. The keys include <see cref="HistoryHeader.Erased"/>, so an
/// erasure deletes one prefix, and the later entries get another.
/// </remarks>
internal sealed class HistoryStore(ServiceState state, GrainPath subject)
{
    public const string Prefix = ValueLocation.HistoryEntries;
    public const string ClassesKey = "~history-classes";

    private const int MaxPageBytes = 64 << 10;

    private const string HeaderName = "history";

    private readonly GrainMetadata _metadata = new(state, subject);

    /// <summary>The default if the subject has never had an entry.</summary>
    public HistoryHeader Header
    {
        get => _metadata.Find(HeaderName) is { } stored ? state.Decode(HistoryHeader.Format, stored) : default;
        private set => _metadata.Set(HeaderName, state.Encode(HistoryHeader.Format, value));
    }

    /// <summary>Reads the stored retention of each class that has ever kept a history.</summary>
    public static List<ClassPeriod> ReadClasses(ServiceState state) => ClassPeriod.ReadAll(state, ClassesKey);

    public static bool IsEntry(string key) => key.StartsWith(Prefix, StringComparison.Ordinal);

    /// <summary>True for the line of an export that may have a header. In 1.0.0-rc.3, it was a row before the entries.</summary>
    public static bool IsHeader(string key) => !IsEntry(key) || key.EndsWith('/');

    /// <summary>Returns the subject of an entry's key, or of the key of a header in an export.</summary>
    public static GrainPath SubjectOf(string key) =>
        key.StartsWith(Prefix, StringComparison.Ordinal)
            ? GrainPath.OfPrefix(key[Prefix.Length..])
            : GrainPath.Parse(key[GrainMetadata.Prefix.Length..])
                ?? throw new InvalidDataException("The row key lacks the grain's type or key.");

    /// <param name="existed">True if the subject existed before the call.</param>
    /// <returns>Whether the history had no entries, so that the sweeper may have new work, and the size of the new entries.</returns>
    public (bool IsFirst, long Bytes) Append(StoredEntry call, int period = 0, bool existed = false)
    {
        var header = Header;
        var wasEmpty = header.First > header.Last;
        var before = state.BytesWritten;
        foreach (var entry in call.Split())
        {
            var followsGap = header.Last == 0 ? existed : header.Period != period;
            header = header with { Last = header.Last + 1, Period = period };
            state.InsertBytes(
                KeyOf(header, header.Last),
                state.Encode(
                    StoredEntry.Format,
                    followsGap ? entry with { Notes = entry.Notes | HistoryNotes.FollowsGap } : entry
                )
            );
        }

        var bytes = state.BytesWritten - before; // without the header, whose row also holds the indexed values
        Header = header;
        if (wasEmpty)
            Schedule(call.Time);
        return (wasEmpty, bytes);
    }

    /// <summary>Gets the time of the entry that is so many places before the newest; null if none is kept there.</summary>
    public Instant? FindTime(long beforeLast) =>
        Header is var header && header.Last - beforeLast >= header.First
            ? new Instant(TimeOf(header, header.Last - beforeLast))
            : null;

    /// <summary>Finds the entry of the call that has last erased the history; null if there is none, or it has expired.</summary>
    public StoredEntry? FindErasure() =>
        Header is { Erased: > 0 } header
        && header.First == header.Erased + 1
        && header.First <= header.Last
        && state.Decode(StoredEntry.Format, Load(header, header.First)) is var first
        && first.Notes.HasFlag(HistoryNotes.ErasedHistory)
            ? first
            : null;

    /// <summary>Gets an entry; null if it is not kept.</summary>
    public StoredEntry? Find(long number) =>
        Header is var header && number >= header.First && number <= header.Last
            ? state.Decode(StoredEntry.Format, Load(header, number))
            : null;

    /// <summary>Reads the number in the key of an entry; null if it has none.</summary>
    public static long? NumberIn(string key) =>
        long.TryParse(
            key.AsSpan(key.AsSpan().LastIndexOfAnyExceptInRange('0', '9') + 1),
            CultureInfo.InvariantCulture,
            out var number
        )
            ? number
            : null;

    /// <summary>Enumerates the kept entries in their stored form.</summary>
    public IEnumerable<ReadOnlyMemory<byte>> ReadNewestFirst() =>
        state.RangeBytes(EntriesOf(Header), isDescending: true).Select(static row => row.Bytes);

    /// <summary>Hides all entries at once, however many there are. Returns false if there were none.</summary>
    public bool Erase()
    {
        var header = Header;
        if (header.First > header.Last)
            return false;
        state.Delete(HistorySweeper.KeyOf(subject, TimeOf(header, header.First)));
        state.DeletePrefix(EntriesOf(header));
        Header = header with { Erased = header.Last };
        return true;
    }

    /// <summary>Deletes the oldest entries while they have expired, and returns the rest of a budget of bytes.</summary>
    public int Expire(Instant now, int days, int budget, GrowthCounters growth)
    {
        var (header, size) = (Header, state.Size);
        string? member = null;
        state.DeleteExisting(
            HistorySweeper.KeyOf(subject, TimeOf(header, header.First)),
            "the sweeper knows a history"
        );
        while (
            budget > 0
            && header.First <= header.Last
            && Load(header, header.First) is var oldest
            && state.Decode(StoredEntry.Format, oldest) is var entry
            && HistorySweeper.ExpiryOf(entry.Time, days) <= now.Microseconds
        )
        {
            member = entry.Member;
            state.Delete(KeyOf(header, header.First));
            growth.Add(member, state.Size - size);
            size = state.Size;
            header = header with { Expired = header.First };
            budget -= Work.SeekBytes + oldest.Length;
        }

        Save(header);
        growth.Add(member, state.Size - size);
        return budget;
    }

    /// <summary>Reads a page. The caller has checked the reader's access to the query's parts, which by default are all.</summary>
    /// <param name="tenures">The parts of the history that the reader may see; null for all. A page stays within one.</param>
    /// <param name="show">Converts an entry with its number; null to show the query's parts.</param>
    /// <exception cref="OperationRejectedException">The limit is out of range, or the selected entry is not kept.</exception>
    public GrainHistoryPage Read(
        HistoryQuery query,
        Tenure[]? tenures = null,
        Func<StoredEntry, long, HistoryEntry>? show = null
    )
    {
        if (query.Limit is < 1 or > HistoryQuery.MaxLimit)
            throw new OperationRejectedException(
                $"A page has 1 to {HistoryQuery.MaxLimit} entries, not {query.Limit}."
            );
        var header = Header;
        var runs = RunsOf(BoundsOf(query, header), tenures ?? Tenure.Always);
        var (low, high) = runs is [] ? (1, 0) : runs[query.OldestFirst ? 0 : ^1];
        show ??= (entry, number) => entry.ToDocument(number, query.Parts ?? HistoryParts.All);
        List<HistoryEntry> entries = [];
        var bytes = 0;
        var rows = state.RangeBytes(
            EntriesOf(header),
            Ordered(low),
            Ordered(high + 1),
            isDescending: !query.OldestFirst
        );
        foreach (var (key, stored) in rows.Take(query.Limit))
        {
            var number = query.OldestFirst ? low + entries.Count : high - entries.Count;
            Invariant.Require(key == KeyOf(header, number), "a history has no gaps");
            CallBudget.Current?.Charge(GrainPrices.StepsPerLookup);
            var entry = show(state.Decode(StoredEntry.Format, stored), number);
            bytes += HistoryJson.Encode(entry).Length;
            if (bytes > MaxPageBytes && entries.Count > 0)
                break;
            entries.Add(entry);
        }

        return new(subject.Name, subject.Key, entries)
        {
            Query = query,
            Last = header.Last,
            Next = entries.Count <= high - low || runs.Count > 1 ? entries[^1].Number : null,
            ErasedThrough = header.Erased,
            ExpiredThrough = header.Expired,
        };
    }

    /// <summary>Stores a line of an export. Of a grain's metadata it keeps only the header, because indexes are rebuilt.</summary>
    /// <exception cref="InvalidDataException">Another line has a different header of this subject.</exception>
    public void Import(string key, ReadOnlyMemory<byte> value)
    {
        if (!IsHeader(key))
        {
            state.PutBytes(key, value.Span);
        }
        else if ((IsEntry(key) ? value : GrainMetadata.Find(value, HeaderName)) is { } header)
        {
            if (_metadata.Find(HeaderName)?.Span.SequenceEqual(header.Span) == false)
                throw new InvalidDataException($"An earlier line has another header of the history of {subject}.");
            _metadata.Set(HeaderName, header.ToArray());
        }
    }

    /// <summary>Checks one row after an import has written all rows, and schedules the expiry of a header's entries.</summary>
    /// <param name="onUser">Gets the user of each entry that has one, because rc.3 kept no other record of users.</param>
    /// <returns>What is wrong with the row; null if nothing is.</returns>
    public string? CompleteImport(string key, Action<string> onUser)
    {
        if (!IsEntry(key) && _metadata.Find(HeaderName) is null)
            return null; // the line had only terms
        var header = Header;
        if (
            header is not { Last: > 0 and <= WireLimits.MaxNumber, Erased: >= 0, Expired: >= 0 }
            || Math.Max(header.Erased, header.Expired) > header.Last
        )
            return $"the header of {subject} is missing, or its numbers are out of range.";
        if (!IsHeader(key))
            return NumberIn(key) is { } own && own >= header.First && own <= header.Last && key == KeyOf(header, own)
                ? FindProblem(state.Get(StoredEntry.Format, key))
                : $"the header of {subject} counts no such entry.";
        for (var number = header.First; number <= header.Last; number++)
        {
            if (state.Get(StoredEntry.Format, KeyOf(header, number)) is not { } entry)
                return $"its entry {number} is missing.";
            if (entry.Caller?.User is { } user)
                onUser(user);
        }

        Save(header);
        return null;
    }

    /// <summary>Makes sure that an imported entry cannot keep its page from being read.</summary>
    private static string? FindProblem(StoredEntry? entry)
    {
        if (
            entry is not { Time: >= 0 and <= WireLimits.MaxTimestamp, Changes: not null, Events: not null }
            || entry.Changes.Any(static change => change?.Name is null)
            || entry.Events.Any(static published => published?.Name is null)
        )
            return "it needs a valid time, and lists of changes and events.";
        if (entry.CallId is { } id && GrainCall.FindIdProblem(id) is { } problem)
            return problem;
        if (!ClusterId.TryParse(entry.Cluster, out _))
            return "it needs a cluster id of 32 hexadecimal digits.";
        HistoryJson.Decode(HistoryJson.Encode(new GrainHistoryPage("", "", [entry.ToDocument(1, HistoryParts.All)])));
        return entry.Split().Skip(1).Any() ? "it is too large. Divide it into several entries." : null;
    }

    private static (long Low, long High) BoundsOf(HistoryQuery query, HistoryHeader header) =>
        query switch
        {
            { Number: { } number } when number >= header.First && number <= header.Last => (number, number),
            { Number: { } number } => throw new OperationRejectedException(
                number < 1 || number > header.Last ? $"The history has no entry {number}."
                : number <= header.Erased ? $"The grain has erased its entries up to {header.Erased}."
                : $"The entry {number} has expired."
            ),
            { OldestFirst: true } => (Math.Clamp(query.After ?? 0, header.First - 1, header.Last) + 1, header.Last),
            _ => (header.First, Math.Clamp(query.After ?? long.MaxValue, header.First, header.Last + 1) - 1),
        };

    /// <summary>Divides an inclusive range into the runs of consecutive entries that some tenures include, from the oldest.</summary>
    private static List<(long Low, long High)> RunsOf((long Low, long High) bounds, Tenure[] tenures)
    {
        List<(long Low, long High)> runs = [];
        foreach (var (from, until) in tenures.OrderBy(static tenure => tenure.From.Entry))
        {
            var (low, high) = (
                Math.Max(bounds.Low, from.Entry),
                Math.Min(bounds.High, Math.Max(until?.Entry ?? long.MaxValue, 0) - 1)
            );
            if (low > high)
                continue;
            if (runs is [.., var last] && low <= last.High + 1)
                runs[^1] = (last.Low, Math.Max(last.High, high));
            else
                runs.Add((low, high));
        }

        return runs;
    }

    /// <summary>Writes the header of a history that the sweeper has no row for.</summary>
    private void Save(HistoryHeader header)
    {
        Header = header;
        if (header.First <= header.Last)
            Schedule(TimeOf(header, header.First));
    }

    /// <summary>Tells the sweeper the time of the oldest entry. The history of a built-in subject never expires.</summary>
    private void Schedule(long time)
    {
        if (subject.Name is not ['~', ..])
            state.PutBytes(HistorySweeper.KeyOf(subject, time), [0]);
    }

    private long TimeOf(HistoryHeader header, long number) =>
        state.Decode(StoredEntry.Format, Load(header, number)).Time;

    private ReadOnlyMemory<byte> Load(HistoryHeader header, long number) =>
        state.GetExistingBytes(KeyOf(header, number), "a history has each entry that its header counts");

    private string EntriesOf(HistoryHeader header) =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"{Prefix}{subject.Name}/{subject.Key.Length}/{subject.Key}/{header.Erased}/"
        );

    private string KeyOf(HistoryHeader header, long number) => EntriesOf(header) + Ordered(number);

    /// <summary>Writes a number so that it sorts as text, after a letter for its length: a9, b10.</summary>
    private static string Ordered(long number)
    {
        var digits = number.ToString(CultureInfo.InvariantCulture);
        return (char)('a' + digits.Length - 1) + digits;
    }
}
