using System.Reflection;
using System.Runtime.CompilerServices;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>A value of NodaTime, in its pattern for ISO 8601. It uses reflection, so that nobody else needs that package.</summary>
internal sealed class NodaTimeCodec : TextCodec
{
    public const string Library = "NodaTime";

    private const int StepsPerText = 100;

    private static readonly ConditionalWeakTable<Type, Codec> Known = [];

    /// <summary>For each type, the static property of its pattern class.</summary>
    private static readonly Dictionary<string, string> Patterns = new(StringComparer.Ordinal)
    {
        ["Duration"] = "JsonRoundtrip",
        ["Instant"] = "ExtendedIso",
        ["LocalDate"] = "Iso",
        ["LocalDateTime"] = "ExtendedIso",
        ["LocalTime"] = "ExtendedIso",
        ["Offset"] = "GeneralInvariant",
        ["OffsetDateTime"] = "Rfc3339",
        ["Period"] = "Roundtrip",
        ["YearMonth"] = "Iso",
    };

    private readonly object _pattern;
    private readonly MethodInvoker _format;
    private readonly MethodInvoker _parse;
    private readonly PropertyInfo _success;
    private readonly PropertyInfo _value;

    private NodaTimeCodec(Type type, string name)
        : base(type)
    {
        var pattern = type.Assembly.GetType($"{Library}.Text.{type.Name}Pattern", throwOnError: true)!;
        var parse = pattern.GetMethod("Parse", [typeof(string)])!;
        _pattern = pattern.GetProperty(name)!.GetValue(null)!;
        (_format, _parse) = (MethodInvoker.Create(pattern.GetMethod("Format", [type])!), MethodInvoker.Create(parse));
        (_success, _value) = (parse.ReturnType.GetProperty("Success")!, parse.ReturnType.GetProperty("Value")!);
    }

    public static Codec Create(Type type) =>
        Known.GetValue(type, static type =>
            Patterns.TryGetValue(type.Name, out var name)
                ? new NodaTimeCodec(type, name)
                : new UnsupportedCodec(
                    type,
                    $"Keep its parts instead, such as the id of a zone. These types of NodaTime can be kept: {string.Join(", ", Patterns.Keys)}."
                )
        );

    /// <summary>True for the types whose texts are in the order of their values, from the year 0 on.</summary>
    public static bool IsOrdered(Type type) =>
        type is { Namespace: Library, Name: "Instant" or "LocalDate" or "LocalDateTime" or "LocalTime" or "YearMonth" };

    /// <summary>Without the Z, a time sorts before those that add a fraction to it.</summary>
    public static string ToOrderedText(object value) =>
        ((NodaTimeCodec)Create(value.GetType())).Print(value).TrimEnd('Z');

    protected override string Format(object value)
    {
        var text = Print(value);
        return value.Equals(Parse(text))
            ? text
            : throw new CodecException("would be read back as another value. Use the ISO calendar.");
    }

    protected override object? Parse(ValueReader reader, string text) => Parse(text);

    private string Print(object value)
    {
        GrainMeter.Charge(StepsPerText);
        return (string)_format.Invoke(_pattern, value)!;
    }

    private object? Parse(string text)
    {
        GrainMeter.Charge(StepsPerText);
        var result = _parse.Invoke(_pattern, text);
        return _success.GetValue(result) is true ? _value.GetValue(result) : null;
    }
}
