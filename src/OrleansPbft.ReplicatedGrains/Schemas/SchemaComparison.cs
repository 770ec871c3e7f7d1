namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Compares the recorded schema of a grain type with its current class, and builds the schema that replaces the record.
/// </summary>
/// <remarks>
/// Stored bytes name no types, so the comparison follows the keys as a reader does, and pairs the types that it meets.
/// Values of all earlier versions may still be stored. So the new schema inherits what they rely on: the former keys of
/// members, and the defaults of the members that they lack.
/// </remarks>
internal sealed partial class SchemaComparison
{
    private readonly GrainClasses _classes;
    private readonly GrainClass _grain;
    private readonly SchemaLine _recorded;
    private readonly bool _evaluatesDefaults;
    private readonly HashSet<(SchemaLine Old, SchemaLine New, bool IsKey, bool IsMessage, bool IsJournal)> _compared =
    [];

    /// <param name="recorded">Null if nothing is recorded.</param>
    /// <param name="slots">The messages to describe beside the recorded ones.</param>
    /// <param name="evaluatesDefaults">False to run no code of the application, and leave the defaults as they are.</param>
    public SchemaComparison(
        GrainClasses classes,
        GrainClass grain,
        SchemaLine? recorded,
        IEnumerable<MessageSlot> slots,
        bool evaluatesDefaults = true
    )
    {
        _classes = classes;
        _grain = grain;
        _evaluatesDefaults = evaluatesDefaults;
        Schema = SchemaBuilder.Describe(grain, MessageSlot.In(recorded).Concat(slots));
        _recorded = recorded ?? Schema;
        if (recorded is not null)
            CompareGrain();
    }

    /// <summary>The new schema. It is valid only without a <see cref="BlockingConflict"/>.</summary>
    public SchemaLine Schema { get; }

    /// <summary>The changes that could give stored bytes another meaning, each with a remedy.</summary>
    public List<string> Conflicts { get; } = [];

    /// <summary>The first conflict for which the calls of the class must fail; null if there is none.</summary>
    /// <remarks>Kept results and the callers' tuples are no such reason, because no grain would misread what is stored.</remarks>
    public string? BlockingConflict { get; private set; }

    /// <summary>
    /// The changes after which some values cannot be read. <see cref="StoredStateCheck"/> finds out whether any such
    /// value is stored.
    /// </summary>
    public List<string> Risks { get; } = [];

    /// <summary>
    /// The changes that endanger messages, each with a remedy. Calls continue after the check of an upgrade, and may
    /// store such a message even if none is stored yet.
    /// </summary>
    public List<string> MessageRisks { get; } = [];

    public List<EnumChange> Enums { get; } = [];

    /// <summary>The names in JSON that members have given up.</summary>
    public HashSet<string> FormerNames { get; } = [];

    /// <summary>The definitions that were compared, each with the first <see cref="Place.Root"/> that leads to them.</summary>
    public List<(SchemaLine Old, SchemaLine New, SchemaKind Root)> Pairs { get; } = [];

    /// <summary>Finds another line that has taken the name of an old line, although it does not read its key.</summary>
    private static SchemaLine? FindMoved(SchemaLine old, SchemaLine? reader, IEnumerable<SchemaLine> candidates) =>
        candidates.FirstOrDefault(line =>
            (line.Name == old.Name && reader?.Name != old.Name) || (line.Json == old.Json && reader?.Json != old.Json)
        );

    private static SchemaLine? FindReader(SchemaLine owner, string key) =>
        owner.All(SchemaKind.Member).FirstOrDefault(member => member.Key == key || member.Json == key);

    private static bool Retires(SchemaLine owner, string key) => owner.Find(SchemaKind.Retired, key) is not null;

    private static bool IsId(string key) => uint.TryParse(key.TrimStart('+'), CultureInfo.InvariantCulture, out _);

    private static string AttributeFor(string key) =>
        IsId(key) ? $"[Id({key.TrimStart('+')})]" : $"[JsonPropertyName(\"{key}\")]";

    private static string RetirementOf(string key) =>
        IsId(key) ? $"[Retired({key.TrimStart('+')})]" : $"[Retired(\"{key}\")]";

    private static void Insert(SchemaLine owner, SchemaLine line)
    {
        SchemaLine[] sorted = [.. SchemaBuilder.Sort(owner.Children.Append(line))];
        owner.Children.Clear();
        owner.Children.AddRange(sorted);
    }

    private void Conflict(Place place, string problem)
    {
        Conflicts.Add($"{place.Path} {problem}");
        if (place.Root is not (SchemaKind.Result or SchemaKind.Tuple))
            BlockingConflict ??= Conflicts[^1];
    }

    private void Risk(Place place, string problem)
    {
        // A kept result that cannot be read loses nothing: its caller learns that the call was executed.
        if (place.Root != SchemaKind.Result)
            Risks.Add($"{place.Path} {problem}");
        if (place.IsMessage)
            MessageRisks.Add(Risks[^1]);
    }

    private void CompareGrain()
    {
        var place = new Place(_grain.Name, SchemaKind.Grain, Replacement: "");
        if (_recorded.Name != Schema.Name && _classes.All.Any(other => other.Interface.Type.Name == _recorded.Name))
            Conflict(
                place,
                $"was {_recorded.Name}, whose data {Schema.Name} would get. Give {_recorded.Name} [Alias(\"{_grain.Name}\")], and {Schema.Name} another."
            );
        if (_recorded.Type != Schema.Type)
            Risk(place, $"had keys of the type {_recorded.Type}. Keep that type.");
        foreach (var old in _recorded.Children)
        {
            if (old.Kind == SchemaKind.Fields)
                CompareDeclared(old, Schema.All(SchemaKind.Fields).Single(), place);
            else if (old.IsFacet || old.Kind == SchemaKind.Retired)
                CompareFacet(
                    old,
                    place.Step($".{old.Key}") with
                    {
                        Replacement = "add a state or collection with another name",
                        IsJournal = old.Key == GrainRecord.Journal,
                    }
                );
            else if (old.IsMessage)
                CompareMessage(old);
            else if (old.Kind == SchemaKind.Tuple && Schema.Find(old.Kind, old.Key) is { } now)
                CompareTuples(old, now, place.Step($".{old.Key}") with { Root = old.Kind });
            else if (old.Kind == SchemaKind.Subscription && Schema.Find(old.Kind, old.Key) is null)
                MessageRisks.Add(
                    $"{_grain.Name} no longer subscribes to '{old.Key}', but gets the items that were sent to it. Keep their observer until none waits."
                );
        }

        CompareMigrations(place);
        RefuseReadsOfPurged(place);
        // The grains that exist lack a new state, so all its members are like those that an upgrade has added.
        foreach (
            var state in Schema.All(SchemaKind.State).Where(state => _recorded.Find(state.Kind, state.Key) is null)
        )
        {
            foreach (var member in Schema.FindType(state.Type!)?.All(SchemaKind.Member) ?? [])
            {
                if (member.Source is DefaultProbe { Exists: true })
                    CompareDefault(old: null, member, place.Step($".{state.Key}").Of(member));
            }
        }
    }

    private void CompareFacet(SchemaLine old, Place place)
    {
        var facets = Schema.Children.FindAll(static line => line.IsFacet);
        if (facets.Find(facet => facet.Key == old.Key) is not { } now)
        {
            if (!Retires(Schema, old.Key))
                Risk(place, $"is gone. Keep it, or discard its values with [RetiredState(\"{old.Key}\")].");
            else
                Remember(old, Schema);
        }
        else if (old.Kind == SchemaKind.Retired)
        {
            if (!IsReturn(old, now))
                Conflict(
                    place,
                    $"was retired, and would get the discarded values. Keep [RetiredState(\"{old.Key}\")], and choose another name. Or bring it back with its old parameter and type."
                );
        }
        else if (FindMoved(old, now, facets) is { } moved)
            Conflict(
                place,
                $"was injected as {old.Name}, which now gets '{moved.Key}'. Keep each parameter with its stored name."
            );
        else
        {
            if (old.Kind != now.Kind && (old.Kind, now.Kind) != (SchemaKind.List, SchemaKind.Queue))
                Risk(place, $"was a {SchemaLine.WordOf(old.Kind)}. Keep that, and {place.Replacement}.");
            CompareDeclared(old, now, place with { IsKey = old.Kind is SchemaKind.Set or SchemaKind.Dictionary });
        }
    }

    private void CompareMessage(SchemaLine old)
    {
        var place = new Place(
            $"{_grain.Name}'s {SchemaLine.WordOf(old.Kind)} {old.Name}",
            old.Kind,
            old.Kind switch
            {
                SchemaKind.Event => "add a class with another name",
                SchemaKind.Observer => "implement a second IAsyncObserver",
                _ => "add a method with another name",
            }
        );
        if (Schema.Find(old.Kind, old.Key) is not { } now)
        {
            var name = old.Key.EndsWith(']') ? old.Name : TypeNames.Split(old.Key).Name;
            if (old.Kind != SchemaKind.Event)
                Risk(place, "is gone. Keep that method until nothing waits for it.");
            else if (_grain.FindRetiredEvent(name, old.Key) is not null)
                Insert(Schema, new(old.Kind, old.Key) { Name = old.Name }); // without a type, it reserves the name
            else
                Risk(
                    place,
                    $"is gone. If it was renamed, give it [Alias(\"{old.Key}\")]. To discard its events, put [RetiredEvent(\"{name}\")] on the grain."
                );
        }
        else if (old is { Kind: SchemaKind.Event, Type: null })
            Conflict(
                place,
                "was retired, and its new class would get the discarded events. Give that class another name."
            );
        else if (FindMoved(old, now, Schema.All(old.Kind)) is not null)
            Conflict(place, $"would be taken for {now.Name}. Give it [Alias(\"{old.Key}\")], and {now.Name} another.");
        else if (old.Kind == SchemaKind.Call)
            CompareParameters(old, now, place);
        else if (old.Kind == SchemaKind.Observer && IsLost(old))
        {
            Schema.Children[Schema.Children.IndexOf(now)] = new(old.Kind, old.Key); // without a type, it gets no items
            if (old.Type is not null)
                Risk(place, "is gone. Keep that observer until nothing waits for it.");
        }
        else if (old.Type is not null)
            CompareDeclared(old, now, place);
    }

    /// <summary>A class's only observer gets all items, but must not get those for which the class had another one.</summary>
    private bool IsLost(SchemaLine observer) =>
        _grain.Callbacks.Observers is [{ GenericTypeArguments: [var item] }]
        && TypeNames.DescribeByAlias(item) is var only
        && only != observer.Key
        && (observer.Type is null || (_recorded.Find(observer.Kind, only) is { } other && other.Type != observer.Type));

    private void CompareParameters(SchemaLine old, SchemaLine now, Place call)
    {
        foreach (var parameter in old.Children)
        {
            var place = call.Step($"({parameter.Name})");
            var reader = now.Find(SchemaKind.Parameter, parameter.Key);
            if (FindMoved(parameter, reader, now.Children) is not null)
                Conflict(place, $"has another position. Keep the order of the parameters, or {call.Replacement}.");
            else if (reader is null)
                Risk(place, $"is gone. Keep it, or {call.Replacement}.");
            else
                CompareDeclared(parameter, reader, place);
        }

        foreach (var parameter in now.Children)
            CompareDefault(old.Find(SchemaKind.Parameter, parameter.Key), parameter, call.Step($"({parameter.Name})"));
    }

    private void CompareDeclared(SchemaLine old, SchemaLine now, Place place)
    {
        CompareTuples(old, now, place);
        CompareTypes(old.Type ?? "", now.Type!, place);
    }

    private void CompareTuples(SchemaLine old, SchemaLine now, Place place)
    {
        var names = now.TupleNames?.Split(',') ?? [];
        foreach (var (position, name) in (old.TupleNames?.Split(',') ?? []).Index())
        {
            if (name is not "" && names.Contains(name) && names.ElementAtOrDefault(position) != name)
                Conflict(
                    place,
                    $"has the element {name} at another position of its tuple. Keep the order of the elements."
                );
        }
    }

    private void CompareTypes(string oldText, string newText, Place place)
    {
        var (old, now) = (SchemaType.Parse(oldText), SchemaType.Parse(newText));
        var change = $"has changed from {oldText} to {newText}. Keep its type, and {place.Replacement}.";
        var (before, after) = (_recorded.FindType(old.Name), Schema.FindType(now.Name));
        if (old.IsNullable && !now.IsNullable)
            Risk(place, change);
        if (before is not null && after is not null)
        {
            if (before.Kind == SchemaKind.Class != (after.Kind == SchemaKind.Class) || before.IsUnion != after.IsUnion)
                Conflict(place, change);
            else if (_compared.Add((before, after, place.IsKey, place.IsMessage, place.IsJournal)))
                CompareDefinitions(before, after, place);
        }
        else if (old.IsNumber && now.IsNumber)
        {
            if (!old.FitsInto(now) || (place.IsKey && now.Name == "decimal" && old.Name != now.Name))
                Risk(place, change);
        }
        else if (!old.FitsInto(now))
            Conflict(place, change);
        else
        {
            foreach (var (index, argument) in old.Arguments.Index())
                CompareTypes(argument, now.Arguments[index], place.Enter(old.Name, index));
        }
    }

    private void CompareDefinitions(SchemaLine old, SchemaLine now, Place place)
    {
        Pairs.Add((old, now, place.Root));
        if (old.Kind != SchemaKind.Class)
        {
            CompareEnums(old, now, place);
            return;
        }

        Dictionary<SchemaLine, SchemaLine> predecessors = [];
        foreach (var member in old.All(SchemaKind.Member))
        {
            if (CompareMember(member, old, now, place.Of(member)) is { } reader && !predecessors.TryAdd(reader, member))
                Conflict(
                    place.Of(reader),
                    $"would read both {predecessors[reader].Name} and {member.Name}. Keep both members."
                );
        }

        foreach (var retired in old.All(SchemaKind.Retired))
            CompareRetired(retired, old, now, place);
        foreach (var member in now.All(SchemaKind.Member))
            CompareDefault(predecessors.GetValueOrDefault(member), member, place.Of(member));
        if (
            place.IsKey
            && !now.All(SchemaKind.Member)
                .Select(predecessors.GetValueOrDefault)
                .SequenceEqual(old.All(SchemaKind.Member))
        )
            Risk(place, "is the key of a durable collection. Keep its members and their order.");
        CompareDerived(old, now, place);
    }

    /// <returns>The member that reads the values of the old member; null if there is none.</returns>
    private SchemaLine? CompareMember(SchemaLine member, SchemaLine old, SchemaLine now, Place place)
    {
        var reader = FindReader(now, member.Key);
        var moved = Retires(now, member.Key) ? null : FindMoved(member, reader, now.All(SchemaKind.Member));
        var isRenamed = reader is not null && reader.Name != member.Name;
        if (reader?.Json != member.Json)
            FormerNames.Add(member.Json);
        if (old.Bases != now.Bases && IsId(member.Key) && (moved is not null || isRenamed))
        {
            Conflict(
                place,
                $"has an id, which is stored with the number of base classes, and the base classes of {now.Name} have changed. Keep them, and add the new data as a member."
            );
            return null;
        }

        if (moved is not null)
        {
            Conflict(
                place,
                $"was stored as '{member.Key}', and that name now reads '{moved.Key}'. Give it {AttributeFor(member.Key)}, and give other members other names and ids."
            );
            return null;
        }

        foreach (var key in member.Children.Prepend(member).Select(static line => line.Key))
        {
            if (FindReader(now, key) is not { } found)
            {
                if (!Retires(now, key))
                    Risk(
                        place,
                        $"was stored as '{key}', which no member reads. If it was renamed, give it {AttributeFor(key)}. To discard its values, put {RetirementOf(key)} on its class."
                    );
            }
            else if (found != reader)
                Conflict(
                    place,
                    $"was once stored as '{key}', which another member would read. Give that member another name."
                );
            else if (key != reader.Key && reader.Find(SchemaKind.Was, key) is null)
                Insert(reader, new(SchemaKind.Was, key));
        }

        if (reader is not null)
            CompareDeclared(member, reader, place);
        else if (Retires(now, member.Key))
            Remember(member, now);
        return reader;
    }

    /// <param name="old">Null if the member or parameter is new.</param>
    private void CompareDefault(SchemaLine? old, SchemaLine now, Place place)
    {
        if (old is { Default: null } || now.Source is null)
            return;
        var recorded = old?.Default ?? SchemaLine.UnknownDefault;
        var current = now.Source switch
        {
            ParameterInfo { HasDefaultValue: true } parameter => FormattableString.Invariant(
                $"{parameter.DefaultValue ?? "null"}"
            ),
            DefaultProbe { Exists: true } member => _evaluatesDefaults ? member.Evaluate(_classes, _grain) : recorded,
            _ => null,
        };
        if (current is null)
        {
            Risk(
                place,
                "has no default for the values that were stored without it. Give its parameter a default value, or its class a parameterless constructor. It must not be required."
            );
            return;
        }

        if (current == SchemaLine.UnknownDefault)
            current = recorded;
        if (
            recorded != SchemaLine.UnknownDefault
            && recorded != current
            && (now.Source as DefaultProbe)?.Rewrite(_classes, recorded) != current
        )
            Conflict(
                place,
                $"is {recorded} in the values that were stored without it, and would become {current}. Keep that default, and assign the new value in your code."
            );
        else if (current == SchemaLine.ComputedDefault && recorded != current && (place.IsMessage || place.IsJournal))
            Conflict(
                place,
                "is new and has a computed default, so older messages would get another value each time they are read. Give it a constant default such as null, and assign its value where you create the message."
            );
        if (now.Default is null or SchemaLine.UnknownDefault)
            now.Default = current;
    }

    private void CompareDerived(SchemaLine old, SchemaLine now, Place owner)
    {
        if (old.Name != now.Name && now.All(SchemaKind.Derived).Any(derived => derived.Name == old.Name))
            Conflict(
                owner,
                $"was declared as {old.Name}, so its values do not name that class. Keep its type, and {owner.Replacement}."
            );
        foreach (var derived in old.All(SchemaKind.Derived))
        {
            var place = owner.Step($"({derived.Name})");
            if (FindByKey(derived, now, place, "Alias") is { } reader)
                CompareDeclared(derived, reader, place);
        }
    }

    /// <summary>Finds the derived class or enum value that has the key of an old one, or reports why there is none.</summary>
    /// <param name="attribute">The attribute that sets the key.</param>
    private SchemaLine? FindByKey(SchemaLine old, SchemaLine owner, Place place, string attribute)
    {
        var reader = owner.Find(old.Kind, old.Key);
        if (reader is null && old.StoredAs is null)
            Risk(place, $"is gone. Keep it. If it was renamed, give it [{attribute}(\"{old.Key}\")].");
        if (reader is null || FindMoved(old, reader, owner.All(old.Kind)) is null)
            return reader;
        Conflict(
            place,
            $"would be read as {reader.Name}. Give it [{attribute}(\"{old.Key}\")], and {reader.Name} another."
        );
        return null;
    }

    /// <summary>Names are stored, so numbers may change as long as the values keep their relations.</summary>
    private void CompareEnums(SchemaLine old, SchemaLine now, Place owner)
    {
        Enums.Add(new(old, now));
        var isFlags = old.Kind == SchemaKind.Flags;
        var namesZero = old.All(SchemaKind.Value).Any(static value => EnumChange.NumberOf(value) == 0);
        if (isFlags && now.Kind != SchemaKind.Flags)
            Risk(owner, $"may have several flags. Keep [Flags] on {now.Name}.");
        List<(string Name, Int128 Before, Int128 After)> kept = [];
        foreach (var value in old.All(SchemaKind.Value).Where(value => !isFlags || value.StoredAs is null))
        {
            var place = owner.Step($"({value.Name})");
            if (FindByKey(value, now, place, "JsonStringEnumMemberName") is not { } reader)
                continue;
            var (before, after) = (EnumChange.NumberOf(value), EnumChange.NumberOf(reader));
            var remedy = $"Keep the numbers of {now.Name}, and give a new value a new name.";
            if (isFlags && Int128.PopCount(before) != Int128.PopCount(after))
                Conflict(place, $"would stand for other flags. {remedy}");
            else if (after == 0 && !namesZero)
                Conflict(place, $"would be read wherever no value was assigned. {remedy}");
            else if (kept.Find(other => Relate(before, other.Before) != Relate(after, other.After)).Name is { } name)
                Conflict(place, $"would be merged with {name}, or be split from it. {remedy}");
            else if (owner.IsKey && before != after)
                Risk(place, $"is in the key of a durable collection, which is sorted by number. {remedy}");
            kept.Add((value.Name, before, after));
        }

        (bool AreEqual, Int128 SharedFlags) Relate(Int128 first, Int128 second) =>
            (first == second, isFlags ? Int128.PopCount(first & second) : 0);
    }

    /// <summary>Where in a grain's data two types are compared.</summary>
    /// <param name="Root">The kind of message, or <see cref="SchemaKind.Grain"/> for the grain's own data.</param>
    /// <param name="Replacement">How the application gets a value of another type here, as a part of a remedy.</param>
    /// <param name="IsKey">True in the key of a durable collection, which is also stored as an <see cref="OrderedKey"/>.</param>
    private sealed record Place(string Path, SchemaKind Root, string Replacement, bool IsKey = false)
    {
        /// <summary>True in an event, a stream item, a request, an answer or the arguments of a one-way call.</summary>
        public bool IsMessage => Root is >= SchemaKind.Call and <= SchemaKind.Event;

        /// <summary>True in the events of a journaled grain. Like messages, they are never written again.</summary>
        public bool IsJournal { get; init; }

        public Place Step(string step) => this with { Path = Path + step };

        public Place Of(SchemaLine member) =>
            Step($".{member.Name}") with
            {
                Replacement =
                    "add a member with another name and id. A migration can fill that (see 'pbft docs migrations')",
            };

        /// <summary>Goes to an argument of a built-in type.</summary>
        public Place Enter(string type, int index) =>
            (type, index) switch
            {
                ("tuple", _) => Step($".item{index + 1}"),
                ("map" or "pair", 0) => Step("[key]"),
                _ => Step("[]") with { IsKey = false },
            };
    }
}
