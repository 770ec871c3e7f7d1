namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// A grain's persistent dictionary. Each key-value pair is stored separately in the replicated state, under the
/// sortable encoding of its key (<see cref="OrderedKey"/>).
/// </summary>
internal sealed class DurableDictionary<TKey, TValue>(GrainActivation activation, GrainFacet facet)
    : EntryTable(activation, facet),
        IReplicatedDictionary<TKey, TValue>,
        IReversible<KeyValuePair<TKey, TValue>>
    where TKey : notnull
{
    public ICollection<TKey> Keys =>
        new DurableView<TKey>(
            this,
            isDescending => Enumerate(isDescending).Select(static entry => entry.Key),
            ContainsKey
        );

    public ICollection<TValue> Values =>
        new DurableView<TValue>(
            this,
            isDescending => Enumerate(isDescending).Select(static entry => entry.Value),
            value => this.Any(entry => EqualityComparer<TValue>.Default.Equals(entry.Value, value))
        );

    public bool IsReadOnly => false;

    public TValue this[TKey key]
    {
        get =>
            TryGetValue(key, out var value)
                ? value
                : throw CreateException(static name => new KeyNotFoundException($"{name} has no such key."));
        set => Put(OrderedKey.Encode(key), KeyValuePair.Create(key, value));
    }

    public IEnumerable<KeyValuePair<TKey, TValue>> Range(TKey start) => Between(OrderedKey.Encode(start), null);

    public IEnumerable<KeyValuePair<TKey, TValue>> Range(TKey start, TKey limit) =>
        Between(OrderedKey.Encode(start), OrderedKey.Encode(limit));

    public IEnumerable<KeyValuePair<TKey, TValue>> Before(TKey limit) => Between("", OrderedKey.Encode(limit));

    public IEnumerable<KeyValuePair<TKey, TValue>> Within(ValueRange range)
    {
        var (from, to, isReversed) = Resolve(range);
        return Between(from, to, isReversed);
    }

    public IEnumerable<KeyValuePair<TKey, TValue>> Enumerate(bool isDescending) =>
        Between("", null).Enumerate(isDescending);

    public bool ContainsKey(TKey key) => Has(OrderedKey.Encode(key));

    public bool TryGetValue(TKey key, [MaybeNullWhen(false)] out TValue value)
    {
        var entry = Find(OrderedKey.Encode(key))?.Value as KeyValuePair<TKey, TValue>?;
        value = entry.GetValueOrDefault().Value;
        return entry is not null;
    }

    public TValue? GetValueOrDefault(TKey key) => GetValueOrDefault(key, default!);

    public TValue GetValueOrDefault(TKey key, TValue defaultValue) =>
        TryGetValue(key, out var value) ? value : defaultValue;

    public void Add(TKey key, TValue value)
    {
        var encoded = OrderedKey.Encode(key);
        if (Has(encoded))
            throw CreateException(static name => new ArgumentException($"{name} already contains this key."));
        Put(encoded, KeyValuePair.Create(key, value));
    }

    public bool Remove(TKey key) => RemoveEntry(OrderedKey.Encode(key));

    public void Add(KeyValuePair<TKey, TValue> item) => Add(item.Key, item.Value);

    public bool Contains(KeyValuePair<TKey, TValue> item) =>
        TryGetValue(item.Key, out var value) && EqualityComparer<TValue>.Default.Equals(value, item.Value);

    public bool Remove(KeyValuePair<TKey, TValue> item) => Contains(item) && Remove(item.Key);

    public void CopyTo(KeyValuePair<TKey, TValue>[] array, int arrayIndex) => this.CopyInto(array, arrayIndex);

    private DurableRange<KeyValuePair<TKey, TValue>> Between(string from, string? to, bool isReversed = false) =>
        new(isDescending =>
            KeysIn(from, to, isDescending != isReversed).Select(GetExisting<KeyValuePair<TKey, TValue>>)
        );
}
