namespace OrleansPbft.Client;

/// <summary>
/// One line of a schema, such as <c>member 0 name=cents type=int64</c>, with the lines that are indented below it. A
/// <i>schema</i> defines what the stored bytes of one grain type mean (docs/reference/stored-format.md).
/// </summary>
/// <param name="key">The name, id or position by which stored data refers to this line.</param>
internal sealed class SchemaLine(SchemaKind kind, string key)
{
    /// <summary>Precedes the name of a grain type in the key of its stored schema.</summary>
    public const string RowPrefix = "~schema/";

    /// <summary>Marks a default that no call has needed yet, or whose constructor fails in a synthetic call.</summary>
    public const string UnknownDefault = "unknown";

    /// <summary>Stands for a default that depends on the time, on random numbers, on the caller or on the grain's key.</summary>
    public const string ComputedDefault = "computed";

    /// <summary>Precedes the digest that stands for a long default.</summary>
    public const string DigestPrefix = "sha256:";

    /// <summary>The <see cref="Bases"/> of a union. No class has this name, because it begins in lower case.</summary>
    public const string UnionBase = "union";

    private const int Indent = 2;

    private static readonly string[] Order =
    [
        "name",
        "json",
        "type",
        "names",
        "base",
        "number",
        "as",
        "default",
        "shape",
    ];

    private static readonly Dictionary<string, SchemaKind> Kinds = Enum.GetValues<SchemaKind>()
        .ToDictionary(WordOf, StringComparer.Ordinal);

    private readonly Dictionary<string, string?> _properties = new(StringComparer.Ordinal);

    public SchemaKind Kind => kind;

    public string Key => key;

    public List<SchemaLine> Children { get; init; } = [];

    public string Name
    {
        get => Get("name") ?? key;
        init => _properties["name"] = value == key ? null : value;
    }

    /// <summary>A member's name in JSON. Initialize it after <see cref="Name"/>.</summary>
    public string Json
    {
        get => Get("json") ?? Name;
        init => _properties["json"] = value == Name ? null : value;
    }

    /// <summary>The text of a <see cref="SchemaType"/>.</summary>
    public string? Type
    {
        get => Get("type");
        set => _properties["type"] = value;
    }

    /// <summary>The names of the elements of all tuples in <see cref="Type"/>, with commas between them.</summary>
    public string? TupleNames
    {
        get => Get("names");
        init => _properties["names"] = value;
    }

    /// <summary>The names of the base classes, with commas between them.</summary>
    public string? Bases
    {
        get => Get("base");
        init => _properties["base"] = value;
    }

    /// <summary>The number of an enum value. For something retired, the last migration that its class had then; null for none.</summary>
    public string? Number
    {
        get => Get("number");
        init => _properties["number"] = value;
    }

    /// <summary>The other names with which an enum value is stored; null if it is stored with its key.</summary>
    public string? StoredAs
    {
        get => Get("as");
        init => _properties["as"] = value == key ? null : value?.Replace(", ", ",", StringComparison.Ordinal);
    }

    /// <summary>What values that were stored without this member or parameter read; null if all values have it.</summary>
    public string? Default
    {
        get => Get("default");
        set => _properties["default"] = value;
    }

    /// <summary>For a retired member or state, a digest of its type, by which it can be recognized if it returns.</summary>
    public string? Shape
    {
        get => Get("shape");
        init => _properties["shape"] = value;
    }

    /// <summary>The type of a class or an enum, a parameter, or a member's <c>DefaultProbe</c>; null if the line was parsed.</summary>
    public object? Source { get; init; }

    /// <summary>True for the definition of a union, whose derived classes are its cases.</summary>
    public bool IsUnion => Bases == UnionBase;

    /// <summary>True for a state or a durable collection.</summary>
    public bool IsFacet => kind is >= SchemaKind.State and <= SchemaKind.Dictionary;

    /// <summary>True for a line that describes a stored message, and no state.</summary>
    public bool IsMessage => kind is >= SchemaKind.Call and <= SchemaKind.Result;

    /// <summary>True if a <see cref="Default"/> is JSON, and not its digest or one of the constants above.</summary>
    public static bool IsValue(string? recorded) =>
        recorded is not (null or UnknownDefault or ComputedDefault)
        && !recorded.StartsWith(DigestPrefix, StringComparison.Ordinal);

    public static string WordOf(SchemaKind kind) => $"{kind}".ToLowerInvariant();

    /// <summary>Parses the schemas of any number of grains. Blank lines and comments are skipped.</summary>
    /// <exception cref="InvalidDataException">A line is malformed.</exception>
    public static List<SchemaLine> Parse(string text)
    {
        List<List<SchemaLine>> levels = [new()];
        foreach (var (index, written) in text.Split('\n').Index())
        {
            var content = written.Trim();
            if (content is [] or ['#', ..])
                continue;
            var depth = (written.Length - written.TrimStart().Length) / Indent;
            if (
                TryParseLine(content) is not { } line
                || depth >= levels.Count
                || depth == 0 != (line.Kind == SchemaKind.Grain)
            )
                throw new InvalidDataException(
                    $"Line {index + 1} of the schema is malformed: {ErrorText.Abridge(content, 100)}"
                );
            levels[depth].Add(line);
            levels = [.. levels.Take(depth + 1), line.Children];
        }

        return levels[0];
    }

    public IEnumerable<SchemaLine> All(SchemaKind wanted) => Children.Where(child => child.Kind == wanted);

    public SchemaLine? Find(SchemaKind wanted, string stored) =>
        Children.Find(child => child.Kind == wanted && child.Key == stored);

    /// <summary>Finds the definition of a class or an enum in the schema of a grain; null for any other type.</summary>
    public SchemaLine? FindType(string name) =>
        Children.Find(child => child.Kind is >= SchemaKind.Class and <= SchemaKind.Flags && child.Key == name);

    /// <summary>Prints one of a grain's lines, and the definitions of all types that it leads to.</summary>
    public string PrintWithTypes(SchemaLine root) => string.Concat(WithTypes(root));

    /// <summary>Lists one of a grain's lines, and the definitions of all types that it leads to.</summary>
    public List<SchemaLine> WithTypes(SchemaLine root)
    {
        List<SchemaLine> reached = [root];
        for (var i = 0; i < reached.Count; i++)
        {
            var names = reached[i].Children.Append(reached[i]).SelectMany(static line => SchemaType.NamesIn(line.Type));
            reached = [.. reached.Union(names.Select(FindType).OfType<SchemaLine>())];
        }

        return reached;
    }

    public override string ToString() => Print(new(), depth: 0).ToString();

    private static SchemaLine? TryParseLine(string content)
    {
        if (content.Split(' ') is not [var word, .. var rest] || !Kinds.TryGetValue(word, out var parsed))
            return null;
        var line = new SchemaLine(parsed, Uri.UnescapeDataString(rest.FirstOrDefault("")));
        var isValid = rest.Skip(1)
            .All(property =>
                property.Split('=', 2) is [var name, var value]
                && Order.Contains(name)
                && line._properties.TryAdd(name, Uri.UnescapeDataString(value))
            );
        return
            isValid && (parsed != SchemaKind.Value || Int128.TryParse(line.Number, CultureInfo.InvariantCulture, out _))
            ? line
            : null;
    }

    private static string Escape(string text) =>
        string.Concat(
            text.Select(static sign =>
                sign == '%' || char.IsWhiteSpace(sign) || char.IsControl(sign)
                    ? Uri.EscapeDataString($"{sign}")
                    : $"{sign}"
            )
        );

    private string? Get(string property) => _properties.GetValueOrDefault(property);

    private StringBuilder Print(StringBuilder text, int depth)
    {
        text.Append(' ', Indent * depth).Append(WordOf(kind)).Append(' ').Append(Escape(key));
        foreach (var property in Order)
        {
            if (Get(property) is { } value)
                text.Append(' ').Append(property).Append('=').Append(Escape(value));
        }

        text.Append('\n');
        Children.ForEach(child => child.Print(text, depth + 1));
        return text;
    }
}
