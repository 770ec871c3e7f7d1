namespace OrleansPbft.GrainStore;

/// <summary>The batch in which an upgrade has removed a stored value of a grain type, or the whole type.</summary>
/// <param name="Time">In microseconds. Unlike sequence numbers, times also order the batches of earlier clusters.</param>
/// <param name="Sequence">Orders the batches of a tester, whose time may stand still.</param>
internal sealed record RemovalTime(string Grain, long Time, long Sequence) : IStoredRecord<RemovalTime>
{
    /// <summary>The time of a removal by an import or under FormatVersion 1, until a later version gives it an agreed time.</summary>
    public const long Undated = long.MaxValue;

    /// <summary>The name of the value's removal. Null for the whole type, and for the last of its removals under FormatVersion 2.</summary>
    public string? Removal { get; init; }

    /// <summary>True if the members have chosen to keep the value's past readable. Null without a <see cref="Removal"/>.</summary>
    public bool? IsReadable { get; init; }

    public static RemovalTime Of(string type, in OperationContext batch) =>
        new(type, batch.Timestamp.Microseconds, batch.Sequence.Value);

    public static RemovalTime Map(ref RecordCodec c, RemovalTime? r) =>
        new(c.Of("grain"u8, r?.Grain), c.Of("time"u8, r?.Time), c.Of("sequence"u8, r?.Sequence))
        {
            Removal = c.Of("removal"u8, r?.Removal, Presence.Added),
            IsReadable = c.Of("isReadable"u8, r?.IsReadable, Formats.BooleanOrNull, Presence.Added),
        };

    public bool IsAfter(long time, long sequence) => (Time, Sequence).CompareTo((time, sequence)) > 0;
}

/// <summary>Stores each <see cref="RemovalTime"/>. Histories and the ledger hide their older copies.</summary>
/// <remarks>All types share a row, which so outlasts a removed type. FormatVersion 1 records no removal.</remarks>
internal readonly struct RemovalTimes(ServiceState state)
{
    public const string Key = "~removals";

    private RemovalTime[] All => state.Get(Formats.ArrayOf<RemovalTime>(), Key) ?? [];

    /// <summary>Stands for a name that a member of a type has given up. In older entries, it may mean another member.</summary>
    public static string NameIn(string type, string name) => $"{type}/{name}";

    /// <summary>Lists the names that members of a type have given up after a batch.</summary>
    public string[] FindNamesAfter(string type, long time, long sequence) =>
        [
            .. from removal in All
            where
                removal.Grain.StartsWith(NameIn(type, ""), StringComparison.Ordinal) && removal.IsAfter(time, sequence)
            select removal.Grain[NameIn(type, "").Length..],
        ];

    public RemovalTime[] Of(string type) => Array.FindAll(All, removal => removal.Grain == type);

    public void Add(string type, in OperationContext batch) => Set(RemovalTime.Of(type, batch));

    /// <summary>Records the removal of a whole type. A later type of its name inherits no choice.</summary>
    public void AddType(string type, in OperationContext batch)
    {
        if (Of(type).Any(static removal => removal.Removal is not null))
            state.Put(Key, Array.FindAll(All, other => other.Grain != type));
        Add(type, batch);
    }

    public void AddImported(string type) => Set(new(type, RemovalTime.Undated, Sequence: 0));

    /// <summary>Gives the removals of an import the time of the first call.</summary>
    public void DateImported(in OperationContext batch)
    {
        foreach (var removal in All.Where(static removal => removal.Time == RemovalTime.Undated))
            Set(removal with { Time = batch.Timestamp.Microseconds, Sequence = batch.Sequence.Value });
    }

    /// <summary>Merges the row of an export. Of joined exports, the later time counts, and a past that one of them hides.</summary>
    public void Import(RemovalTime?[] lines, GrainFormat format)
    {
        foreach (var line in lines)
        {
            var removal = line ?? throw new InvalidDataException("A removal must have a grain, a time and a sequence.");
            if (!format.ChoosesPasts)
                removal = new(removal.Grain, removal.Time, removal.Sequence);
            var earlier = Find(removal) ?? removal;
            var later = earlier.IsAfter(removal.Time, removal.Sequence) ? earlier : removal;
            Set(later with { IsReadable = earlier.IsReadable & removal.IsReadable });
        }
    }

    public void Set(RemovalTime removal)
    {
        if (Find(removal) is var earlier && earlier != removal)
            state.Put(Key, All.Where(other => other != earlier).Append(removal).ToArray());
    }

    private RemovalTime? Find(RemovalTime like) => Array.Find(Of(like.Grain), other => other.Removal == like.Removal);
}
