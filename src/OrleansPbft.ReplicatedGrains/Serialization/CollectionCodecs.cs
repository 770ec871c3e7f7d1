using System.Collections.Immutable;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json;
using OrleansPbft.ReplicatedGrains.CompilerServices;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>A collection of .NET, which is nothing but its elements in their order.</summary>
/// <param name="created">The type that it is read back as.</param>
/// <typeparam name="TKey">What its comparer compares, if it has one.</typeparam>
internal abstract class CollectionCodec<TKey>(Type type, Type created) : Codec(type)
{
    private readonly bool _isView =
        type.IsInterface
        && (
            type.Name.StartsWith("IReadOnly", StringComparison.Ordinal)
            || type.Name.StartsWith("IEnumerable", StringComparison.Ordinal)
        );
    private readonly PropertyInfo? _comparer = ComparerOf(created);

    /// <summary>The order of a sorted collection. Strings are ordinal, as they are everywhere in a grain.</summary>
    protected static IComparer<TKey> Order => OrdinalComparer<TKey>.Simplest;

    /// <summary>Refuses a collection that would behave otherwise when it is read back.</summary>
    protected void Check(ValueWriter writer, object value)
    {
        var actual = value.GetType();
        var isDurable = actual.Assembly == typeof(EntryTable).Assembly;
        var isPlain =
            actual.IsArray
            || isDurable
            || TypeNames.IsOfPlatform(actual)
            || actual.IsDefined(typeof(CompilerGeneratedAttribute));
        if (actual != created && !(_isView ? isPlain : Type.IsInterface && actual.IsArray))
            throw new CodecException(
                $"is a {TypeNames.Describe(actual)}, and would be read back as a {TypeNames.Describe(created)}. Use that type."
            );
        if (
            writer.IsStored
            && (
                isDurable
                || value is System.Collections.IEnumerator
                || actual.Namespace is "System.Linq" or "System.Collections.ObjectModel"
                || actual.Name is "KeyCollection" or "ValueCollection"
            )
        )
            throw new CodecException(
                "is a query or a view of another collection, and would be read back as a copy. Compute it in a property, or keep ToList()."
            );
        // A client's code is not woven, so an argument may have the default, culture-dependent comparer.
        var comparer = (actual == created ? _comparer : ComparerOf(actual))?.GetValue(value);
        if (comparer is not null && !IsDefault(comparer, writer.IsStored))
            throw new CodecException(
                "has a comparer, which is not kept. Use the default comparer, and normalize the keys."
            );
        // Keys that were changed in place may have become equal.
        writer.ReadingRunsCode |= _comparer is not null && typeof(TKey) != typeof(string) && !typeof(TKey).IsPrimitive;
        if (value is not Array { Length: 0 } && actual.Namespace != typeof(ImmutableList).Namespace)
            writer.Own(value, isWritable: !_isView);
    }

    protected static CodecException Duplicate() => new("has two equal keys.");

    private static PropertyInfo? ComparerOf(Type type) =>
        Array.Find(type.GetProperties(), static one => one.Name is "Comparer" or "KeyComparer");

    private static bool IsDefault(object comparer, bool isStored) =>
        comparer == EqualityComparer<TKey>.Default
        || comparer == Order
        || comparer == OrdinalComparer<TKey>.Instance
        || (comparer == Comparer<TKey>.Default && (!isStored || typeof(TKey) != typeof(string)));
}

/// <summary>A list, a set, a queue or the like, as a JSON array.</summary>
internal sealed class SequenceCodec<T>(Type type, Type created, Codecs codecs) : CollectionCodec<T>(type, created)
{
    private readonly Func<List<T>, IReadOnlyCollection<T>> _create = created.Name.Split('`')[0] switch
    {
        nameof(List<>) => static items => items,
        nameof(HashSet<>) => static items => items.Aggregate(new HashSet<T>(), Added),
        nameof(SortedSet<>) => static items => items.Aggregate(new SortedSet<T>(Order), Added),
        nameof(Queue<>) => static items => new Queue<T>(items),
        nameof(Stack<>) => static items => new Stack<T>(Enumerable.Reverse(items)),
        nameof(LinkedList<>) => static items => new LinkedList<T>(items),
        nameof(ImmutableArray) => static items => items.ToImmutableArray(),
        nameof(ImmutableList) => static items => items.ToImmutableList(),
        _ => static items => items.ToArray(),
    };

    private readonly long _elementBytes =
        created.IsArray
        || created.Name.Split('`')[0] is nameof(List<>) or nameof(Queue<>) or nameof(Stack<>) or nameof(ImmutableArray)
            ? MemorySize.InList(MemorySize.OfValue(typeof(T)))
            : MemorySize.InNode(MemorySize.OfValue(typeof(T)));

    private Codec Element => field ??= codecs.Of(typeof(T));

    public override IEnumerable<(string Step, Codec Codec)> Children => [("[]", Element)];

    public override void Write(ValueWriter writer, object value)
    {
        if (value is ImmutableArray<T> { IsDefault: true })
            throw new CodecException("is an ImmutableArray that was never assigned. Initialize it with [].");
        Check(writer, value);
        writer.Json.WriteStartArray();
        foreach (var element in (IEnumerable<T>)value)
        {
            writer.RequireMemory(_elementBytes);
            writer.Write(Element, element, "[]");
        }

        writer.Json.WriteEndArray();
    }

    public override object Read(ValueReader reader, ref Utf8JsonReader json)
    {
        Require(json.TokenType == JsonTokenType.StartArray);
        List<T> items = [];
        while (json.Read() && json.TokenType != JsonTokenType.EndArray)
        {
            GrainMeter.Allocate(_elementBytes);
            items.Add((T)reader.Read(Element, ref json, "[]")!);
        }

        return _create(items);
    }

    private static TSet Added<TSet>(TSet set, T item)
        where TSet : ISet<T> => set.Add(item) ? set : throw Duplicate();
}

/// <summary>A dictionary: a JSON object if its keys are strings or numbers, and otherwise an array of pairs.</summary>
internal sealed class DictionaryCodec<TKey, TValue>(Type type, Type created, Codecs codecs)
    : CollectionCodec<TKey>(type, created)
    where TKey : notnull
{
    private readonly Func<IDictionary<TKey, TValue>> _create = created.Name.Split('`')[0] switch
    {
        nameof(SortedDictionary<,>) => static () => new SortedDictionary<TKey, TValue>(Order),
        nameof(SortedList<,>) => static () => new SortedList<TKey, TValue>(Order),
        _ => static () => new Dictionary<TKey, TValue>(),
    };

    private readonly long _entryBytes = MemorySize.InNode(MemorySize.OfValue(typeof(KeyValuePair<TKey, TValue>)));

    private Codec Key => field ??= codecs.Of(typeof(TKey));

    private Codec Value => field ??= codecs.Of(typeof(TValue));

    private Codec Pair => field ??= codecs.Of(typeof(KeyValuePair<TKey, TValue>));

    public override IEnumerable<(string Step, Codec Codec)> Children => [("[key]", Key), ("[]", Value)];

    public override void Write(ValueWriter writer, object value)
    {
        Check(writer, value);
        var entries = (IEnumerable<KeyValuePair<TKey, TValue>>)value;
        if (Key.Token == JsonValueKind.Undefined)
        {
            writer.Json.WriteStartArray();
            foreach (var entry in entries)
            {
                writer.RequireMemory(_entryBytes);
                writer.Write(Pair, entry, "[]");
            }

            writer.Json.WriteEndArray();
            return;
        }

        // Different keys of other types than string may be written alike, and could then not be read.
        var names = typeof(TKey) == typeof(string) ? null : new HashSet<string>(StringComparer.Ordinal);
        writer.Json.WriteStartObject();
        foreach (var (key, element) in entries)
        {
            var name = NameOf(key);
            if (names?.Add(name) == false)
                throw Duplicate();
            writer.RequireSize(name.Length);
            writer.RequireMemory(_entryBytes + (key is string ? 0 : TokenBytes + Key.Bytes));
            writer.Json.WritePropertyName(name);
            writer.Write(Value, element, "[]");
        }

        writer.Json.WriteEndObject();
    }

    public override object Read(ValueReader reader, ref Utf8JsonReader json)
    {
        var hasPairs = Key.Token == JsonValueKind.Undefined;
        Require(json.TokenType == (hasPairs ? JsonTokenType.StartArray : JsonTokenType.StartObject));
        var dictionary = _create();
        while (json.Read() && json.TokenType is not (JsonTokenType.EndArray or JsonTokenType.EndObject))
        {
            var (key, value) = hasPairs
                ? (KeyValuePair<TKey, TValue>)reader.Read(Pair, ref json, "[]")!
                : ReadProperty(reader, ref json);
            GrainMeter.Allocate(_entryBytes);
            if (key is null)
                throw new CodecException("has a key that is null.");
            if (!dictionary.TryAdd(key, value))
                throw Duplicate();
        }

        return dictionary;
    }

    private KeyValuePair<TKey, TValue> ReadProperty(ValueReader reader, ref Utf8JsonReader json)
    {
        var key = KeyOf(reader, ValueReader.Text(ref json));
        json.Read();
        return new(key, (TValue)reader.Read(Value, ref json, "[]")!);
    }

    private string NameOf(TKey key)
    {
        if (key is not string name)
            return JsonElement.Parse(ValueWriter.ToBytes(Key, key, "A key").Span).ToString();
        return Services.ServiceState.IsUnicode(name)
            ? name
            : throw new CodecException(
                "has a key that is not valid Unicode, perhaps because a surrogate pair was cut."
            );
    }

    private TKey KeyOf(ValueReader reader, string name)
    {
        if (name is TKey text)
            return text;
        try
        {
            var isString = Key.Token == JsonValueKind.String;
            var json = isString ? JsonSerializer.SerializeToUtf8Bytes(name) : Encoding.UTF8.GetBytes(name);
            return (TKey)reader.Read(Key, json, "[key]")!;
        }
        catch (JsonException)
        {
            throw new CodecException("has a key that is not a number.");
        }
    }
}

/// <summary>An array with several dimensions: its lengths and its rows, as in <c>[[2,3],[1,2,3,4,5,6]]</c>.</summary>
internal sealed class MultidimensionalArrayCodec<T>(Type type, Codecs codecs) : Codec(type)
{
    private Codec Lengths => field ??= codecs.Of(typeof(List<int>));

    private Codec Elements => field ??= codecs.Of(typeof(List<T>));

    public override IEnumerable<(string Step, Codec Codec)> Children => [("", Elements)];

    public override void Write(ValueWriter writer, object value)
    {
        var array = (Array)value;
        writer.Own(array);
        writer.RequireSize(array.Length);
        writer.Json.WriteStartArray();
        writer.Write(Lengths, Enumerable.Range(0, array.Rank).Select(array.GetLength).ToList(), "");
        writer.Write(Elements, array.Cast<T>().ToList(), "");
        writer.Json.WriteEndArray();
    }

    public override object Read(ValueReader reader, ref Utf8JsonReader json)
    {
        if (
            json.TokenType != JsonTokenType.StartArray
            || !HasElement(ref json)
            || reader.Read(Lengths, ref json, "") is not List<int> lengths
            || !HasElement(ref json)
            || reader.Read(Elements, ref json, "") is not List<T> elements
            || HasElement(ref json)
            || lengths.Count != Type.GetArrayRank()
            || lengths.Exists(static length => length < 0)
            || lengths.Aggregate(1.0, static (product, length) => product * length) != elements.Count
            || lengths.Aggregate(1.0, static (product, length) => product * Math.Max(1, length)) > GrainMeter.MaxBytes
        )
        {
            throw Mismatch();
        }

        var array = Array.CreateInstanceFromArrayType(Type, [.. lengths]);
        var indices = new int[lengths.Count];
        foreach (var element in elements)
        {
            array.SetValue(element, indices);
            // The last index varies fastest.
            for (var i = indices.Length - 1; i >= 0 && ++indices[i] == lengths[i]; i--)
                indices[i] = 0;
        }

        return array;
    }

    private static bool HasElement(ref Utf8JsonReader json) => json.Read() && json.TokenType != JsonTokenType.EndArray;
}
