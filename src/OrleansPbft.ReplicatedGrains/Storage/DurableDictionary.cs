using System.Collections;
using System.Diagnostics.CodeAnalysis;
using System.Text;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Stores each key with its value, under its <see cref="OrderedKey"/>.</summary>
internal sealed class DurableDictionary<TKey, TValue>(GrainActivation activation, GrainFacet facet)
    : EntryTable(activation, facet),
        IDurableDictionary<TKey, TValue>
    where TKey : notnull
{
    public ICollection<TKey> Keys => this.Select(static entry => entry.Key).ToList().AsReadOnly();

    public ICollection<TValue> Values => this.Select(static entry => entry.Value).ToList().AsReadOnly();

    public bool IsReadOnly => false;

    public TValue this[TKey key]
    {
        get =>
            TryGetValue(key, out var value)
                ? value
                : throw CreateException(static name => new KeyNotFoundException($"{name} has no such key."));
        set => Put(OrderedKey.Encode(key), KeyValuePair.Create(key, value));
    }

    public IEnumerable<KeyValuePair<TKey, TValue>> Range(TKey start) =>
        KeysFrom(OrderedKey.Encode(start)).Select(EntryAt);

    public IEnumerable<KeyValuePair<TKey, TValue>> Range(TKey start, TKey limit)
    {
        var end = Encoding.UTF8.GetBytes(OrderedKey.Encode(limit));
        return KeysFrom(OrderedKey.Encode(start))
            .TakeWhile(key => Encoding.UTF8.GetBytes(key).SequenceCompareTo(end) < 0)
            .Select(EntryAt);
    }

    public bool ContainsKey(TKey key) => Has(OrderedKey.Encode(key));

    public bool TryGetValue(TKey key, [MaybeNullWhen(false)] out TValue value)
    {
        var entry = Find(OrderedKey.Encode(key))?.Value as KeyValuePair<TKey, TValue>?;
        value = entry.GetValueOrDefault().Value;
        return entry is not null;
    }

    public void Add(TKey key, TValue value) =>
        this[key] = ContainsKey(key)
            ? throw CreateException(static name => new ArgumentException($"{name} has this key already."))
            : value;

    public bool Remove(TKey key) => RemoveEntry(OrderedKey.Encode(key));

    public void Add(KeyValuePair<TKey, TValue> item) => Add(item.Key, item.Value);

    public bool Contains(KeyValuePair<TKey, TValue> item) =>
        TryGetValue(item.Key, out var value) && EqualityComparer<TValue>.Default.Equals(value, item.Value);

    public bool Remove(KeyValuePair<TKey, TValue> item) => Contains(item) && Remove(item.Key);

    public void CopyTo(KeyValuePair<TKey, TValue>[] array, int arrayIndex)
    {
        foreach (var entry in this)
            array[arrayIndex++] = entry;
    }

    public IEnumerator<KeyValuePair<TKey, TValue>> GetEnumerator() => KeysFrom("").Select(EntryAt).GetEnumerator();

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    private KeyValuePair<TKey, TValue> EntryAt(string key) => (KeyValuePair<TKey, TValue>)Find(key)!.Value!;
}
