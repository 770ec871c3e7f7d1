using System.Buffers.Text;
using System.Globalization;
using System.Text.Json;
using OrleansPbft.Client;
using OrleansPbft.Services;

namespace OrleansPbft.ClientConsole.Tables;

/// <summary>Converts the cells of one file to the JSON of their columns' types.</summary>
/// <remarks>Each method throws a <see cref="FormatException"/> whose message continues a sentence that begins with the cell.</remarks>
internal sealed class CellParser(TableFormat format, char separator)
{
    private const int MaxKeyChars = 1024;
    private const int MaxJsonDepth = 32; // a value has at most 28 levels

    private readonly NumberParser _numbers = new(format.HasDecimalComma, separator);
    private readonly TimeParser _times = new(format);

    /// <summary>Spells a key as the replicas do, so that the rows of one grain have equal keys.</summary>
    /// <param name="type">The type of the grain's keys in its schema.</param>
    public static string ParseKey(Cell cell, string type)
    {
        if (cell.Text is not { Length: > 0 and <= MaxKeyChars } key)
            throw new FormatException($"is no key, which has 1 to {MaxKeyChars} characters.");
        if (type is "string")
            return cell.IsQuoted || key.AsSpan().Trim().Length == key.Length
                ? key
                : throw new FormatException(
                    "is a key with a space at one end. Remove the space, or put the key in quotes."
                );
        var plus = type.Contains('+', StringComparison.Ordinal) ? key.IndexOf('+', StringComparison.Ordinal) : -1;
        var (primary, extension) = plus < 0 ? (key, "") : (key[..plus], key[plus..]);
        if (type.StartsWith("guid", StringComparison.Ordinal))
            return ParseGuid(primary) + extension;
        return long.TryParse(primary, NumberStyles.Integer, CultureInfo.InvariantCulture, out var number)
            ? number.ToString(CultureInfo.InvariantCulture) + extension
            : throw new FormatException("is not a whole number, which this type's keys are.");
    }

    /// <summary>Applies the choices about apostrophes and null to a cell as the file has it.</summary>
    /// <param name="isText">True if any word could be a value of the column.</param>
    public Cell Unescape(Cell cell, bool isText)
    {
        if (cell.Text is not { } text)
            return cell;
        if (!cell.IsQuoted && text == format.NullWord)
            return default;
        if (!cell.IsQuoted && format.NullWord is null && Cell.IsNullWord(text))
            return isText
                ? throw new FormatException(
                    $"may mean null. If so, give --null '{text}'. If it is text, give --null ''."
                )
                : default;
        if (text is not ['\'', .. var rest] || format.RemovesApostrophes == false)
            return cell;
        return format.RemovesApostrophes is null
                ? throw new FormatException(
                    "begins with an apostrophe, which may only keep it from being a formula. For a table that pbft has written, give --apostrophes remove. Otherwise give --apostrophes keep."
                )
            : rest is "" ? Cell.ObjectMark
            : cell with { Text = rest };
    }

    public void Write(Utf8JsonWriter json, Column column, string cell)
    {
        var type = column.Type.Name;
        var text = column.IsText || type is "char" ? cell : cell.Trim();
        if (column.Type.Arguments is not [] || column.Definition is { Kind: SchemaKind.Class } || type is "other")
            WriteJson(json, text, type);
        else if (type is "boolean")
            json.WriteBooleanValue(ParseBoolean(text));
        else
            json.WriteStringValue(ParseString(column, text)); // the replicas also read a number from a string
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

    private static bool ParseBoolean(string text) =>
        text.ToUpperInvariant() switch
        {
            "TRUE" or "T" or "YES" or "Y" or "1" => true,
            "FALSE" or "F" or "NO" or "N" or "0" => false,
            _ => throw new FormatException("is neither true nor false."),
        };

    private static string ParseGuid(string text) =>
        Guid.TryParse(text, out var guid) ? $"{guid}" : throw new FormatException("is not a Guid.");

    private string ParseEnum(SchemaLine definition, string text)
    {
        var names = definition.All(SchemaKind.Value).Select(static value => value.Key).ToArray();
        if (names.Contains(text))
            return text;
        // A value without a name is written as its number. In a table of other origin, only flags may be a number.
        if (
            (definition.Kind != SchemaKind.Enum || format.RemovesApostrophes == true)
            && Int128.TryParse(text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var number)
        )
            return number.ToString(CultureInfo.InvariantCulture);
        return definition.Kind == SchemaKind.Enum
            ? Find(text)
            : string.Join(", ", text.Split(',', StringSplitOptions.TrimEntries).Select(Find));

        string Find(string word) =>
            names.Contains(word) ? word
            : Array.FindAll(names, name => Column.Normalize(name) == Column.Normalize(word)) is [var only] ? only
            : throw new FormatException($"is none of {string.Join(", ", names)}.");
    }

    private string ParseString(Column column, string text) =>
        column.Type.Name switch
        {
            "string" => text,
            var type when column.Type.IsNumber => _numbers.Parse(text, type),
            _ when column.Definition is { } values => ParseEnum(values, text),
            var type when TimeParser.Reads(type) => _times.Parse(text, type),
            "guid" => ParseGuid(text),
            "char" when text.Length != 1 => throw new FormatException("is not one character."),
            "byte[]" when !Base64.IsValid(text) => throw new FormatException("is not Base64."),
            "timespan" when !Duration.TryParse(text, out _) => throw new FormatException(
                "is not a duration such as 01:30:00 or, with days, 2.12:00:00."
            ),
            _ => text,
        };
}
