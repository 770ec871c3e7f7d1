namespace OrleansPbft.GrainStore;

/// <summary>What the parts of an index mean. A query gives its values by position, so an upgrade must keep that.</summary>
/// <param name="Names">For each part, its path in lower case. It is empty for an element of a tuple without names.</param>
/// <param name="Types">For each part, a name that all types share whose values a query writes and sorts alike.</param>
internal sealed record IndexParts(string[] Names, string[] Types) : IStoredRecord<IndexParts>
{
    public static IndexParts Map(ref RecordCodec c, IndexParts? r) =>
        new(c.Of("names"u8, r?.Names), c.Of("types"u8, r?.Types));

    public static IndexParts Parse(SchemaLine line) =>
        new((line.TupleNames ?? "").Split(','), (line.Type ?? "").Split(','));

    public SchemaLine ToLine(string index) =>
        new(SchemaKind.Index, index) { Type = string.Join(',', Types), TupleNames = string.Join(',', Names) };

    public bool Matches(IndexParts? other) =>
        other is not null && Names.SequenceEqual(other.Names) && Types.SequenceEqual(other.Types);

    public override string ToString() =>
        $"({string.Join(", ", Types.Zip(Names, static (type, name) => $"{type} {name}".TrimEnd()))})";
}
