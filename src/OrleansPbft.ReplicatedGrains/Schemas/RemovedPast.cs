namespace OrleansPbft.ReplicatedGrains;

/// <summary>Knows which values upgrades have removed from a class, when, and whose past the members keep readable.</summary>
/// <remarks>
/// The stored schema tells what was removed under any FormatVersion. Version 1 has recorded no time, and version 2 only that
/// of the type's last removal. No code of the application runs.
/// </remarks>
internal sealed class RemovedPast
{
    private static readonly ConditionalWeakTable<GrainClass, Tuple<byte[], RemovedValue[]>> Parsed = [];

    private readonly RemovalTimes _times;
    private readonly RemovedValue[] _values;
    private readonly RemovalTime[] _recorded;
    private readonly RemovalTime[] _removals; // one for each name, recorded or not
    private readonly RemovalTime? _ofType;

    public RemovedPast(ServiceState state, GrainClass grain)
    {
        var cost = state.Cost;
        _times = new(state);
        _values = ReadValues(grain, state.FindBytes(grain.SchemaKey).GetValueOrDefault());
        var stored = _times.Of(grain.Name);
        state.AddRecordCost(cost - state.Cost); // a price that rose could stop a read that has run before
        var last = Array.Find(stored, static removal => removal.Removal is null);
        _recorded = Array.FindAll(stored, static removal => removal.Removal is not null);
        _removals =
        [
            .. _recorded,
            .. _values
                .Where(value => FindIn(_recorded, value) is [])
                .Select(value =>
                    (last ?? new(grain.Name, RemovalTime.Undated, Sequence: 0)) with
                    {
                        Removal = value.Removal,
                        IsReadable = false,
                    }
                )
                .Distinct(),
        ];
        // If that time stands for no value, an earlier type of this name was removed, or a value has returned.
        _ofType = Array.Exists(_removals, one => (one.Time, one.Sequence) == (last?.Time, last?.Sequence))
            ? null
            : last;
    }

    public bool IsEmpty => _removals is [] && _ofType is null;

    /// <inheritdoc cref="UpgradePreview.Pasts"/>
    public static Dictionary<string, bool> FindChoices(ServiceState state, GrainClasses classes, GrainFormat format) =>
        (
            from grain in classes.All
            where format.ChoosesPasts
            let past = new RemovedPast(state, grain)
            from value in past._values
            where value.MayBeMigrated
            from removal in past.FindIn(past._removals, value)
            select KeyValuePair.Create(removal.Removal!, removal.IsReadable == true)
        )
            .DistinctBy(static choice => choice.Key)
            .ToDictionary();

    /// <summary>True for a batch of this cluster that the running program has executed, which follows all its removals.</summary>
    public static bool IsOfThisEpoch(long sequence, ProtocolOptions options) =>
        options.Start.Sequence.Value is > 0 and var start && sequence > start;

    /// <summary>Lists the removals that hide something of a batch.</summary>
    /// <param name="isRecent">True if the batch follows the removals without a time.</param>
    public RemovalTime[] FindHiding(long time, long sequence, bool isRecent) =>
        [
            .. from removal in _removals.Append(_ofType).OfType<RemovalTime>()
            where removal.IsReadable != true && removal.IsAfter(time, sequence)
            where !isRecent || removal.Time != RemovalTime.Undated
            select removal,
        ];

    /// <summary>True if an earlier type of this name was removed after a batch.</summary>
    public bool WasTypeRemovedAfter(long time, long sequence) => _ofType?.IsAfter(time, sequence) == true;

    /// <summary>True if a member that was stored under this key had this name in JSON when it was removed.</summary>
    public bool WasNamed(string key, string name) =>
        Array.Exists(_values, value => !value.IsState && value.Key == key && value.Json == name);

    /// <summary>True if a state or a member with this name was removed, and the members keep the past of all such.</summary>
    public bool Keeps(string name, bool isState) =>
        Array.FindAll(_values, value => value.IsState == isState && value.Json == name) is [_, ..] named
        && named.SelectMany(value => FindIn(_removals, value)).All(static removal => removal.IsReadable == true);

    /// <summary>True if <see cref="Record"/> would write although nothing more is removed.</summary>
    public bool IsOutdated(RemovalConsent consent) =>
        !_removals.Select(one => Choose(one, consent)).SequenceEqual(_recorded);

    /// <summary>Gives each removal a time, and stores the members' choices.</summary>
    /// <param name="added">What the schema has just retired.</param>
    public void Record(RemovalTime now, Retirement[] added, RemovalConsent consent)
    {
        var names = added.Select(static one => one.Name).Intersect(_values.Select(static one => one.Removal)).ToArray();
        foreach (var removal in _removals.Where(one => !names.Contains(one.Removal)))
            _times.Set(
                Choose(
                    removal.Time == RemovalTime.Undated
                        ? removal with
                        {
                            Time = now.Time,
                            Sequence = now.Sequence,
                        }
                        : removal,
                    consent
                )
            );
        foreach (var name in names)
            _times.Set(Choose(now with { Removal = name, IsReadable = false }, consent));
    }

    private static RemovalTime Choose(RemovalTime removal, RemovalConsent consent) =>
        removal with
        {
            IsReadable = consent.KeepsPast(removal.Removal!) ?? removal.IsReadable,
        };

    private static RemovedValue[] ReadValues(GrainClass grain, ReadOnlyMemory<byte> row)
    {
        if (!Parsed.TryGetValue(grain, out var parsed) || !row.Span.SequenceEqual(parsed.Item1))
        {
            RemovedValue[] values;
            try
            {
                values = SchemaStore.Decode(row) is { } schema ? [.. RemovedValue.AllIn(schema)] : [];
            }
            catch (Exception malformed) when (malformed is InvalidDataException or OperationRejectedException)
            {
                values = []; // each call of this class reports that, and other classes must go on
            }

            Parsed.AddOrUpdate(grain, parsed = Tuple.Create(row.ToArray(), values));
        }

        return parsed.Item2;
    }

    /// <remarks>A member's removal keeps the name under which it was approved, even if its class is renamed or gone.</remarks>
    private RemovalTime[] FindIn(RemovalTime[] removals, RemovedValue value) =>
        Array.FindAll(removals, removal => removal.Removal == value.Removal) is [_, ..] own
            ? own
            : Array.FindAll(removals, removal =>
                value.MayHaveBeen(removal.Removal!) && !Array.Exists(_values, other => other.Removal == removal.Removal)
            );
}
