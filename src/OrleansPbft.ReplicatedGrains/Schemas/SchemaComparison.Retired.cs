namespace OrleansPbft.ReplicatedGrains;

// The part of the comparison that checks a class's retired members and its migrations.
internal sealed partial class SchemaComparison
{
    /// <summary>The highest migration that the recorded class had and this one lacks; 0 for none. No grain may still need it.</summary>
    public int RemovedMigration { get; private set; }

    private static int NumberOf(SchemaLine migration) =>
        int.TryParse(migration.Key, CultureInfo.InvariantCulture, out var number)
            ? number
            : throw new InvalidDataException($"The migration '{migration.Key}' has no number.");

    /// <summary>Digests the type of a member, a state or a collection, with all the definitions that it leads to.</summary>
    private static string ShapeOf(SchemaLine schema, SchemaLine line)
    {
        // What those types retire is left out, because a returning type records that anew.
        var text = string.Concat(
            from type in schema.WithTypes(new(line.Kind, "") { Type = line.Type, TupleNames = line.TupleNames })
            select new SchemaLine(type.Kind, type.Key)
            {
                Type = type.Type,
                TupleNames = type.TupleNames,
                Bases = type.Bases,
                Children = type.Children.FindAll(static child => child.Kind != SchemaKind.Retired),
            }
        );
        return StoredRecords.DigestOf(text);
    }

    /// <summary>A grain stores only the number of its last migration, so each number must keep its meaning.</summary>
    private void CompareMigrations(Place grain)
    {
        var highest = _recorded.All(SchemaKind.Migration).Select(NumberOf).DefaultIfEmpty().Max();
        foreach (var now in Schema.All(SchemaKind.Migration).ToArray())
        {
            var place = grain.Step($"'s migration {now.Key} ({now.Name})");
            var old = _recorded.Find(now.Kind, now.Key);
            if (
                FindMoved(now, old, _recorded.All(now.Kind)) is { } former
                && Schema.Find(now.Kind, former.Key)?.Name != now.Name
            )
                Conflict(
                    place,
                    $"had the number {former.Key}, so grains would run it twice or never. Keep that number."
                );
            else if (NumberOf(now) <= highest && (old is null || old.Name == old.Key))
                Conflict(place, $"would not run for some grains. Give it a number above {highest}.");
        }

        foreach (var old in _recorded.All(SchemaKind.Migration).Where(old => Schema.Find(old.Kind, old.Key) is null))
        {
            Insert(Schema, new(old.Kind, old.Key)); // without a name, it reserves the number
            if (old.Name != old.Key)
                RemovedMigration = Math.Max(RemovedMigration, NumberOf(old));
        }
    }

    private void CompareRetired(SchemaLine retired, SchemaLine old, SchemaLine now, Place place)
    {
        var key = retired.Key;
        if (FindReader(now, key) is not { } heir)
        {
            if (Retires(now, key))
                Remember(retired, now);
            // [Retired("_name")] also retires "name". Only the key that was in use matters.
            else if (FindReader(now, TypeMember.Normalize(key is "" ? "_" : key)) is null)
                Risk(place, $"no longer retires '{key}'. Keep {RetirementOf(key)} on its class.");
            return;
        }

        var former = old.All(SchemaKind.Retired)
            .FirstOrDefault(line =>
                line == retired ? line.Shape is not null : line.Find(SchemaKind.Was, key) is not null
            );
        if (former is null || FindReader(now, former.Key) != heir || !IsReturn(former, heir))
        {
            Conflict(
                place.Of(heir),
                $"would get the discarded values of '{key}'. Keep {RetirementOf(key)}, and give the member another name and id. Or bring the old member back, with its name and type."
            );
            return;
        }

        if (key != heir.Key && heir.Find(SchemaKind.Was, key) is null)
            Insert(heir, new(SchemaKind.Was, key));
        if (former == retired)
            CompareDefault(former, heir, place.Of(heir));
    }

    private bool IsReturn(SchemaLine retired, SchemaLine now) =>
        retired.Name == now.Name && retired.Shape == ShapeOf(Schema, now);

    /// <summary>Keeps what a migration needs to read a retired member, a history to name it, and the member to return.</summary>
    /// <param name="old">The recorded member or state, or the line that has retired it already.</param>
    private void Remember(SchemaLine old, SchemaLine owner)
    {
        var (now, wasRetired) = (owner.Find(SchemaKind.Retired, old.Key)!, old.Kind == SchemaKind.Retired);
        owner.Children[owner.Children.IndexOf(now)] = new(SchemaKind.Retired, old.Key)
        {
            Name = old.Name,
            Json = old.Json,
            Default = old.Default,
            Number = wasRetired ? old.Number : now.Number,
            Shape = wasRetired ? old.Shape : ShapeOf(_recorded, old),
            Children = [.. old.Children, .. wasRetired ? [] : PurgedBelow(old)],
        };
    }

    /// <summary>Lists the members that the types of a member or a state have retired before, and that its values may lack.</summary>
    private IEnumerable<SchemaLine> PurgedBelow(SchemaLine old) =>
        from type in _recorded.WithTypes(old)
        from retired in type.All(SchemaKind.Retired)
        where retired.Shape is not null
        select new SchemaLine(retired.Kind, retired.Key) { Name = retired.Name, Number = retired.Number };

    /// <summary>A purged value looks like one that was never stored, so a later migration would get a default in its place.</summary>
    private void RefuseReadsOfPurged(Place grain)
    {
        var late =
            from owner in Schema.All(SchemaKind.Class).Prepend(Schema)
            from retired in owner.All(SchemaKind.Retired)
            from migration in _grain.Migrations
            from parameter in migration.Parameters
            where KeysOf(owner, retired).Any(key => parameter.Reads(owner.Source as Type, key))
            from purged in retired
                .All(SchemaKind.Retired)
                .Where(below => parameter.HasMember(below.Key, below.Name))
                .Prepend(retired)
            let last = int.TryParse(purged.Number, CultureInfo.InvariantCulture, out var number) ? number : 0
            where migration.Number > last
            select (migration, owner == Schema && purged == retired ? purged.Key : purged.Name);
        foreach (var (migration, name) in late.Distinct())
            Conflict(
                grain.Step($"'s migration {migration.Number} ({migration.Name})"),
                $"reads '{name}', which an earlier version has retired, so its values may be deleted. Compute the new values from those that the grains still have."
            );

        // As in SchemaStore.FindRetired, a member is also found by its name, unless another one was stored under that.
        IEnumerable<string> KeysOf(SchemaLine owner, SchemaLine retired) =>
            retired
                .All(SchemaKind.Was)
                .Select(static was => was.Key)
                .Append(retired.Key)
                .Concat(owner != Schema && owner.Find(retired.Kind, retired.Name)?.Shape is null ? [retired.Name] : []);
    }
}
