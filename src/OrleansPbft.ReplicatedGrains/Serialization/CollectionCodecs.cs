using System.Collections.ObjectModel;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>A collection of .NET, which is nothing but its elements in their order.</summary>
/// <param name="created">The type that the collection is read back as.</param>
/// <typeparam name="TCollection">The declared type.</typeparam>
/// <typeparam name="TKey">What its comparer compares, if it has one.</typeparam>
internal abstract class CollectionCodec<TCollection, TKey>(Type created) : Codec<TCollection>
{
    /// <summary>
    /// Hashes with a secret key. Null for strings, which .NET protects itself, and for types that the library lacks.
    /// MessagePack hands its comparers out only with a collection that it has read.
    /// </summary>
    private static readonly IEqualityComparer<TKey>? CollisionResistant = default(TKey)
        is int
            or uint
            or long
            or ulong
            or Guid
            or DateTime
            or DateTimeOffset
        ? MessagePackSerializer.Deserialize<HashSet<TKey>>([MessagePackCode.MinFixArray])!.Comparer
        : null;

    private readonly Type _created = created;
    private readonly bool _isImmutable = IsImmutable(created);
    private readonly bool _hasHashOrder = HasHashOrder(created);
    private readonly bool _isView =
        typeof(TCollection) is { IsInterface: true, Name: var name }
        && (
            name.StartsWith("IReadOnly", StringComparison.Ordinal)
            || name.StartsWith("IEnumerable", StringComparison.Ordinal)
        );

    // Comparing such keys may run code of the application. Keys that were changed in place may have become equal.
    private readonly bool _comparesObjects =
        FindComparer(created) is not null
        && typeof(TKey) is { IsPrimitive: false, IsEnum: false } key
        && key != typeof(string)
        && key != typeof(Guid);

    public sealed override bool IsOwned => !_isImmutable;

    /// <summary>The order of a sorted collection. Strings are ordinal, as they are everywhere in a grain.</summary>
    protected static IComparer<TKey> Order => OrdinalComparer<TKey>.Simplest;

    /// <summary>
    /// The comparer for a new hash table; null for the default. A replica decodes keys that callers have chosen, and
    /// collisions cost time but no steps. The order in which entries are written does not depend on hash codes.
    /// </summary>
    protected static IEqualityComparer<TKey>? Equality =>
        IValueContext.Current is null && !ValueReader.IsReadingFeed ? null : CollisionResistant;

    /// <summary>
    /// True if a collection enumerates in the order of hash codes, which differs between processes. Its elements are
    /// written in the order of their bytes, also where an interface is declared. It is never copied, because the charge
    /// for a copy that gives up halfway would depend on the order.
    /// </summary>
    protected bool IsUnordered(object collection) =>
        collection.GetType() == _created ? _hasHashOrder : HasHashOrder(collection.GetType());

    /// <summary>The name of a generic collection without its type arguments; empty for an array.</summary>
    protected static string KindOf(Type collection) => collection.IsArray ? "" : collection.Name.Split('`')[0];

    protected static CodecException Duplicate() => new("has two equal keys.");

    /// <summary>The comparer of a collection of the type that is read back; null if that type has none.</summary>
    protected abstract object? ComparerOf(object collection);

    /// <summary>True if a collection can be copied and compared without running code of the application.</summary>
    protected bool IsPlain(object collection) =>
        collection.GetType() == _created
        && !_comparesObjects
        && !_hasHashOrder
        && IsDefault(ComparerOf(collection), isStored: true);

    /// <summary>Refuses a collection that would behave otherwise when it is read back.</summary>
    protected void Check(ref ValueEncoder encoder, object value)
    {
        var (actual, isStored) = (value.GetType(), encoder.Use == ValueUse.State);
        var isSubstitute = actual != _created;
        if (isSubstitute)
            CheckSubstitute(value, isStored);
        if (!IsDefault(isSubstitute ? ComparerOfSubstitute(value) : ComparerOf(value), isStored))
            throw new CodecException(
                "has a comparer, which is not kept. Use the default comparer, and normalize the keys."
            );
        encoder.ReadingRunsCode |= _comparesObjects;
        if (
            encoder.Owners is not null
            && value is not Array { Length: 0 }
            && !(isSubstitute ? IsImmutable(actual) : _isImmutable)
        )
            encoder.Own(value, isWritable: !_isView);
    }

    /// <summary>Notes that a plain collection is copied.</summary>
    protected void Own(ref ValueCopier copier, object value)
    {
        if (copier.Owners is not null && IsOwned && value is not Array { Length: 0 })
            copier.Own(value, isWritable: !_isView);
    }

    private static bool IsImmutable(Type type) => !type.IsArray && type.Namespace == typeof(ImmutableList).Namespace;

    private static bool HasHashOrder(Type type) =>
        KindOf(type) is nameof(ImmutableHashSet) or nameof(ImmutableDictionary);

    private static PropertyInfo? FindComparer(Type type) =>
        Array.Find(type.GetProperties(), static property => property.Name is "Comparer" or "KeyComparer");

    /// <summary>Gets the comparer of a collection, or of the collection in which a view looks up its keys.</summary>
    private static object? ComparerOfSubstitute(object collection)
    {
        if (FindViewed(collection) is not { } viewed)
            return FindComparer(collection.GetType())?.GetValue(collection);
        if (
            KindOf(collection.GetType()) is nameof(ReadOnlyDictionary<,>) or nameof(ReadOnlySet<>)
            && !IsKnown(viewed.GetType())
        )
            throw new CodecException(
                $"is a view of a {TypeNames.Describe(viewed.GetType())}, which may compare keys in its own way. Use a copy in a Dictionary or a HashSet."
            );
        return ComparerOfSubstitute(viewed) is (IEqualityComparer<TKey> or IComparer<TKey>) and var comparer
            ? comparer
            : null;
    }

    /// <summary>Gets the collection behind a read-only wrapper, or behind the keys of a dictionary; null for other collections.</summary>
    private static object? FindViewed(object collection) =>
        collection.GetType() is var type
        && (type.Namespace == typeof(ReadOnlySet<>).Namespace || type.Name is "KeyCollection" or "KeyList")
        && TypeNames.IsOfPlatform(type)
            ? type.GetFields(TypeMember.Own)
                .FirstOrDefault(static field =>
                    field.FieldType is { IsNested: false } viewed
                    && viewed.IsAssignableTo(typeof(System.Collections.IEnumerable))
                )
                ?.GetValue(collection)
            : null;

    /// <summary>True for a collection of .NET, of the compiler or of this library, which is nothing but its elements and its comparer.</summary>
    private static bool IsKnown(Type type) =>
        type.IsArray
        || type.Assembly == typeof(Codec).Assembly
        || TypeNames.IsOfPlatform(type)
        || type.IsDefined(typeof(CompilerGeneratedAttribute));

    // A client's code is not woven, so an argument may have the default, culture-dependent comparer.
    private static bool IsDefault(object? comparer, bool isStored) =>
        comparer is null
        || comparer == EqualityComparer<TKey>.Default
        || comparer == CollisionResistant
        || comparer == Order
        || comparer == OrdinalComparer<TKey>.Instance
        || (comparer == Comparer<TKey>.Default && (!isStored || typeof(TKey) != typeof(string)));

    /// <summary>Checks a collection that would be read back as another type.</summary>
    private void CheckSubstitute(object value, bool isStored)
    {
        var actual = value.GetType();
        var isDurable = actual.Assembly == typeof(Codec).Assembly;
        if (!(_isView ? IsKnown(actual) : Type.IsInterface && actual.IsArray))
            throw new CodecException(
                $"is a {TypeNames.Describe(actual)}, and would be read back as a {TypeNames.Describe(_created)}. Use that type."
            );
        if (
            isStored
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
    }
}

/// <summary>A list, a set, a queue or the like, as an array.</summary>
internal sealed class SequenceCodec<TCollection, T>(Type created, Codecs codecs)
    : CollectionCodec<TCollection, T>(created)
    where TCollection : IEnumerable<T>
{
    /// <summary>A damaged header may claim more elements than there are.</summary>
    private const int MaxReservedBytes = 8 << 10;

    private readonly Func<List<T>, IEnumerable<T>> _create = KindOf(created) switch
    {
        nameof(List<>) => static items => items,
        nameof(HashSet<>) => static items => items.Aggregate(new HashSet<T>(Equality), Added),
        nameof(SortedSet<>) => static items => items.Aggregate(new SortedSet<T>(Order), Added),
        nameof(Queue<>) => static items => new Queue<T>(items),
        nameof(Stack<>) => static items => new Stack<T>(Enumerable.Reverse(items)),
        nameof(LinkedList<>) => static items => new LinkedList<T>(items),
        nameof(ImmutableArray) => static items => items.ToImmutableArray(),
        nameof(ImmutableList) => static items => items.ToImmutableList(),
        nameof(ImmutableStack) => static items => ImmutableStack.CreateRange(Enumerable.Reverse(items)),
        nameof(ImmutableHashSet) => static items =>
            items.Aggregate(ImmutableHashSet.CreateBuilder(Equality), Added).ToImmutable(),
        nameof(ImmutableSortedSet) => static items =>
            items.Aggregate(ImmutableSortedSet.CreateBuilder(Order), Added).ToImmutable(),
        _ => static items => items.ToArray(),
    };

    private readonly long _elementBytes = KindOf(created)
        is ""
            or nameof(List<>)
            or nameof(Queue<>)
            or nameof(Stack<>)
            or nameof(ImmutableArray)
        ? MemorySize.InList(MemorySize.OfValue(typeof(T)))
        : MemorySize.InNode(MemorySize.OfValue(typeof(T)));

    private Codec<T> Element => field ??= codecs.Of<T>();

    public override IEnumerable<(string Step, Codec Codec)> Children => [("[]", Element)];

    public override void WriteValue(ref ValueEncoder encoder, TCollection value)
    {
        IEnumerable<T> items = value;
        if (IsUnassigned(items))
            throw new CodecException("is an ImmutableArray that was never assigned. Initialize it with [].");
        Check(ref encoder, items);
        try
        {
            if (items is List<T> or T[])
                WriteSpan(ref encoder, SpanOf(items));
            else
                WriteEnumerated(ref encoder, items);
        }
        catch (CodecException loss) when (loss.Prepend("[]"))
        {
            throw;
        }
    }

    public override TCollection ReadValue(ref ValueDecoder decoder)
    {
        Require(decoder.Next == MessagePackType.Array);
        var (element, count) = (Element, decoder.Pack.ReadArrayHeader());
        var items = new List<T>((int)Math.Min(count, MaxReservedBytes / _elementBytes));
        decoder.Enter();
        try
        {
            while (items.Count < count)
            {
                decoder.Allocate(_elementBytes);
                items.Add(element.Read(ref decoder)!);
            }
        }
        catch (CodecException mismatch) when (mismatch.Prepend("[]"))
        {
            throw;
        }

        items.Capacity = count; // a grain can read the capacity, which must be that of a copy
        decoder.Leave();
        return (TCollection)_create(items);
    }

    public override TCollection? Copy(ref ValueCopier copier, TCollection? value)
    {
        if (value is not IEnumerable<T> items)
            return value;
        if (!IsPlain(items) || IsUnassigned(items) || !copier.TryEnter(Bytes + (items.Count() * _elementBytes)))
            return copier.GiveUp<TCollection>();
        Own(ref copier, items);
        var (element, copies) = (Element, items.ToList());
        foreach (ref var item in CollectionsMarshal.AsSpan(copies))
            item = element.Copy(ref copier, item)!;
        copier.Leave();
        return copier.HasGivenUp ? default : (TCollection)_create(copies);
    }

    public override bool Matches(TCollection? snapshot, TCollection? value)
    {
        if (snapshot is not IEnumerable<T> copies || value is not IEnumerable<T> items)
            return snapshot is null && value is null;
        if (!IsPlain(items) || IsUnassigned(items) || items.Count() != copies.Count())
            return false;
        var element = Element;
        var before = SpanOf(copies);
        var now = SpanOf(items);
        for (var i = 0; i < before.Length; i++)
        {
            if (!element.Matches(before[i], now[i]))
                return false;
        }

        return true;
    }

    protected override object? ComparerOf(object collection) =>
        collection switch
        {
            HashSet<T> set => set.Comparer,
            SortedSet<T> set => set.Comparer,
            ImmutableHashSet<T> set => set.KeyComparer,
            ImmutableSortedSet<T> set => set.KeyComparer,
            _ => null,
        };

    private static bool IsUnassigned(IEnumerable<T> items) => items is ImmutableArray<T> { IsDefault: true };

    private static ReadOnlySpan<T> SpanOf(IEnumerable<T> items) =>
        items is List<T> list ? CollectionsMarshal.AsSpan(list) : new ReadOnlySpan<T>(items as T[] ?? [.. items]);

    private static TSet Added<TSet>(TSet set, T item)
        where TSet : ISet<T> => set.Add(item) ? set : throw Duplicate();

    private void WriteSpan(ref ValueEncoder encoder, ReadOnlySpan<T> items)
    {
        encoder.Pack.WriteArrayHeader(items.Length);
        encoder.RequireMemory(items.Length * _elementBytes);
        if (Element.IsOwned)
            encoder.Owners?.Expect(items.Length);
        foreach (var item in items)
            WriteElement(ref encoder, item);
    }

    /// <summary>A query runs only once, and may have no end, so it is not counted first.</summary>
    private void WriteEnumerated(ref ValueEncoder encoder, IEnumerable<T> items)
    {
        var (start, count) = (encoder.Pack.WrittenCount, 0);
        List<int>? bounds = IsUnordered(items) ? [start] : null;
        foreach (var item in items)
        {
            encoder.RequireMemory(_elementBytes);
            WriteElement(ref encoder, item);
            bounds?.Add(encoder.Pack.WrittenCount);
            count++;
        }

        if (bounds is not null)
            encoder.SortElements(bounds);
        encoder.InsertHeader(start, count, isMap: false);
    }

    private void WriteElement(ref ValueEncoder encoder, T item)
    {
        encoder.Enter();
        encoder.RequireSize(1);
        Element.Write(ref encoder, item);
        encoder.Leave();
    }
}

/// <summary>A dictionary: a map if its keys are strings or numbers, and otherwise an array of pairs.</summary>
internal sealed class DictionaryCodec<TCollection, TKey, TValue>(Type created, Codecs codecs)
    : CollectionCodec<TCollection, TKey>(created)
    where TCollection : class, IEnumerable<KeyValuePair<TKey, TValue>>
    where TKey : notnull
{
    private readonly Func<IDictionary<TKey, TValue>> _create = KindOf(created) switch
    {
        nameof(SortedDictionary<,>) => static () => new SortedDictionary<TKey, TValue>(Order),
        nameof(SortedList<,>) => static () => new SortedList<TKey, TValue>(Order),
        nameof(ImmutableDictionary) => static () => ImmutableDictionary.CreateBuilder<TKey, TValue>(Equality),
        nameof(ImmutableSortedDictionary) => static () => ImmutableSortedDictionary.CreateBuilder<TKey, TValue>(Order),
        _ => static () => new Dictionary<TKey, TValue>(Equality),
    };

    private readonly long _entryBytes = MemorySize.InNode(MemorySize.OfValue(typeof(KeyValuePair<TKey, TValue>)));

    private Codec<TKey> Key => field ??= codecs.Of<TKey>();

    private Codec<TValue> Value => field ??= codecs.Of<TValue>();

    private Codec<KeyValuePair<TKey, TValue>> Pair => field ??= codecs.Of<KeyValuePair<TKey, TValue>>();

    /// <summary>The codec of the keys if the dictionary is a map; otherwise null.</summary>
    private ScalarCodec<TKey>? MapKey => Key.Token == JsonValueKind.Undefined ? null : (ScalarCodec<TKey>)Key;

    public override IEnumerable<(string Step, Codec Codec)> Children => [("[key]", Key), ("[]", Value)];

    public override void WriteValue(ref ValueEncoder encoder, TCollection value)
    {
        Check(ref encoder, value);
        var keys = MapKey;
        // In other dictionaries, different keys may be written alike, and could then not be read.
        var names =
            keys is null || (IsPlain(value) && !typeof(TKey).IsEnum)
                ? null
                : new HashSet<string>(StringComparer.Ordinal);
        var (start, count) = (encoder.Pack.WrittenCount, 0);
        List<int>? bounds = IsUnordered(value) ? [start] : null;
        foreach (var entry in value)
        {
            encoder.Enter();
            encoder.RequireMemory(_entryBytes);
            if (keys is not null)
                WriteKey(ref encoder, keys.Format(entry.Key), names);
            try
            {
                if (keys is null)
                    Pair.Write(ref encoder, entry);
                else
                    Value.Write(ref encoder, entry.Value);
            }
            catch (CodecException loss) when (loss.Prepend("[]"))
            {
                throw;
            }

            encoder.Leave();
            bounds?.Add(encoder.Pack.WrittenCount);
            count++;
        }

        if (bounds is not null)
            encoder.SortElements(bounds);
        encoder.InsertHeader(start, count, isMap: keys is not null);
    }

    public override TCollection ReadValue(ref ValueDecoder decoder)
    {
        var (keys, dictionary) = (MapKey, _create());
        Require(decoder.Next == (keys is null ? MessagePackType.Array : MessagePackType.Map));
        decoder.Enter();
        for (var left = keys is null ? decoder.Pack.ReadArrayHeader() : decoder.Pack.ReadMapHeader(); left > 0; left--)
        {
            decoder.Allocate(_entryBytes);
            var (key, value) = ReadEntry(ref decoder, keys);
            if (key is null)
                throw new CodecException("has a key that is null.");
            if (!dictionary.TryAdd(key, value))
                throw Duplicate();
        }

        decoder.Leave();
        return Finish(dictionary);
    }

    public override TCollection? Copy(ref ValueCopier copier, TCollection? value)
    {
        if (value is null)
            return null;
        if (!IsPlain(value) || !copier.TryEnter(Bytes + (value.Count() * _entryBytes)))
            return copier.GiveUp<TCollection>();
        Own(ref copier, value);
        var copy = _create();
        foreach (var entry in value)
        {
            var key = Key.Copy(ref copier, entry.Key);
            if (copier.HasGivenUp)
                return null;
            copy.Add(key!, Value.Copy(ref copier, entry.Value)!);
        }

        copier.Leave();
        return Finish(copy);
    }

    public override bool Matches(TCollection? snapshot, TCollection? value) =>
        snapshot is null || value is null
            ? snapshot == value
            : IsPlain(value)
                && snapshot.Count() == value.Count()
                && snapshot
                    .Zip(value)
                    .All(pair =>
                        Key.Matches(pair.First.Key, pair.Second.Key)
                        && Value.Matches(pair.First.Value, pair.Second.Value)
                    );

    protected override object? ComparerOf(object collection) =>
        collection switch
        {
            SortedDictionary<TKey, TValue> sorted => sorted.Comparer,
            SortedList<TKey, TValue> sorted => sorted.Comparer,
            ImmutableDictionary<TKey, TValue> hashed => Combine(hashed.KeyComparer, hashed.ValueComparer),
            ImmutableSortedDictionary<TKey, TValue> sorted => Combine(sorted.KeyComparer, sorted.ValueComparer),
            _ => ((Dictionary<TKey, TValue>)collection).Comparer,
        };

    /// <summary>
    /// An immutable dictionary also has a comparer for its values. If that is not the default, the result is the pair
    /// of comparers, which is refused like any other custom comparer.
    /// </summary>
    private static object Combine(object ofKeys, object ofValues) =>
        ofValues == EqualityComparer<TValue>.Default ? ofKeys : (ofKeys, ofValues);

    private static TCollection Finish(IDictionary<TKey, TValue> filled) =>
        (TCollection)(
            filled switch
            {
                ImmutableDictionary<TKey, TValue>.Builder builder => builder.ToImmutable(),
                ImmutableSortedDictionary<TKey, TValue>.Builder builder => builder.ToImmutable(),
                _ => filled,
            }
        );

    private static void WriteKey(ref ValueEncoder encoder, string name, HashSet<string>? earlier)
    {
        if (earlier?.Add(name) == false)
            throw Duplicate();
        if (!ServiceState.IsUnicode(name))
            throw new CodecException("has a key that is not valid Unicode, perhaps because a surrogate pair was cut.");
        encoder.WriteString(encoder.Use is ValueUse.Message or ValueUse.Feed ? TypeMember.Escape(name) : name);
    }

    private KeyValuePair<TKey, TValue> ReadEntry(ref ValueDecoder decoder, ScalarCodec<TKey>? keys)
    {
        var isInKey = keys is not null;
        try
        {
            if (keys is null)
                return Pair.Read(ref decoder);
            var name = decoder.ReadUtf8();
            var key = keys.Parse(
                decoder.Reader,
                RecordCodec.ToText(decoder.HasLabels ? StoredForm.WithoutLabel(name) : name)
            );
            isInKey = false;
            return new(key, Value.Read(ref decoder)!);
        }
        catch (CodecException mismatch) when (mismatch.Prepend(isInKey ? "[key]" : "[]"))
        {
            throw;
        }
    }
}

/// <summary>An array with several dimensions: its lengths and its rows, as in <c>[[2,3],[1,2,3,4,5,6]]</c>.</summary>
internal sealed class MultidimensionalArrayCodec<TArray, T>(Codecs codecs) : Codec<TArray>
    where TArray : class
{
    private const int MaxElements = 64 << 20; // with an empty dimension counted as 1

    private Codec<List<int>> Lengths => field ??= codecs.Of<List<int>>();

    private Codec<List<T>> Elements => field ??= codecs.Of<List<T>>();

    public override bool IsOwned => true;

    public override IEnumerable<(string Step, Codec Codec)> Children => [("", Elements)];

    public override void WriteValue(ref ValueEncoder encoder, TArray value)
    {
        var array = (Array)(object)value;
        encoder.Own(array);
        if (array.Length > ServiceState.MaxBytes)
            encoder.RequireSize(array.Length); // refuses the array before it is copied

        encoder.Pack.WriteArrayHeader(2);
        encoder.Enter();
        Lengths.Write(ref encoder, [.. Enumerable.Range(0, array.Rank).Select(array.GetLength)]);
        Elements.Write(ref encoder, [.. ElementsOf(array)]);
        encoder.Leave();
    }

    public override TArray ReadValue(ref ValueDecoder decoder)
    {
        if (
            decoder.Next != MessagePackType.Array
            || decoder.Pack.ReadArrayHeader() != 2
            || Lengths.Read(ref decoder) is not { } lengths
            || Elements.Read(ref decoder) is not { } elements
            || lengths.Count != Type.GetArrayRank()
            || lengths.Exists(static length => length < 0)
            || lengths.Aggregate(1.0, static (product, length) => product * length) != elements.Count
            || lengths.Aggregate(1.0, static (product, length) => product * Math.Max(1, length)) > MaxElements
        )
        {
            throw Mismatch();
        }

        var array = Array.CreateInstanceFromArrayType(Type, [.. lengths]);
        elements.CopyTo(ElementsOf(array));
        return (TArray)(object)array;
    }

    public override TArray? Copy(ref ValueCopier copier, TArray? value) =>
        value is null ? null : copier.GiveUp<TArray>();

    public override bool Matches(TArray? snapshot, TArray? value) => snapshot is null && value is null;

    /// <summary>The elements as they lie in memory, where the last index varies fastest.</summary>
    private static Span<T> ElementsOf(Array array) =>
        MemoryMarshal.CreateSpan(ref Unsafe.As<byte, T>(ref MemoryMarshal.GetArrayDataReference(array)), array.Length);
}
