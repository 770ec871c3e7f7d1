namespace OrleansPbft.ReplicatedGrains;

/// <summary>Checks that the current grain classes can read, without loss, the data that another version has stored.</summary>
/// <param name="options">The cluster's options; null for the defaults.</param>
internal sealed class StoredStateCheck(
    GrainTransaction transaction,
    ProtocolOptions options,
    string remedy = StoredStateCheck.Remedy,
    MissingMembers? missing = null
)
{
    public const string Remedy =
        "Keep each stored member with its type, and each stored enum value. Give a renamed member its old [Id], or if it was stored without an id, its old name as [JsonPropertyName]. Give "
        + "a renamed enum value [JsonStringEnumMemberName], and a new constructor parameter a default. "
        + "To drop a member on purpose, name it in [Retired] on its class.";

    /// <summary>A smaller value is not written back by the check, because that would double the check's time.</summary>
    private const int MinRewrittenBytes = 4 << 10;

    // A quarter of a call's limit is left for the call's own changes and its result.
    private readonly int _maxRewriteBytes = options.MaxOutcomeBytes / 4 * 3;

    private readonly Dictionary<GrainClass, int> _removedMigrations = [];
    private readonly Dictionary<string, (long Count, string Example)> _givenUp = [];

    /// <summary>
    /// If not null, a value that no call could write back is not a loss. This list receives its name, and its bytes in
    /// the form of the current classes.
    /// </summary>
    public List<(string Name, byte[] Bytes)>? Rewritten { get; init; }

    /// <summary>True for an imported line that no export wrote. No grain has stored its values, so they may have no forbidden null.</summary>
    public bool IsOfWrittenLine { get; init; }

    public GrainTransaction Transaction => transaction;

    public GrainFormat Format => transaction.Format;

    /// <inheritdoc cref="ValueReader.CheckEnum"/>
    public Action<Type, string>? CheckEnum { get; set; }

    public ValueReader Reader =>
        new(transaction, IsExact: true)
        {
            Missing = missing,
            CheckEnum = CheckEnum,
            Retired = Retired,
        };

    public RetiredValues Retired { get; init; } = new();

    /// <summary>The removed grain types whose data is deleted, and therefore not read.</summary>
    public HashSet<string> GoneTypes { get; init; } = [];

    public List<string> Work => field ??= [];

    public ServiceState State => transaction.State;

    public GrainClasses Classes => transaction.Classes;

    /// <summary>The first message for each grain type that would lose data.</summary>
    public SortedDictionary<string, string> Losses => field ??= new(StringComparer.Ordinal);

    /// <summary>Lists all removals, sorted by name. Call this after all values were read.</summary>
    public Removal[] FindRemovals(CheckedFeature[] features)
    {
        var removed = new RemovedTypes(State, Classes);
        return
        [
            .. features
                .SelectMany(feature => feature.FindRemovals(this))
                .Concat(removed.All.Select(removed.Describe))
                .Concat(
                    _givenUp.Select(static held => new Removal(
                        held.Key,
                        $"gives up {Removal.DescribeCount(held.Value.Count, "held call")} that this build cannot read, such as for {held.Value.Example}"
                    ))
                )
                .OrderBy(static removal => removal.Name, StringComparer.Ordinal),
        ];
    }

    /// <summary>Compares the classes with what the state says of its data, before any value is read.</summary>
    public void Begin(CheckedFeature[] features, RemovalConsent consent)
    {
        Array.ForEach(features, feature => feature.BeginCheck(this));
        foreach (
            var grain in Classes.All.Where(grain => new RemovedTypes(State, Classes).IsBeingDeleted(grain, consent))
        )
            Losses[grain.Name] =
                $"The removal {RemovedTypes.NameOf(grain.Name)} is approved, and its rows are not all deleted yet. Try again when they are, or give the new grain type another name.";
    }

    /// <summary>Describes the data of a grain's record that the current classes would lose; null if they would lose nothing.</summary>
    public string? FindLoss(GrainPath path, GrainRecord record, bool readsEntries) =>
        FindLoss(path, grain => FindLoss(grain, path, record, readsEntries));

    /// <summary>Describes why the current classes cannot read or find a collection entry; null if they can.</summary>
    public string? FindLoss(
        GrainPath path,
        string collection,
        CollectionHeader header,
        string key,
        ReadOnlyMemory<byte> bytes
    ) => FindLoss(path, grain =>
        {
            if (
                Array.Find(grain.Facets, candidate => candidate.IsCollection && candidate.Name == collection)
                is not { } facet
            )
                return null; // the check of the grain's record reports a missing collection, unless it is retired
            var (value, prefix) = (ReadEntry(facet, bytes), header.PrefixIn(path, collection));
            var (first, last) = (
                OrderedKey.Encode(facet.IsQueue ? header.Head : 0),
                OrderedKey.Encode((facet.IsQueue ? header.Head : 0) + header.Count - 1)
            );
            var isFound = facet.KeyOfEntry is { } keyOf
                ? key == prefix + keyOf(value!)
                : key[prefix.Length..] is var index
                    && index.Length == first.Length
                    && index.All(char.IsAsciiHexDigit)
                    && string.CompareOrdinal(index, first) >= 0
                    && string.CompareOrdinal(index, last) <= 0;
            return isFound
                ? null
                : $"its key must be {prefix}{facet.KeyOfEntry?.Invoke(value!) ?? $"{first} to {last}"}.";
        });

    /// <summary>Describes why the current classes lack a grain's class, or why some code fails with that class.</summary>
    public string? FindLoss(GrainPath path, Action<GrainClass> read) => FindLoss(path, grain =>
        {
            read(grain);
            return null;
        });

    /// <summary>Like the other overload, with code that may also return a loss.</summary>
    public string? FindLoss(GrainPath path, Func<GrainClass, string?> find)
    {
        Retired.Grain = path;
        if (GoneTypes.Contains(path.Name))
            return null;
        if (transaction.Classes.Find(path.Name) is not { } grain || grain.Name != path.Name)
            return $"there is no grain {path.Name} any more. If its interface was renamed, give that [Alias(\"{path.Name}\")].";
        try
        {
            return grain.Interface.Normalize(path.Key) == path.Key
                ? find(grain)
                : $"its key would have another form, {grain.Interface.Normalize(path.Key)}.{(remedy is "" ? "" : " Keep the type of the key.")}";
        }
        catch (RewriteTooLargeException tooLarge)
        {
            return tooLarge.Message;
        }
        // Deserialization runs the application's constructors, which may throw any exception.
        catch (Exception failure) when (!ReplicatedState.IsOfThisMachine(failure))
        {
            return $"{failure.Message.TrimEnd('.')}. {remedy}".TrimEnd();
        }
    }

    public string? FindLoss(Reminder reminder) =>
        FindLoss(reminder.Path, static grain =>
            grain.Type.IsAssignableTo(typeof(IRemindable))
                ? null
                : $"its class no longer implements {nameof(IRemindable)}."
        );

    /// <summary>Counts held work that the classes cannot read. It must not keep the members from every later upgrade.</summary>
    public void GiveUp(ScheduledWork held, string loss)
    {
        var name = HeldWork.RemovalOf(held);
        var (count, example) = _givenUp.GetValueOrDefault(name, (0, $"{held.Path}: {loss}"));
        _givenUp[name] = (count + 1, example);
    }

    private string? FindLoss(GrainClass grain, GrainPath path, GrainRecord record, bool readsEntries)
    {
        var rewriteBytes = 0;
        foreach (var (stored, bytes) in record.Members)
        {
            var member = GrainRecord.WithoutPrefix(stored);
            var (name, facet) = (
                member.TrimEnd('/'),
                Array.Find(grain.Facets, candidate => candidate.Member == member)
            );
            if (member is GrainRecord.VersionMember or GrainRecord.PageMember)
                continue;
            if (grain.RetiredStates.Contains(name))
            {
                if (member.EndsWith('/'))
                    Retired.Add(RetiredValues.States, name, CollectionHeader.Parse(bytes).Count);
                else if (!stored.StartsWith(GrainRecord.Default, StringComparison.Ordinal))
                    Retired.Add(RetiredValues.States, name, bytes);
                continue;
            }

            if (member is ['$', ..] and not GrainRecord.Fields && facet is null)
                return $"'{member}' is not stored data, and only 'pbft grains state' and GetStateAsync show it. Take the line from 'pbft backup export', or remove that member.";
            if (member != GrainRecord.Fields && facet is null)
                return $"its class no longer has the {(name == member ? "state" : "collection")} '{name}'. Ask for it under that name, or drop it with [RetiredState(\"{name}\")].";
            if (facet?.IsCollection != true)
                RequireValues(
                    facet,
                    grain.Fields,
                    ReadStored(facet?.Codec ?? grain.Fields, bytes, name, ref rewriteBytes)
                );
            else if (readsEntries && !FindsAll(facet, path, CollectionHeader.Parse(bytes)))
                return $"the entries of '{name}' would not be found. Keep the kind of collection and the type of its keys, and the numbers of an enum in them.";
        }

        return FindMigrationLoss(grain, path, record);
    }

    /// <summary>Reads the arguments of the migrations that a grain needs. No migration runs.</summary>
    private string? FindMigrationLoss(GrainClass grain, GrainPath path, GrainRecord record)
    {
        if (!_removedMigrations.TryGetValue(grain, out var removed))
            removed = _removedMigrations[grain] = new SchemaStore(State, Classes).FindRemovedMigration(grain);
        var version = record.Version;
        if (version < removed)
            return $"it still needs the migration {removed}, which is gone. Keep that method until 'pbft grains migration {grain.Name}' shows that all grains are migrated.";
        try
        {
            foreach (var migration in grain.Migrations.Where(migration => migration.Number > version))
                migration.CheckArguments(
                    new(State, transaction, new SchemaStore(State, Classes).FindRetired),
                    path,
                    record
                );
            return null;
        }
        catch (OperationRejectedException unreadable)
        {
            return $"{unreadable.Message.TrimEnd('.')}. See 'pbft docs migrations'.";
        }
    }

    private bool FindsAll(GrainFacet facet, GrainPath path, CollectionHeader header)
    {
        var (prefix, index) = (header.PrefixIn(path, facet.Name), facet.IsQueue ? header.Head : 0);
        return transaction
            .State.RangeBytes(prefix)
            .All(entry =>
                ReadEntry(facet, entry.Bytes) is var value
                && entry.Key == prefix + (facet.KeyOfEntry?.Invoke(value!) ?? OrderedKey.Encode(index++))
            );
    }

    private object? ReadEntry(GrainFacet facet, ReadOnlyMemory<byte> bytes)
    {
        var rewriteBytes = 0;
        var value = ReadStored(facet.Codec, bytes, facet.Name, ref rewriteBytes);
        RequireValues(facet, facet.Codec, value);
        return value;
    }

    /// <param name="facet">Null for the fields of a grain, which have this codec.</param>
    private void RequireValues(GrainFacet? facet, Codec codec, object? value)
    {
        var isComplete = true;
        if (
            IsOfWrittenLine
            && (facet is null ? NullCheck.Of(codec).FindInFields(value!) : facet.Nulls.FindNull(value, ref isComplete))
                is { } path
        )
            throw new OperationRejectedException(
                $"{facet?.Name ?? GrainRecord.Fields}{path} is null. Give it a value, or declare it with a question mark."
            );
    }

    /// <summary>Reads a state or a collection entry, and checks that a call could write it back.</summary>
    /// <remarks>
    /// A call stores all that it has loaded in the form of the current classes, for example with a new member in each
    /// element of a list. If those changes alone exceeded the limit of a call, no call could change the grain again.
    /// </remarks>
    /// <param name="rewriteBytes">Sums up the changes of the values that a call writes together.</param>
    private object? ReadStored(Codec codec, ReadOnlyMemory<byte> bytes, string name, ref int rewriteBytes)
    {
        var what = $"its {name.TrimStart('$')}";
        var value = Reader.ReadStored(codec, bytes, ValueUse.State, what);
        if (bytes.Length < MinRewrittenBytes)
            return value;
        var (encoder, delta) = (new ValueDelta(bytes), new ArrayBufferWriter<byte>());
        var current = ValueWriter.Encode(codec, value, ValueUse.State, what);
        encoder.Write(delta, current, ..);
        if (Rewritten is not null && rewriteBytes + delta.WrittenCount > _maxRewriteBytes)
        {
            Rewritten.Add((name, current));
            return value;
        }

        rewriteBytes += delta.WrittenCount;
        return rewriteBytes <= _maxRewriteBytes
            ? value
            : throw new RewriteTooLargeException(
                $"storing {what} in the form of these classes would change {rewriteBytes} bytes in one call, and {_maxRewriteBytes} is the limit. "
                    + "Keep the stored form until the data has moved into a durable collection, or have MaxBatchBytes raised first."
            );
    }
}

/// <summary>A stored value can be read, but no call could write it back in the form of the current classes.</summary>
internal sealed class RewriteTooLargeException(string message) : Exception(message);
