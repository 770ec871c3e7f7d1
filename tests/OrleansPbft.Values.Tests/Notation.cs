using System.Collections;
using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Globalization;
using System.Numerics;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization;
using NodaTime.Text;
using Orleans.Streams;

namespace OrleansPbft.Values.Tests;

/// <summary>
/// Converts between values and text, by reflection and without any of the product's codecs. Two values are the same if
/// they print the same text. The text is the documented JSON of the HTTP API, so it also serves as an HTTP client.
/// </summary>
/// <remarks>Parsing sets fields, and runs no constructor or setter of a generated type.</remarks>
public sealed class Notation(IGrainFactory grains, IStreamProvider streams)
{
    private const BindingFlags Declared =
        BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly;

    private static readonly CultureInfo Invariant = CultureInfo.InvariantCulture;
    private static readonly ConcurrentDictionary<Type, (string Name, FieldInfo Field)[]> Fields = [];

    private static readonly Dictionary<Type, Scalar> Scalars = new[]
    {
        Of(bool.Parse, static value => value ? "true" : "false") with
        {
            IsBare = true,
        },
        Number<byte>(),
        Number<sbyte>(),
        Number<short>(),
        Number<ushort>(),
        Number<int>(),
        Number<uint>(),
        Number<long>(),
        Number<ulong>(),
        Number<Int128>(),
        Number<UInt128>(),
        Number<decimal>(),
        Number<float>(),
        Number<double>("G17"), // .NET's shortest text is the same for some neighbours
        Text<BigInteger>(),
        Text<char>(),
        Text<Guid>(),
        Text<TimeSpan>(),
        Text<DateOnly>("O"),
        Text<TimeOnly>("O"),
        Text<DateTimeOffset>("O"),
        Of(static text => DateTime.Parse(text, Invariant, DateTimeStyles.RoundtripKind), static value => $"{value:O}"),
        Of(static text => text, static value => value),
        Of(Convert.FromBase64String, static value => Convert.ToBase64String(value)),
        Of(static text => new Uri(text, UriKind.RelativeOrAbsolute), static value => value.OriginalString),
        Of(
            static text => new ClientId(UInt128.Parse(text, NumberStyles.HexNumber, Invariant)),
            static id => $"{id.Value:x32}"
        ),
        Of(Commitment.Parse, static commitment => $"{commitment}"),
        Of(InstantPattern.ExtendedIso),
        Of(LocalDatePattern.Iso),
        Of(LocalTimePattern.ExtendedIso),
        Of(LocalDateTimePattern.ExtendedIso),
        Of(OffsetDateTimePattern.Rfc3339),
        Of(YearMonthPattern.Iso),
        Of(OffsetPattern.GeneralInvariant),
        Of(DurationPattern.JsonRoundtrip),
        Of(PeriodPattern.Roundtrip),
    }.ToDictionary(static scalar => scalar.Type);

    public static string Print(Type type, object? value)
    {
        type = Nullable.GetUnderlyingType(type) ?? type;
        return value switch
        {
            null => "null",
            _ when Scalars.TryGetValue(type, out var scalar) => scalar.ToJson(value),
            Enum => Quote(PrintEnum(type, Convert.ToInt64(value, Invariant))),
            IAddressable grain => Quote($"Target/{grain.GetPrimaryKeyString()}"),
            IAsyncStream stream => Quote($"{stream.StreamId.GetNamespace()}/{stream.StreamId.GetKeyAsString()}"),
            Array { Rank: 2 } grid => $"[[{grid.GetLength(0)},{grid.GetLength(1)}],{PrintCollection(type, grid)}]",
            IEnumerable items => PrintCollection(type, items),
            _ => Map(
                FieldsOf(value.GetType())
                    .Select(member => (member.Name, Print(member.Field.FieldType, member.Field.GetValue(value))))
                    .Concat(type.IsAbstract ? [("$type", Quote(NameOf(value.GetType())))] : [])
            ),
        };
    }

    public object? Parse(Type type, string text) => Parse(type, JsonElement.Parse(text));

    internal static string List(IEnumerable<string> items) => $"[{string.Join(',', items)}]";

    internal static string Map(IEnumerable<(string Name, string Value)> members) =>
        $"{{{string.Join(',', members.Select(static member => $"{Quote(member.Name)}:{member.Value}"))}}}";

    private static string Quote(string text) => $"\"{JsonEncodedText.Encode(text)}\"";

    /// <summary>A value of flags means its single flags, whatever their combination is called.</summary>
    private static string PrintEnum(Type type, long number)
    {
        var isFlags = type.IsDefined(typeof(FlagsAttribute));
        var parts = ConstantsOf(type)
            .Where(part => isFlags ? long.IsPow2(part.Value) && (number & part.Value) != 0 : part.Value == number)
            .ToDictionary();
        return parts.Count > 0 && parts.Values.Sum() == number ? string.Join(", ", parts.Keys) : $"{number}";
    }

    private static string PrintCollection(Type type, IEnumerable items)
    {
        var element = ElementOf(type);
        var texts = items.Cast<object>().Select(item => Print(element, item));
        if (type.Name is "ImmutableHashSet`1" or "ImmutableDictionary`2") // only these have no order of their own
            texts = texts.Order(StringComparer.Ordinal);
        var hasTextKeys =
            type.GenericTypeArguments is [{ Name: not ("Boolean" or "Single" or "Double") } key, _]
            && (key.IsEnum || Scalars.ContainsKey(key));
        return hasTextKeys
            ? Map(
                texts
                    .Select(static text => JsonElement.Parse(text))
                    .Select(static entry => ($"{entry.GetProperty("key")}", entry.GetProperty("value").GetRawText()))
            )
            : List(texts);
    }

    private object? Parse(Type type, JsonElement json)
    {
        type = Nullable.GetUnderlyingType(type) ?? type;
        if (json.ValueKind == JsonValueKind.Null)
            return null;
        if (json.ValueKind is not (JsonValueKind.Array or JsonValueKind.Object))
            return ParseScalar(type, $"{json}");
        if (type.IsAssignableTo(typeof(IEnumerable)))
            return type.IsVariableBoundArray ? ParseGrid(type, json) : ParseCollection(type, json);
        if (type.IsAbstract)
            type = type
                .Assembly.GetTypes()
                .Single(derived => derived.BaseType == type && json.GetProperty("$type").ValueEquals(NameOf(derived)));
        var value = RuntimeHelpers.GetUninitializedObject(type);
        foreach (var (name, field) in FieldsOf(type))
            field.SetValue(value, Parse(field.FieldType, json.GetProperty(name)));
        return value;
    }

    private object ParseScalar(Type type, string text)
    {
        if (Scalars.TryGetValue(type, out var scalar))
            return scalar.Parse(text);
        if (type.IsEnum)
            return Enum.ToObject(
                type,
                long.TryParse(text, out var number) ? number : text.Split(", ").Sum(name => ConstantsOf(type)[name])
            );
        var path = text.Split('/', 2);
        return type == typeof(IAsyncStream<int>)
            ? streams.GetStream<int>(path[0], path[1])
            : grains.GetGrain(type, path[1]);
    }

    private Array ParseGrid(Type type, JsonElement json)
    {
        var columns = json[0][1].GetInt32();
        var grid = Array.CreateInstanceFromArrayType(type, json[0][0].GetInt32(), columns);
        foreach (var (index, item) in json[1].EnumerateArray().Index())
            grid.SetValue(Parse(ElementOf(type), item), index / columns, index % columns);
        return grid;
    }

    private object ParseCollection(Type type, JsonElement json)
    {
        var (element, arguments) = (ElementOf(type), type.GenericTypeArguments);
        var parsed =
            json.ValueKind == JsonValueKind.Array
                ? json.EnumerateArray().Select(item => Parse(element, item)).ToArray()
                : [.. json.EnumerateObject().Select(ParseEntry)];
        var items = Array.CreateInstance(element, parsed.Length);
        parsed.CopyTo(items, 0);
        return type.IsArray ? items : CreateCollection(type, items);

        object? ParseEntry(JsonProperty entry) =>
            Activator.CreateInstance(element, ParseScalar(arguments[0], entry.Name), Parse(arguments[1], entry.Value));
    }

    private static object CreateCollection(Type type, Array items)
    {
        var (name, arguments) = (type.Name.Split('`')[0], type.GenericTypeArguments);
        if (name is "Stack" or "ImmutableStack")
            Array.Reverse(items);

        // Woven code sorts strings in this way by itself.
        var sortsStrings = name.Contains("Sorted", StringComparison.Ordinal) && arguments[0] == typeof(string);
        object[] comparer = sortsStrings ? [StringComparer.Ordinal] : [];
        if (type.Namespace == typeof(ImmutableList).Namespace)
        {
            return type
                .Assembly.GetType($"{type.Namespace}.{name}")!
                .GetMethods()
                .Single(method => method.Name == "CreateRange" && method.GetParameters().Length == comparer.Length + 1)
                .MakeGenericMethod(arguments)
                .Invoke(null, [.. comparer, items])!;
        }

        var plain =
            arguments.Length == 2 ? typeof(Dictionary<,>)
            : name is "ISet" or "IReadOnlySet" ? typeof(HashSet<>)
            : typeof(List<>);
        var source = Activator.CreateInstance(plain.MakeGenericType(arguments), [items])!;
        return type.IsInstanceOfType(source) ? source : Activator.CreateInstance(type, [source, .. comparer])!;
    }

    private static Type ElementOf(Type collection) =>
        collection.GetElementType()
        ?? (
            collection.GenericTypeArguments is [var only]
                ? only
                : typeof(KeyValuePair<,>).MakeGenericType(collection.GenericTypeArguments)
        );

    private static Dictionary<string, long> ConstantsOf(Type type) =>
        type.GetFields(BindingFlags.Public | BindingFlags.Static)
            .ToDictionary(NameOf, static field => Convert.ToInt64(field.GetRawConstantValue(), Invariant));

    private static (string Name, FieldInfo Field)[] FieldsOf(Type? type) =>
        type is null
            ? []
            : Fields.GetOrAdd(type, static type =>
                [
                    .. FieldsOf(type.BaseType),
                    .. type.GetFields(Declared).Select(static field => (JsonNameOf(field), field)),
                ]
            );

    private static string JsonNameOf(FieldInfo field)
    {
        var name = field.Name.Split('>')[0].TrimStart('<').Split('_')[^1]; // of <name>k__BackingField, or m_Name
        return NameOf(field.DeclaringType!.GetProperty(name) ?? (MemberInfo)field).ToLowerInvariant();
    }

    private static string NameOf(MemberInfo member) =>
        member.GetCustomAttribute<JsonPropertyNameAttribute>()?.Name
        ?? member.GetCustomAttribute<JsonStringEnumMemberNameAttribute>()?.Name
        ?? member.GetCustomAttribute<AliasAttribute>()?.Alias
        ?? member.Name;

    private static Scalar Number<T>(string? format = null)
        where T : INumber<T> => Text<T>(format) with { IsBare = true };

    private static Scalar Text<T>(string? format = null)
        where T : IParsable<T>, IFormattable =>
        Of(static text => T.Parse(text, Invariant), value => value.ToString(format, Invariant));

    private static Scalar Of<T>(IPattern<T> pattern) => Of(text => pattern.Parse(text).Value, pattern.Format);

    private static Scalar Of<T>(Func<string, T> parse, Func<T, string> print) =>
        new(typeof(T), text => parse(text)!, value => print((T)value));

    private sealed record Scalar(
        Type Type,
        Func<string, object> Parse,
        Func<object, string> Format,
        bool IsBare = false
    )
    {
        public string ToJson(object value) =>
            Format(value) is var text && IsBare && text is not ("NaN" or "Infinity" or "-Infinity")
                ? text
                : Quote(text);
    }
}
