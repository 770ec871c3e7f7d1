using System.Buffers.Text;

namespace OrleansPbft.ClientConsole.Tables;

/// <summary>Converts the cells of one column to the JSON of its type.</summary>
/// <remarks>Each method throws a <see cref="FormatException"/> whose message continues a sentence that begins with the cell.</remarks>
internal sealed class CellParser(Column column, TableFormat format, Survey survey)
{
    private const int MaxKeyChars = 1024;
    private const int MaxJsonDepth = 32; // a value has at most 28 levels

    public ColumnForm Form { get; } = new(survey);

    private NumberParser Numbers => field ??= new(format, Form);

    private TimeParser Times => field ??= new(format, Form);

    /// <summary>Spells a key as the replicas do, so that the rows of one grain have equal keys.</summary>
    /// <param name="type">The type of the grain's keys in its schema.</param>
    public static string ParseKey(Cell cell, string type)
    {
        if (cell.Text is not { Length: > 0 and <= MaxKeyChars } key)
            throw new FormatException($"is no key, which has 1 to {MaxKeyChars} characters.");
        if (type is "string")
            return key;
        var plus = type.Contains('+', StringComparison.Ordinal) ? key.IndexOf('+', StringComparison.Ordinal) : -1;
        var (primary, extension) = plus < 0 ? (key, "") : (key[..plus], key[plus..]);
        if (type.StartsWith("guid", StringComparison.Ordinal))
            return ParseGuid(primary) + extension;
        return long.TryParse(primary, NumberStyles.Integer, CultureInfo.InvariantCulture, out var number)
            ? number.ToString(CultureInfo.InvariantCulture) + extension
            : throw new FormatException("is not a whole number, which this type's keys are.");
    }

    public void Write(Utf8JsonWriter json, Cell cell)
    {
        var type = column.Type.Name;
        var text = (column.IsText || type is "char" ? cell.Text : cell.Text?.Trim()) ?? "";
        if (column.Type.Arguments is not [] || column.Definition is { Kind: SchemaKind.Class } || type is "other")
            WriteJson(json, text, type);
        else if (type is "boolean")
            json.WriteBooleanValue(ParseBoolean(text));
        else
            json.WriteStringValue(ParseString(text, cell.Kind)); // the replicas also read a number from a string
    }

    private static void WriteJson(Utf8JsonWriter json, string text, string type)
    {
        var isList = type is "list" or "set" or "stack";
        try
        {
            var value = JsonElement.Parse(text, new() { AllowDuplicateProperties = false, MaxDepth = MaxJsonDepth });
            if (value.ValueKind is JsonValueKind.Array || (value.ValueKind is JsonValueKind.Object && !isList))
            {
                value.WriteTo(json);
                return;
            }
        }
        catch (Exception malformed) when (malformed is JsonException or InvalidOperationException)
        {
            throw Mismatch(malformed);
        }

        throw Mismatch(null);

        FormatException Mismatch(Exception? cause) =>
            new($"is not JSON such as {(isList ? """["a","b"]""" : """{"a":1}""")}.", cause);
    }

    private bool ParseBoolean(string text) =>
        text.ToUpperInvariant() switch
        {
            _ when text.Equals(format.Booleans?.True, StringComparison.OrdinalIgnoreCase) => true,
            _ when text.Equals(format.Booleans?.False, StringComparison.OrdinalIgnoreCase) => false,
            "TRUE" or "T" or "YES" or "Y" or "1" => true,
            "FALSE" or "F" or "NO" or "N" or "0" => false,
            _ => throw new FormatException(
                "is neither true nor false. Give the file's words, as in --booleans WAHR/FALSCH."
            ),
        };

    private string ParseBytes(string text)
    {
        var digits = text is ['0' or '\\', 'x', .. var rest] ? rest : text;
        var hex =
            digits.Length % 2 == 0 && digits.All(char.IsAsciiHexDigit)
                ? Convert.ToBase64String(Convert.FromHexString(digits))
                : null;
        var base64 = Base64.IsValid(text) ? text : null;
        if (format.IsHex is not { } isHex)
            return Form.Choose(
                ("Base64", base64),
                ("hex", hex),
                "Give --bytes hex or --bytes base64.",
                showsValues: false
            ) ?? throw new FormatException("is neither hex nor Base64.");
        Form.NoteOption(isHex ? "hex" : "Base64");
        return (isHex ? hex : base64) ?? throw new FormatException($"is not {(isHex ? "hex" : "Base64")}.");
    }

    private static string ParseGuid(string text) =>
        Guid.TryParse(text, out var guid) ? $"{guid}" : throw new FormatException("is not a Guid.");

    private string ParseEnum(SchemaLine definition, string text)
    {
        var names = definition.All(SchemaKind.Value).Select(static value => value.Key).ToArray();
        if (names.Contains(text))
            return text;
        // An export writes a value without a name as its number.
        if (Int128.TryParse(text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var number))
            return definition.Kind != SchemaKind.Enum || format.KeepsSuspect
                ? number.ToString(CultureInfo.InvariantCulture)
                : throw new FormatException(
                    $"is none of {string.Join(", ", names)}. To store the number, give --keep-suspect."
                );
        return definition.Kind == SchemaKind.Enum
            ? Find(text)
            : string.Join(", ", text.Split(',', StringSplitOptions.TrimEntries).Select(Find));

        string Find(string word) =>
            names.Contains(word) ? word
            : Array.FindAll(names, name => Column.Normalize(name) == Column.Normalize(word)) is [var only] ? only
            : throw new FormatException($"is none of {string.Join(", ", names)}.");
    }

    private string ParseString(string text, CellKind kind) =>
        column.Type.Name switch
        {
            "string" => text,
            var type when column.Type.IsNumber => Numbers.Parse(text, type, isTyped: kind == CellKind.Number),
            _ when column.Definition is { } values => ParseEnum(values, text),
            var type when TimeParser.Reads(type) => Times.Parse(text, type, isTyped: kind == CellKind.Date),
            "guid" => ParseGuid(text),
            "char" when text.Length != 1 => throw new FormatException("is not one character."),
            "byte[]" => ParseBytes(text),
            "timespan" when !Duration.TryParse(text, out _) => throw new FormatException(
                "is not a duration such as 01:30:00 or, with days, 2.12:00:00."
            ),
            _ => text,
        };
}
