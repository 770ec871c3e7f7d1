namespace OrleansPbft.ReplicatedGrains;

/// <summary>A field, a member or a state that grains have stored, and that their schema has retired since.</summary>
/// <param name="Removal">The name of its removal, as in <see cref="Retirement.Name"/>.</param>
/// <param name="Json">Its name in the entries of histories.</param>
/// <param name="MayBeMigrated">False if its grain's class had no migration when it was removed.</param>
internal sealed record RemovedValue(string Removal, string Key, string Json, bool MayBeMigrated)
{
    public bool IsState => Removal.StartsWith("state:", StringComparison.Ordinal);

    /// <summary>True for the name of the removal of a member, which may have been inside other removed values.</summary>
    public static bool IsOfMember(string? removal) => removal?.StartsWith("member:", StringComparison.Ordinal) == true;

    public static IEnumerable<RemovedValue> AllIn(SchemaLine schema)
    {
        var fields = schema.All(SchemaKind.Fields).FirstOrDefault()?.Type;
        return from owner in Retirement.FindStoredTypes(schema).Prepend(schema)
            from line in owner.All(SchemaKind.Retired)
            where line.Shape is not null // otherwise the key was never in use
            from value in line.All(SchemaKind.Retired)
                .Select(below => OfMember("member", schema.Key, below))
                .Prepend(
                    owner == schema ? Of("state", $"{schema.Key}.{line.Key}", line) with { Json = line.Key }
                    : owner.Key == fields ? OfMember("field", schema.Key, line)
                    : OfMember("member", $"{schema.Key}.{owner.Name}", line)
                )
            select value;
    }

    /// <summary>True if this is a member, and another class's name would give it this removal.</summary>
    public bool MayHaveBeen(string removal) =>
        IsOfMember(Removal)
        && IsOfMember(removal)
        && removal.EndsWith(Removal[Removal.LastIndexOf('.')..], StringComparison.Ordinal);

    private static RemovedValue OfMember(string kind, string path, SchemaLine line) =>
        Of(kind, $"{path}.{(line.Key is "" ? "" : TypeMember.Normalize(line.Key))}", line);

    private static RemovedValue Of(string kind, string subject, SchemaLine line) =>
        new(Services.Removal.NameOf(kind, subject), line.Key, line.Json, MayBeMigrated: line.Number is not null);
}
