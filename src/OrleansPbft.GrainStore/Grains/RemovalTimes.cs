namespace OrleansPbft.GrainStore;

/// <summary>The batch in which an upgrade has last removed stored data of a grain type, or the whole type.</summary>
/// <param name="Time">In microseconds. Unlike sequence numbers, times also order the batches of earlier clusters.</param>
/// <param name="Sequence">Orders the batches of a tester, whose time may stand still.</param>
internal sealed record RemovalTime(string Grain, long Time, long Sequence) : IStoredRecord<RemovalTime>
{
    public static RemovalTime Map(ref RecordCodec c, RemovalTime? r) =>
        new(c.Of("grain"u8, r?.Grain), c.Of("time"u8, r?.Time), c.Of("sequence"u8, r?.Sequence));

    public bool IsAfter(long time, long sequence) => (Time, Sequence).CompareTo((time, sequence)) > 0;
}

/// <summary>Stores each type's <see cref="RemovalTime"/>. Histories and the ledger hide their older copies.</summary>
/// <remarks>All types share a row, which so outlasts a removed type. FormatVersion 1 records no removal.</remarks>
internal readonly struct RemovalTimes(ServiceState state)
{
    public const string Key = "~removals";

    /// <summary>The time of a removal by an import, until the new cluster has an agreed time.</summary>
    private const long Undated = long.MaxValue;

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

    /// <returns>Null if nothing of the type was removed.</returns>
    public RemovalTime? Find(string type) => Array.Find(All, removal => removal.Grain == type);

    public void Add(string type, in OperationContext batch) =>
        Set(new(type, batch.Timestamp.Microseconds, batch.Sequence.Value));

    public void AddImported(string type) => Set(new(type, Undated, Sequence: 0));

    /// <summary>Gives the removals of an import the time of the first call.</summary>
    public void DateImported(in OperationContext batch)
    {
        foreach (var removal in All.Where(static removal => removal.Time == Undated))
            Add(removal.Grain, batch);
    }

    /// <summary>Merges the row of an export. Of joined exports, the later time counts.</summary>
    public void Import(RemovalTime?[] lines)
    {
        foreach (var line in lines)
        {
            var removal = line ?? throw new InvalidDataException("A removal must have a grain, a time and a sequence.");
            if (Find(removal.Grain)?.IsAfter(removal.Time, removal.Sequence) != true)
                Set(removal);
        }
    }

    private void Set(RemovalTime removal)
    {
        if (Find(removal.Grain) != removal)
            state.Put(Key, All.Where(other => other.Grain != removal.Grain).Append(removal).ToArray());
    }
}
