using System.Collections.Immutable;
using System.Reflection;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using OrleansPbft.Client;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Which types may be in a state, an argument or a result: those of which equal contents have equal bytes at every
/// replica, and whose fields JSON can keep.
/// </summary>
/// <remarks>It refuses at the start what a type alone shows. <see cref="RoundTrip"/> checks each value.</remarks>
internal static class SerializationValidator
{
    private static readonly HashSet<Type> Values =
    [
        typeof(bool),
        typeof(byte),
        typeof(sbyte),
        typeof(short),
        typeof(ushort),
        typeof(int),
        typeof(uint),
        typeof(long),
        typeof(ulong),
        typeof(Int128),
        typeof(UInt128),
        typeof(float),
        typeof(double),
        typeof(decimal),
        typeof(char),
        typeof(string),
        typeof(Guid),
        typeof(TimeSpan),
        typeof(DateTimeOffset),
        typeof(DateOnly),
        typeof(TimeOnly),
        typeof(Uri),
        typeof(byte[]),
    ];

    private static readonly HashSet<Type> Collections =
    [
        typeof(List<>),
        typeof(IList<>),
        typeof(IReadOnlyList<>),
        typeof(Dictionary<,>),
        typeof(HashSet<>),
        typeof(Queue<>),
        typeof(ImmutableArray<>),
        typeof(ImmutableList<>),
    ];

    /// <returns>A line for each record and enum in the type, with all that decides how it is written.</returns>
    /// <exception cref="NotSupportedException">The message has the path to the type that is refused.</exception>
    /// <param name="type">The type.</param>
    /// <param name="path">Where it is.</param>
    /// <param name="isExact">True if no derived type can be there.</param>
    public static IEnumerable<string> Check(Type type, string path, bool isExact = false)
    {
        var seen = new HashSet<Type>();
        Check(type, path, seen, isExact);
        return seen.Select(GrainClient.Json.GetTypeInfo)
            .Where(static json => json.Kind == JsonTypeInfoKind.Object || json.Type.IsEnum)
            .Select(ShapeOf);
    }

    /// <summary>The type as people write it.</summary>
    public static string Describe(Type type)
    {
        if (Nullable.GetUnderlyingType(type) is { } value)
            return Describe(value) + "?";
        if (type.IsArray)
            return Describe(type.GetElementType()!) + "[]";
        return type.IsGenericType
            ? $"{type.Name[..type.Name.IndexOf('`', StringComparison.Ordinal)]}<{string.Join(", ", type.GenericTypeArguments.Select(Describe))}>"
            : type.Name;
    }

    private static void Check(Type type, string path, HashSet<Type> seen, bool isExact = false)
    {
        type = Nullable.GetUnderlyingType(type) ?? type;
        if (Values.Contains(type) || !seen.Add(type) || type.IsEnum)
            return;
        var json = GrainClient.Json.GetTypeInfo(type);
        var isKnown = json.Kind switch
        {
            JsonTypeInfoKind.Object => type != typeof(object)
                && !(type.IsInterface || type.IsAbstract && json.PolymorphismOptions is null),
            JsonTypeInfoKind.None => false, // a converter of its own may write anything
            _ => type.IsArray || (type.IsGenericType && Collections.Contains(type.GetGenericTypeDefinition())),
        };
        if (!isKnown)
        {
            throw new NotSupportedException(
                $"{path} is of the type {Describe(type)}, which replicas could write differently. "
                    + (
                        type == typeof(DateTime)
                            ? "Use DateTimeOffset."
                            : "Use a record, a List or a Dictionary of plain values."
                    )
            );
        }

        if (
            json.Kind == JsonTypeInfoKind.Object
            && RoundTrip.IsOfRuntime(type)
            && !(type.IsGenericType && type.GetGenericTypeDefinition() == typeof(KeyValuePair<,>))
        )
        {
            throw new NotSupportedException(
                $"{path} is of the type {Describe(type)}, whose value would not be kept. Use a number, a string or a record of your own."
            );
        }

        if (
            !isExact
            && json is { Kind: JsonTypeInfoKind.Object, PolymorphismOptions: null }
            && Array.Find(type.Assembly.GetTypes(), one => one.BaseType == type) is { } heir
        )
        {
            throw new NotSupportedException(
                $"{path} can be a {Describe(heir)}, of which only the {Describe(type)} would be written. "
                    + $"Add [JsonDerivedType(typeof({Describe(heir)}), \"name\")] to {Describe(type)}, or seal it."
            );
        }

        if (json.KeyType is { } key)
            Check(key, path + "[key]", seen);
        if (json.ElementType is { } element)
            Check(element, path + "[]", seen);
        foreach (var property in json.Properties)
        {
            if (property is { Get: null, Set: null })
                continue; // [JsonIgnore]
            if (property.CustomConverter is not null)
                throw new NotSupportedException(
                    $"{path}.{property.Name} has a converter, which may write anything. Remove it."
                );
            if (IsLost(property))
                throw new NotSupportedException(
                    $"{path}.{property.Name} is written, but cannot be read again. Give it a public setter."
                );
            Check(property.PropertyType, $"{path}.{property.Name}", seen);
        }

        if (
            json.Kind == JsonTypeInfoKind.Object
            && type.GetFields(BindingFlags.Public | BindingFlags.Instance) is [var field, ..]
        )
        {
            throw new NotSupportedException(
                $"{path}.{field.Name} is a field, which is not written. Make it a property."
            );
        }

        if (json.Kind == JsonTypeInfoKind.Object && !type.IsAbstract && FindHiddenField(json) is { } hidden)
        {
            throw new NotSupportedException(
                $"{path}.{hidden} would not be kept. Make it a property with a public getter and setter. If it is only a cache, mark the field [NonSerialized]."
            );
        }

        foreach (var derived in json.PolymorphismOptions?.DerivedTypes ?? [])
        {
            if (derived.TypeDiscriminator is null && derived.DerivedType != type)
            {
                throw new NotSupportedException(
                    $"{path} can be a {Describe(derived.DerivedType)}, which would be read back as a {Describe(type)}. Give its [JsonDerivedType] a name as second argument."
                );
            }

            Check(derived.DerivedType, $"{path} ({derived.DerivedType.Name})", seen);
        }
    }

    private static string ShapeOf(JsonTypeInfo json)
    {
        var members = json.Type.IsEnum
            ? Enum.GetValues(json.Type)
                .Cast<Enum>()
                .Select(value => $"{JsonSerializer.SerializeToElement(value, json)} = {value:D}")
            : json
                .Properties.Where(static one => one is not { Get: null, Set: null })
                .Select(static one =>
                    $"{(one.IsRequired ? "required " : "")}{one.Name}: {Describe(one.PropertyType)}{(one.IsGetNullable && !one.PropertyType.IsValueType ? "?" : "")}"
                );
        var heirs = json.PolymorphismOptions?.DerivedTypes.Select(static one =>
            $" or {one.TypeDiscriminator}: {Describe(one.DerivedType)}"
        );
        return $"{Describe(json.Type)} {{ {string.Join(", ", members)} }}{string.Concat(heirs ?? [])}";
    }

    /// <summary>
    /// Names a field that no member of the JSON can fill. A setter with a body may fill any field, so only its values
    /// can tell.
    /// </summary>
    private static string? FindHiddenField(JsonTypeInfo json)
    {
        var fields = RoundTrip.FieldsOf(json.Type).Select(static one => one.Name).ToArray();
        var filled = json
            .Properties.Where(static one => one is not { Set: null, AssociatedParameter: null })
            .Select(static one => ((MemberInfo)one.AttributeProvider!).Name)
            .ToArray();
        return filled.Except(fields).Any() ? null : fields.Except(filled).FirstOrDefault();
    }

    /// <summary>
    /// True for a property that keeps a value but has neither a public setter nor a parameter of the constructor.
    /// </summary>
    private static bool IsLost(JsonPropertyInfo property) =>
        property is { Set: null, AssociatedParameter: null, AttributeProvider: PropertyInfo declared }
        && declared.DeclaringType!.GetField(
            $"<{declared.Name}>k__BackingField",
            BindingFlags.NonPublic | BindingFlags.Instance
        )
            is not null;
}
