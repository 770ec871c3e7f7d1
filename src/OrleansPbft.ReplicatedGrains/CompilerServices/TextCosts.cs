using System.ComponentModel;

namespace OrleansPbft.ReplicatedGrains.CompilerServices;

/// <summary>
/// Charges a grain call's budget of work and memory for a string, before .NET builds the string. See
/// <see cref="Costs"/>.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
[Experimental("PBFT903")]
public static class TextCosts
{
    private const int MaxCharsPerDouble = 320;

    /// <summary>Charges for appending characters to a string.</summary>
    public static void Print<T>(ReadOnlySpan<T> value) => Costs.Text(value.Length);

    /// <summary>Charges for appending characters to a string.</summary>
    public static void Print<T>(Span<T> value) => Costs.Text(value.Length);

    /// <summary>
    /// Charges for converting a value to text. The ToString of an application's type is metered separately, like its
    /// other code.
    /// </summary>
    public static void Print<T>(T value)
    {
        if (CallBudget.Current is null)
            return;
        switch (value)
        {
            case string or StringBuilder or char[]:
                Costs.Text(Sizes.Of(value));
                break;
            case Uri uri:
                Costs.Text(uri.OriginalString.Length);
                break;
            case Capture capture:
                Costs.Text(capture.Length);
                break;
            case JsonElement { ValueKind: not JsonValueKind.Undefined } json:
                Costs.Text(JsonMarshal.GetRawUtf8Value(json).Length);
                break;
            case ReadOnlyMemory<char> text:
                Costs.Text(text.Length);
                break;
            case Memory<char> text:
                Costs.Text(text.Length);
                break;
            case FormattableString text:
                var outer = GrainMeter.Enter(levels: 1);
                Composite(text.Format, text.GetArguments().AsSpan());
                GrainMeter.Leave(outer);
                break;
            case not null when IsKeyValuePair(value.GetType()):
                Print((PartOf(value, "Key"), PartOf(value, "Value")));
                break;
            case BigInteger number:
                Costs.Repeat(Sizes.Of(number), 3); // each byte yields at most three decimal digits
                Costs.Pairs(Sizes.Of(number), Sizes.Of(number));
                break;
            case ITuple tuple:
                var depth = GrainMeter.Enter(levels: 1);
                for (var i = 0; i < tuple.Length; i++)
                    Print(tuple[i]);
                GrainMeter.Leave(depth);
                break;
            case Type type when TypeNames.Visible(type) != type:
                GrainMeter.Refuse(
                    "The call converted the class of a grain reference to a string, which differs between replicas. Use its Name."
                );
                break;
            case Exception:
                GrainMeter.Refuse(
                    "The call converted an exception to a string. Its stack trace differs between replicas. "
                        + "Use its Message, or pass the exception itself to the logger."
                );
                break;
            case not null:
                Costs.Text(value is char ? 1 : GrainPrices.CharsPerNumber);
                break;
        }

        static bool IsKeyValuePair(Type type) =>
            type.IsGenericType && type.GetGenericTypeDefinition() == typeof(KeyValuePair<,>);

        static object? PartOf(object pair, string name) => pair.GetType().GetProperty(name)!.GetValue(pair);
    }

    /// <summary>Charges for the result of a ToString. .NET may copy it, even if the string is not new.</summary>
    public static string? PrintResult(string? text)
    {
        Print(text);
        return text;
    }

    /// <summary>Charges for applying a format such as "D8". Each number in the format is assumed to be a width.</summary>
    public static void Format<T>(string? format, T value)
    {
        if (CallBudget.Current is not null)
            ChargeFormat(format, value);
    }

    /// <summary>Charges for a composite format such as "{0,8:N2}".</summary>
    public static void Composite(string? format, ReadOnlySpan<object?> values)
    {
        if (format is null || CallBudget.Current is null)
            return;
        Costs.Text(format.Length);
        foreach (var range in format.AsSpan().Split('{'))
        {
            var part = format.AsSpan(range);
            var end = part.IndexOf('}');
            if (end > 0)
                ChargeHole(part[..end], values);
        }
    }

    /// <summary>Charges for a composite format with one value, or with an array of values.</summary>
    public static void Composite(string? format, object? values) =>
        Composite(format, values is object?[] array ? new ReadOnlySpan<object?>(array) : [values]);

    /// <summary>Charges for a composite format with two values.</summary>
    public static void Composite(string? format, object? first, object? second) => Composite(format, [first, second]);

    /// <summary>Charges for a composite format with three values.</summary>
    public static void Composite(string? format, object? first, object? second, object? third) =>
        Composite(format, [first, second, third]);

    /// <summary>Wraps a sequence that is to be joined, so that each value is charged as it is enumerated.</summary>
    public static IEnumerable<T>? Join<T>(IEnumerable<T>? values, long separatorSize) =>
        values is null || CallBudget.Current is null ? values : ChargeEach(Sequences.Walk(values)!, separatorSize);

    /// <summary>Charges for joining values.</summary>
    public static void Join<T>(ReadOnlySpan<T> values, long separatorSize)
    {
        if (CallBudget.Current is null)
            return;
        Costs.Repeat(separatorSize + 1, values.Length);
        foreach (var value in values)
            Print(value);
    }

    /// <summary>Charges for joining the values of an array.</summary>
    public static void Join(object? values, long separatorSize) =>
        Join(new ReadOnlySpan<object?>(values as object?[]), separatorSize);

    /// <summary>
    /// Charges for a replacement in a string or a builder. The matches are counted, because short inputs can produce a
    /// very long result.
    /// </summary>
    public static void Replace(object? text, string? oldValue, long newSize)
    {
        if (text is null || string.IsNullOrEmpty(oldValue) || CallBudget.Current is null)
            return;
        Costs.Text(Sizes.Of(text));
        Costs.Pairs(Sizes.Of(text), oldValue.Length);
        var matches = 0;
        var rest = text.ToString().AsSpan();
        int at;
        while ((at = rest.IndexOf(oldValue, StringComparison.OrdinalIgnoreCase)) >= 0)
        {
            matches++;
            rest = rest[(at + oldValue.Length)..];
        }

        Costs.Repeat(newSize, matches);
    }

    private static IEnumerable<T> ChargeEach<T>(IEnumerable<T> values, long separatorSize)
    {
        foreach (var value in values)
        {
            Costs.Text(separatorSize);
            Print(value);
            yield return value;
        }
    }

    private static void ChargeHole(ReadOnlySpan<char> hole, ReadOnlySpan<object?> values)
    {
        var indexEnd = hole.IndexOfAny(',', ':');
        if (indexEnd < 0)
            indexEnd = hole.Length;
        if (!int.TryParse(hole[..indexEnd], out var index) || index < 0 || index >= values.Length)
            return;
        Print(values[index]);
        ChargeFormat(hole[indexEnd..], values[index]);
    }

    private static void ChargeFormat<T>(ReadOnlySpan<char> format, T value)
    {
        var (sum, number) = (0L, 0L);
        foreach (var character in format)
        {
            if (char.IsAsciiDigit(character))
                number = Math.Min((number * 10) + character - '0', int.MaxValue);
            else
                (sum, number) = (sum + number, 0);
        }

        Costs.Text(format.Length + sum + number + (value is double && !format.IsEmpty ? MaxCharsPerDouble : 0));
        if (
            value is DateTime { Kind: not DateTimeKind.Utc }
            && (format.Contains('z') || format is "U" or [.., ':', 'U'])
        )
        {
            GrainMeter.Refuse(
                "The call formatted a DateTime with the machine's time zone. Use a DateTimeOffset, or a time in UTC."
            );
        }
    }
}
