using System.Collections;
using System.Collections.Concurrent;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using OrleansPbft.Core;

namespace OrleansPbft.Services;

#pragma warning disable PBFT011 // reflection over the same build finds the same members everywhere

/// <summary>
/// Checks that a value survives JSON: it reads the JSON back, and compares the copy with the value, field by field (ADR
/// 0040).
/// </summary>
/// <remarks>
/// All replicas would lose the same, so no comparison between them could notice. The messages are the same at every
/// replica.
/// </remarks>
internal sealed class RoundTrip
{
    private const int MaxDepth = 4 * LimitedJson.MaxDepth; // private fields can nest deeper than the JSON does

    private static readonly ConcurrentDictionary<Type, Shape> Shapes = new();

    // Each object that was met, with its copy, and whether the member that held it lets code change it.
    private readonly Dictionary<object, (object Copy, bool IsWritable)> _seen = new(ReferenceEqualityComparer.Instance);

    /// <summary>Refuses a value that would be read back as something else, or not at all.</summary>
    /// <param name="value">The value.</param>
    /// <param name="json">What was written of it; empty to write it here.</param>
    /// <param name="options">How it is written and read.</param>
    /// <param name="what">Begins the message, such as "The result".</param>
    /// <param name="key">Continues <paramref name="what"/>.</param>
    /// <exception cref="OperationRejectedException">Something would be lost. The message names the member.</exception>
    public static void Require<T>(
        T value,
        ReadOnlySpan<byte> json,
        JsonSerializerOptions options,
        string what,
        string key = ""
    )
    {
        var contract = (JsonTypeInfo<T>)options.GetTypeInfo(typeof(T));
        // A number, a date or raw JSON.
        if (contract.Kind == JsonTypeInfoKind.None && value is not (string or char))
            return;
        if (json.IsEmpty)
            json = JsonSerializer.SerializeToUtf8Bytes(value, contract);
        Loss? loss;
        try
        {
            loss = new RoundTrip().Compare(value, JsonSerializer.Deserialize(json, contract), typeof(T), depth: 0);
        }
        catch (JsonException) when (json.IndexOf("\\uFFFD"u8) >= 0)
        {
            throw new OperationRejectedException(
                $"{what}{key} cannot be kept: it has two equal names, perhaps because a surrogate pair in them was cut."
            );
        }
        catch (Exception failure) when (!ReplicatedState.IsOfThisMachine(failure))
        {
            throw new OperationRejectedException(
                $"{what}{key} could not be read again: {failure.GetType().Name}. Each class in it needs a public constructor without parameters, or just one whose "
                    + "parameters are named like its properties. Its setters must accept what its getters return, in any order.",
                failure
            );
        }

        if (loss is not null)
            throw new OperationRejectedException(
                $"{what}{key} cannot be kept: {typeof(T).Name.Split('`')[0]}{loss.Path} {loss.Problem}"
            );
    }

    /// <summary>
    /// Lists the instance fields of a type and its base types that should survive, with the names that people know them
    /// by.
    /// </summary>
    /// <remarks><c>[JsonIgnore]</c> and <c>[NonSerialized]</c> say that a member need not.</remarks>
    private static IEnumerable<(FieldInfo Field, string Name)> FieldsOf(Type type)
    {
        const BindingFlags Own =
            BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly;
        for (var owner = type; owner is not null; owner = owner.BaseType)
        {
            foreach (var field in owner.GetFields(Own).OrderBy(static field => field.MetadataToken))
            {
                // The compiler's field for a property or parameter.
                var name = field.Name[0] == '<' ? field.Name[1..field.Name.LastIndexOf('>')] : field.Name;
                var member = Array.Find(owner.GetProperties(Own), property => property.Name == name)
                    ?? (MemberInfo)field;
                var isIgnored =
                    member.GetCustomAttribute<JsonIgnoreAttribute>()?.Condition == JsonIgnoreCondition.Always
                    || field.IsDefined(typeof(NonSerializedAttribute));
                if (!isIgnored)
                    yield return (field, name);
            }
        }
    }

    /// <summary>True for a type that is part of .NET.</summary>
    private static bool IsOfRuntime(Type type) =>
        type.Assembly.GetName().Name!.StartsWith("System.", StringComparison.Ordinal);

    private Loss? Compare(object? value, object? copy, Type declared, int depth)
    {
        if (
            ReferenceEquals(value, copy)
            || copy is JsonElement { ValueKind: not JsonValueKind.Undefined } or JsonNode or JsonDocument
        )
            return null;
        if (value is null || copy is null || depth == MaxDepth)
            return Loss.Changed;
        var shape = ShapeOf(value.GetType());
        if (shape.IsScalar && value.Equals(copy))
            return null;
        if (shape.IsScalar)
            return value is string or char && copy.ToString()!.Contains('\uFFFD', StringComparison.Ordinal)
                ? Loss.NotUnicode
                : Loss.Changed;
        if (value.GetType() != copy.GetType() && !(shape.IsPlainCollection && copy is IEnumerable))
            return Loss.OfType(value.GetType(), copy.GetType());
        if (!value.GetType().IsValueType)
        {
            var isWritable = !ShapeOf(declared).IsReadOnlyView;
            if (_seen.TryGetValue(value, out var before))
            {
                if (ReferenceEquals(before.Copy, copy))
                    return null;
                if ((isWritable || before.IsWritable) && (shape.IsMutable || value is Array { Length: > 0 }))
                    return Loss.Shared;
            }

            _seen[value] = (copy, isWritable);
        }

        if (BytesOf(value) is { } bytes)
            return BytesOf(copy) is { } copied && bytes.Span.SequenceEqual(copied.Span)
                ? null
                : CompareElements(value, copy, shape, depth);
        if (value is IEnumerable && CompareElements(value, copy, shape, depth) is { } inElements)
            return inElements;
        foreach (var (field, name) in shape.Fields)
        {
            if (Compare(field.GetValue(value), field.GetValue(copy), field.FieldType, depth + 1) is { } loss)
                return loss.In("." + name);
        }

        return null;
    }

    private Loss? CompareElements(object value, object copy, Shape shape, int depth)
    {
        if (value is not IEnumerable elements)
            return Loss.Changed;
        if (
            shape.Comparer?.GetValue(value) is { } comparer
            && ShapeOf(copy.GetType()).Comparer?.GetValue(copy) is { } copied
            && !comparer.Equals(copied)
            && !(comparer.Equals(StringComparer.Ordinal) && copied.Equals(EqualityComparer<string>.Default))
        )
        {
            return Loss.OfComparer;
        }

        var copies = ((IEnumerable)copy).GetEnumerator();
        foreach (var element in elements)
        {
            if (!copies.MoveNext())
                return Loss.Changed;
            if (Compare(element, copies.Current, shape.Element, depth + 1) is { } loss)
                return loss.In("[]");
        }

        return copies.MoveNext() ? Loss.Changed : null;
    }

    private static ReadOnlyMemory<byte>? BytesOf(object value) =>
        value switch
        {
            byte[] bytes => bytes,
            Memory<byte> bytes => bytes,
            ReadOnlyMemory<byte> bytes => bytes,
            _ => default(ReadOnlyMemory<byte>?),
        };

#pragma warning disable PBFT009 // a cache of what is the same everywhere
    private static Shape ShapeOf(Type type) => Shapes.GetOrAdd(type, static type => new(type));
#pragma warning restore PBFT009

    /// <summary>What the comparison needs to know of a type.</summary>
    private sealed class Shape
    {
        public Shape(Type type)
        {
            var isCollection = type != typeof(string) && type.IsAssignableTo(typeof(IEnumerable));
            var fields = FieldsOf(type).ToArray();
            var hasEquality =
                type.GetMethod(nameof(Equals), [typeof(object)])?.DeclaringType == type && type != typeof(object);
            IsScalar = type.IsEnum || (hasEquality && !isCollection && !type.IsGenericType && IsOfRuntime(type));
            IsPlainCollection = isCollection && (type.IsArray || IsInternal(type));
            IsReadOnlyView =
                type.IsInterface
                && (
                    type.Name.StartsWith("IReadOnly", StringComparison.Ordinal)
                    || type.Name.StartsWith("IEnumerable", StringComparison.Ordinal)
                );
            IsMutable = fields.Any(static one => !one.Field.IsInitOnly);
            Fields = isCollection ? [.. fields.Where(static one => !IsInternal(one.Field.DeclaringType!))] : fields;
            Element = type.GetInterfaces()
                .FirstOrDefault(static one =>
                    one.IsGenericType && one.GetGenericTypeDefinition() == typeof(IEnumerable<>)
                )
                ?.GenericTypeArguments[0]
                ?? typeof(object);
            Comparer = isCollection
                ? Array.Find(type.GetProperties(), static one => one.Name is "Comparer" or "KeyComparer")
                : null;

            static bool IsInternal(Type type) =>
                IsOfRuntime(type) || type.IsDefined(typeof(CompilerGeneratedAttribute));
        }

        /// <summary>True if <see cref="object.Equals(object)"/> compares all of it.</summary>
        public bool IsScalar { get; }

        /// <summary>
        /// True for a collection that is nothing but its elements, so that another one with the same elements will do.
        /// </summary>
        public bool IsPlainCollection { get; }

        /// <summary>True for an interface through which a collection cannot be changed.</summary>
        public bool IsReadOnlyView { get; }

        public bool IsMutable { get; }

        public (FieldInfo Field, string Name)[] Fields { get; }

        public Type Element { get; }

        public PropertyInfo? Comparer { get; }
    }

    /// <summary>What would be lost, and where.</summary>
    private sealed record Loss(string Problem, string Path = "")
    {
        public static Loss Changed { get; } =
            new(
                "would be read back as another value. Keep it in a property with a public getter and setter, of a type such as a number, a string, a record or a List. "
                    + "If it is skipped when it has its type's default, give it no other initial value."
            );

        public static Loss NotUnicode { get; } = new("is not valid Unicode, perhaps because a surrogate pair was cut.");

        public static Loss Shared { get; } =
            new(
                "is an object that another member holds too, and would be read back as two. Keep it in one place, or copy it. "
                    + "A record's 'with' shares its lists, so declare those as IReadOnlyList or ImmutableList."
            );

        public static Loss OfComparer { get; } =
            new("has a comparer, which is not kept. Use the default comparer, and normalize the keys.");

        public static Loss OfType(Type value, Type copy) =>
            new(
                $"is a {value.Name}, and would be read back as a {copy.Name}. Use that type, or give it [JsonDerivedType(typeof({value.Name}), \"name\")]."
            );

        public Loss In(string member) => this with { Path = member + Path };
    }
}
