namespace OrleansPbft.ClientConsole.Tables;

/// <summary>The place of a value in a table: one column, or for an object the columns of its members.</summary>
/// <param name="Name">The header, with dots between the names of nested members.</param>
/// <param name="Member">The value's name in JSON.</param>
/// <param name="Definition">The schema of a class or an enum; null for other types.</param>
/// <param name="IsOptional">True if a call may leave the value out.</param>
internal sealed record Column(string Name, string Member, SchemaType Type, SchemaLine? Definition, bool IsOptional)
{
    /// <summary>Nested classes can multiply their columns. Beyond this number, each further object is one cell.</summary>
    private const int MaxColumns = 1000;

    /// <summary>The members of an object; empty for a value that is one cell.</summary>
    public Column[] Parts { get; private init; } = [];

    /// <summary>The columns that have cells, from left to right.</summary>
    public IEnumerable<Column> Leaves => Parts is [] ? [this] : Parts.SelectMany(static part => part.Leaves);

    /// <summary>True if an empty text is a value of this type.</summary>
    public bool IsText => Type.Name is "string" or "uri" or "byte[]";

    /// <summary>Derives the columns of parameters, fields or states. The members of a sole object have no prefix.</summary>
    /// <param name="grain">The schema that defines the types of the lines.</param>
    public static Column[] Of(SchemaLine grain, IReadOnlyList<(string Name, SchemaLine Line)> values)
    {
        var count = 0;
        return [.. values.Select(value => Derive(value.Name, value.Name, value.Line, outer: []))];

        Column Derive(string name, string member, SchemaLine line, SchemaLine[] outer)
        {
            var type = SchemaType.Parse(line.Type!);
            var definition = grain.FindType(type.Name);
            Column column = new(name, member, type, definition, IsOptional: line.Default is not null);
            // The members of a recursive class have no end, and those of a base class differ from row to row.
            if (
                ++count > MaxColumns
                || definition is not { Kind: SchemaKind.Class }
                || outer.Contains(definition)
                || definition.All(SchemaKind.Derived).Any()
            )
                return column;
            var prefix = values.Count == 1 && outer is [] ? "" : $"{name}.";
            var parts = definition
                .All(SchemaKind.Member)
                .Select(part => Derive(prefix + part.Json, part.Json, part, [.. outer, definition]));
            return column with { Parts = [.. parts] };
        }
    }

    /// <summary>Derives the columns of a method whose one list takes rows. The list's element is the last.</summary>
    public static Column[] OfBatch(SchemaLine grain, SchemaLine method)
    {
        var lines = method.Children.ToLookup(static line => SchemaType.Parse(line.Type!).Name is "list");
        return lines[true].ToArray() is [var list]
            ?
            [
                .. Of(grain, [.. lines[false].Select(static line => (line.Name, line))]),
                Of(grain, [(list.Name, new(list.Kind, list.Key) { Type = SchemaType.Parse(list.Type!).Arguments[0] })])[
                    0
                ],
            ]
            : throw new UsageException(
                $"--batch needs a method with exactly one list, but {method.Key} has {lines[true].Count()}."
            );
    }

    /// <summary>Lets <c>Valid Until</c> and <c>valid_until</c> name the column <c>validUntil</c>.</summary>
    public static string Normalize(string header) =>
        string.Concat(header.Where(static sign => !char.IsWhiteSpace(sign) && sign is not ('_' or '-' or '\uFEFF')))
            .ToUpperInvariant();
}
