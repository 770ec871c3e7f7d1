namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Creates the codecs for NodaTime, which use its patterns for ISO 8601. The patterns are found by reflection, so that
/// nobody else needs that package.
/// </summary>
internal static class NodaTimeCodec
{
    public const string Library = "NodaTime";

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

    public static Codec Create(Type type) =>
        Known.GetValue(type, static type =>
            Patterns.TryGetValue(type.Name, out var name)
                ? Codecs.Make(
                    typeof(PatternCodec<,>),
                    [
                        type,
                        type
                            .Assembly.GetType($"{Library}.Text.ParseResult`1", throwOnError: true)!
                            .MakeGenericType(type),
                    ],
                    name
                )
                : Codecs.Unsupported(
                    type,
                    $"Keep its parts instead, such as the id of a zone. These types of NodaTime can be kept: {string.Join(", ", Patterns.Keys)}."
                )
        );

    public static bool IsFor(Type type) => type.Assembly.GetName().Name == Library && !type.IsEnum && !type.IsArray;

    /// <summary>True for the types whose texts are in the order of their values, from the year 0 on.</summary>
    public static bool IsOrdered(Type type) =>
        type is { Namespace: Library, Name: "Instant" or "LocalDate" or "LocalDateTime" or "LocalTime" or "YearMonth" };

    /// <summary>Without the Z, a time sorts before those that add a fraction to it.</summary>
    public static string ToOrderedText(object value) => ((IPrinter)Create(value.GetType())).Print(value).TrimEnd('Z');

    private interface IPrinter
    {
        string Print(object value);
    }

    /// <typeparam name="T">The type of NodaTime.</typeparam>
    /// <typeparam name="TResult">NodaTime's <c>ParseResult</c> of that type.</typeparam>
    private sealed class PatternCodec<T, TResult> : ScalarCodec<T>, IPrinter
    {
        private readonly Func<T, string> _format;
        private readonly Func<string, TResult> _parse;
        private readonly Func<TResult, bool> _isSuccess = GetterOf<bool>("Success");
        private readonly Func<TResult, T> _valueOf = GetterOf<T>("Value");

        public PatternCodec(string name)
        {
            var patterns = Type.Assembly.GetType($"{Library}.Text.{Type.Name}Pattern", throwOnError: true)!;
            var pattern = patterns.GetProperty(name)!.GetValue(null);
            _format = patterns.GetMethod("Format", [Type])!.CreateDelegate<Func<T, string>>(pattern);
            _parse = patterns.GetMethod("Parse", [typeof(string)])!.CreateDelegate<Func<string, TResult>>(pattern);
        }

        public override string Format(T value)
        {
            GrainMeter.Charge(2 * GrainPrices.StepsPerDateText);
            var text = _format(value);
            return
                _parse(text) is var result
                && _isSuccess(result)
                && EqualityComparer<T>.Default.Equals(_valueOf(result), value)
                ? text
                : throw new CodecException("would be read back as another value. Use the ISO calendar.");
        }

        public override T Parse(ValueReader reader, string text)
        {
            GrainMeter.Charge(GrainPrices.StepsPerDateText);
            return _parse(text) is var result && _isSuccess(result) ? _valueOf(result) : throw Mismatch();
        }

        public string Print(object value)
        {
            GrainMeter.Charge(GrainPrices.StepsPerDateText);
            return _format((T)value);
        }

        private static Func<TResult, TValue> GetterOf<TValue>(string property) =>
            typeof(TResult).GetProperty(property)!.GetMethod!.CreateDelegate<Func<TResult, TValue>>();
    }
}
