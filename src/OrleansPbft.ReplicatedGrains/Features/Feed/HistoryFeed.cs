namespace OrleansPbft.ReplicatedGrains;

/// <summary>An entry of a history, or that history's end, with all that a projection needs to know of its neighbours.</summary>
/// <param name="Entry">Without events. Null for the end of the history, after which changes may be missing.</param>
/// <param name="Number">That of the entry, or else of the next one.</param>
/// <param name="Previous">The time of the entry before; null if there is none, or it is not kept.</param>
/// <param name="FollowsGap">True if changes may be missing since <paramref name="Previous"/>.</param>
/// <param name="BeginsGrain">True if the key had no grain before, as far as the history tells.</param>
/// <param name="FormerNames">The names that members have given up since the entry; null for none.</param>
internal sealed record FedEntry(
    long Number,
    bool FollowsGap,
    bool BeginsGrain,
    HistoryEntry? Entry = null,
    DateTimeOffset? Previous = null,
    string[]? FormerNames = null
);

/// <summary>The values of a history as a source of the <see cref="ChangeFeed"/>. No code of the application runs.</summary>
/// <remarks>
/// Each entry is a value of its own, and an erasure clears them all, as in a durable collection. So a projection needs no
/// position for each grain, and may get the entries in any order, and twice.
/// </remarks>
internal sealed class HistoryFeed(GrainTransaction transaction, GrainClass grain)
{
    /// <summary>The key of the time before which entries have expired. That is no value for a class that keeps all.</summary>
    public const string HorizonKey = "";

    private const int MaxMembers = 32;

    private readonly ServiceState _state = transaction.State;

    private HistoryRedactor Redactor => field ??= new(transaction, grain);

    private ClassPeriods Periods => field ??= HistoryFeature.ReadPeriods(_state, transaction.Classes);

    /// <exception cref="UnauthorizedAccessException">The reader may not read the histories of the class.</exception>
    /// <exception cref="OperationRejectedException">The class keeps no history, or lacks one of the members.</exception>
    public static ValueSource RequireSource(BuiltInCall call, GrainClass grain, string[] members, bool acceptsOwned)
    {
        GrainMeter.Charge(GrainPrices.StepsPerRecord + (members.Length * GrainPrices.StepsPerLookup));
        if (grain.History is null)
            throw new OperationRejectedException($"{grain.Name} keeps no history. Put [KeepHistory] on its class.");
        var limit = OwnedFeed.RequireReadable(call, grain, GrainData.History, acceptsOwned);
        if (!call.Transaction.Format.FeedsHistory)
            throw new OperationRejectedException(
                "A projection of histories needs FormatVersion 2. See 'pbft docs upgrades upgrade-orleanspbft'."
            );
        if (members.Length > MaxMembers)
            throw new OperationRejectedException($"One table has the versions of at most {MaxMembers} members.");
        foreach (var member in members)
            RequireMember(grain, member);
        return new(grain, Facet: null) { Versioned = members, OwnerOnly = limit };
    }

    /// <summary>Gets the <see cref="FedEntry"/> at the key of an entry, or at that of a grain's record.</summary>
    /// <param name="tenures">The parts of the history that the reader may see. To that reader, the others are gaps.</param>
    public FeedValue Read(ValueLocation location, ReadOnlyMemory<byte> stored, Tenure[] tenures)
    {
        GrainMeter.Charge(2 * GrainPrices.StepsPerLookup);
        var history = new HistoryStore(_state, location.Grain);
        var found = location.Collection is null
            ? ReadEnd(history, location, tenures)
            : ReadEntry(history, location, stored, tenures);
        if (found is null)
            return default;
        var json = HistoryJson.Encode(found);
        GrainMeter.ChargeEncoded(json.Length);
        return new(json, Digest: json.Length > StateView.PartBytes ? Digest.Of(json).ToHex() : null);
    }

    /// <summary>True for the location of the last entry of a history.</summary>
    public bool IsNewest(ValueLocation entry)
    {
        GrainMeter.Charge(GrainPrices.StepsPerLookup);
        return HistoryStore.NumberIn(entry.Text) == new HistoryStore(_state, entry.Grain).Header.Last;
    }

    /// <summary>Gets the value of <see cref="HorizonKey"/>, which is the latest time if no entry is left.</summary>
    public FeedValue ReadHorizon() =>
        HistoryStore.ReadClasses(_state).Exists(stored => stored.Grain == grain.Name && stored.Days > 0)
            ? new(
                HistoryJson.Encode(
                    new HistorySweeper(_state).FindOldest(grain.Name)?.ToDateTimeOffset() ?? DateTimeOffset.MaxValue
                )
            )
            : default;

    private static void RequireMember(GrainClass grain, string path)
    {
        var states = Array.FindAll(grain.Facets, static facet => !facet.IsCollection);
        var state = states
            .Where(facet => path.StartsWith($"{facet.Name}.", StringComparison.Ordinal))
            .MaxBy(static facet => facet.Name.Length);
        var (codec, parent) = state is null ? (grain.Fields, "") : (state.Codec, $"{state.Name}.");
        foreach (var name in path[parent.Length..].Split('.'))
        {
            var members = MembersOf(codec);
            var known = members
                .Select(member => parent + member.Name)
                .Concat(
                    from facet in parent is "" ? states : []
                    from member in MembersOf(facet.Codec)
                    select $"{facet.Name}.{member.Name}"
                );
            codec = Array.Find(members, member => member.Name == name).Codec
                ?? throw new OperationRejectedException(
                    $"{grain.Name} has no member '{FailureText.Shorten(path, 200)}'. In that place it has: {string.Join(", ", known.DefaultIfEmpty("nothing"))}."
                );
            parent += $"{name}.";
        }
    }

    private static (string Name, Codec Codec)[] MembersOf(Codec codec)
    {
        if (Nullable.GetUnderlyingType(codec.Type) is not null)
            codec = codec.Children.Single().Codec;
        var derived = ((codec as IObjectCodec)?.Derived ?? []).Select(static one => one.Codec.Members);
        return
        [
            .. derived
                .Prepend(MemberSet.Of(codec))
                .OfType<MemberSet>()
                .SelectMany(static set => set.Members.Select(static member => member.Name).Zip(set.FieldCodecs)),
        ];
    }

    private static DateTimeOffset? TimeOf(StoredEntry? entry) =>
        entry is null ? null : new Instant(entry.Time).ToDateTimeOffset();

    /// <summary>Finds the number of the last entry before another that the reader may see; 0 for none.</summary>
    private static long FindBefore(long number, Tenure[] tenures) =>
        tenures
            .Where(tenure => tenure.From.Entry < Math.Min(number, tenure.Until?.Entry ?? number))
            .Max(tenure => (long?)Math.Min(number, tenure.Until?.Entry ?? number) - 1)
        ?? 0;

    private FedEntry ReadEntry(
        HistoryStore history,
        ValueLocation location,
        ReadOnlyMemory<byte> stored,
        Tenure[] tenures
    )
    {
        var number = HistoryStore.NumberIn(location.Text)!.Value;
        var before = FindBefore(number, tenures);
        var (entry, previous) = (_state.Decode(StoredEntry.Format, stored), history.Find(before));
        return new(
            number,
            entry.Notes.HasFlag(HistoryNotes.FollowsGap) || (previous is null && number > 1) || before < number - 1,
            previous?.Notes.HasFlag(HistoryNotes.Deleted) != false,
            Redactor.Apply(entry with { Events = [] }).ToDocument(number, HistoryParts.Values),
            TimeOf(previous),
            new RemovalTimes(_state).FindNamesAfter(grain.Name, entry.Time, entry.Sequence) is [_, ..] names
                ? names
                : null
        );
    }

    /// <returns>Null if the history is up to date, or if there is neither an entry nor a grain.</returns>
    private FedEntry? ReadEnd(HistoryStore history, ValueLocation record, Tenure[] tenures)
    {
        var header = history.Header;
        var endsWithGap =
            header.First <= header.Last ? header.Period != Periods.Of(grain) : _state.Contains(record.Text);
        return endsWithGap
            ? new(
                header.Last + 1,
                FollowsGap: true,
                BeginsGrain: false,
                Previous: TimeOf(history.Find(FindBefore(header.Last + 1, tenures)))
            )
            : null;
    }
}
