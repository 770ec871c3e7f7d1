namespace OrleansPbft.ReplicatedGrains;

/// <summary>A key that a class retires, and that its recorded schema does not retire yet.</summary>
/// <param name="Name">The name of its <see cref="Removal"/>. Several keys can share one.</param>
/// <param name="Owner">The class that retires a member, or else <see cref="RetiredValues.States"/> or <see cref="RetiredValues.Events"/>.</param>
/// <param name="Former">The name that the key had in the earlier code; null if that is unknown.</param>
/// <param name="Default">What values that lack the member have read, as in <see cref="SchemaLine.Default"/>.</param>
internal sealed record Retirement(string Name, object Owner, string Key, string? Former = null, string? Default = null)
{
    /// <summary>Lists the retirements of a class. A call that records a schema adds none that <see cref="Removal.BlocksCalls"/>.</summary>
    /// <param name="recorded">The schema that was compared; null if there is none.</param>
    public static IEnumerable<Retirement> FindNew(GrainClass grain, SchemaLine? recorded, SchemaComparison comparison)
    {
        var schema = comparison.Schema;
        foreach (var key in grain.RetiredStates.Where(key => recorded?.Find(SchemaKind.Retired, key) is null))
            yield return new(Removal.NameOf("state", $"{grain.Name}.{key}"), RetiredValues.States, key);
        foreach (var key in grain.RetiredEvents.Where(key => recorded?.Find(SchemaKind.RetiredEvent, key) is null))
            yield return new(Removal.NameOf("event", $"{grain.Name}.{key}"), RetiredValues.Events, key);

        var stored = FindStoredTypes(schema).ToHashSet();
        foreach (var type in schema.All(SchemaKind.Class))
        {
            var isStored = stored.Contains(type);
            var earlier = comparison
                .Pairs.Where(pair =>
                    pair.New == type && (isStored ? pair.Root == SchemaKind.Grain : pair.Root != SchemaKind.Result)
                )
                .Select(static pair => pair.Old)
                .ToList();
            var (kind, path) = grain.Type.Equals(type.Source)
                ? ("field", grain.Name)
                : (isStored ? "member" : "message", $"{grain.Name}.{type.Name}");
            foreach (var key in type.All(SchemaKind.Retired).Select(static line => line.Key))
            {
                var member = earlier.FirstOrDefault()?.Find(SchemaKind.Member, key);
                if (earlier is [] ? isStored : earlier.Exists(old => old.Find(SchemaKind.Retired, key) is null))
                    yield return new(
                        Removal.NameOf(kind, $"{path}.{TypeMember.Normalize(key)}"),
                        type.Source!,
                        key,
                        member?.Name,
                        member?.Default
                    );
            }
        }
    }

    /// <summary>Lists the classes in a grain's fields, states and collections.</summary>
    public static IEnumerable<SchemaLine> FindStoredTypes(SchemaLine schema) =>
        schema
            .Children.Where(static line => line.IsFacet || line.Kind == SchemaKind.Fields)
            .SelectMany(schema.WithTypes)
            .Where(static line => line.Kind == SchemaKind.Class)
            .Distinct();

    /// <summary>Describes the removal of the keys that share a name.</summary>
    public static Removal Describe(
        GrainClass grain,
        Retirement[] keys,
        RetiredValues values,
        bool hasSchema,
        GrainFormat format
    )
    {
        var name = keys[0].Name;
        var found = Array.ConvertAll(keys, one => values.Find(grain.Name, one.FindCounted(grain), one.Key));
        var count = found.Sum(static one => one.Count);
        var example = Array.Find(found, static one => one.Count > 0).First;
        var former = Array.Find(keys, static one => one.Former is not null && one.Former != one.Key)?.Former;
        var effect =
            $"{(Removal.BlocksCalls(name) ? "deletes" : "hides")} {Removal.DescribeCount(count, "value", example)}.";
        if (
            Array.Find(keys, static one =>
                one.Default is not (null or "null" or "false" or "0" or "\"\"" or "[]" or "{}")
            ) is
            { } added
        )
            effect +=
                $" Values that were stored without it have had its default ({FailureText.Shorten(added.Default!, 40)}), and are not counted.";
        var reader = Array.Find(grain.Migrations, migration =>
            keys.Any(one => migration.Reads(one.Owner as Type, one.Key))
        );
        if (Removal.BlocksCalls(name))
            effect += reader is null ? " No migration reads it." : $" The {reader} reads it first.";
        return new(name, former is null ? effect : $"({former}) {effect}", hasSchema || count > 0)
        {
            IsMigrated = format.ChoosesPasts && reader is not null && Removal.BlocksCalls(name),
        };
    }

    /// <summary>The owner under which <see cref="RetiredValues"/> counts the key.</summary>
    private object FindCounted(GrainClass grain) =>
        Owner is Type type ? MemberSet.Of(type == grain.Type ? grain.Fields : grain.Codecs.Of(type))! : Owner;
}
