namespace OrleansPbft;

/// <summary>
/// A dictionary that is stored by entry, in the order of its keys. A call loads only the entries that it uses, and
/// changes inside a value are kept. A grain asks for it with <c>[FromKeyedServices("name")]</c> in its constructor.
/// </summary>
/// <typeparam name="TKey">
/// A string, an integer of up to 64 bits, a <see cref="Guid"/>, a date, a <c>ClientId</c>, a grain reference, or a
/// tuple of these. Strings are in the order of their UTF-8 bytes.
/// </typeparam>
/// <typeparam name="TValue">Anything that a state can hold.</typeparam>
public interface IDurableDictionary<TKey, TValue> : IDictionary<TKey, TValue>
    where TKey : notnull
{
    /// <summary>Enumerates the entries whose keys are at or after <paramref name="start"/>, in order.</summary>
    IEnumerable<KeyValuePair<TKey, TValue>> Range(TKey start);

    /// <summary>Enumerates in order, from <paramref name="start"/> to before <paramref name="limit"/>.</summary>
    IEnumerable<KeyValuePair<TKey, TValue>> Range(TKey start, TKey limit);
}

/// <summary>
/// A list that is stored by element. A call loads only the elements that it uses, and changes inside them are kept. To
/// insert or remove one rewrites all after it. A grain asks for it with <c>[FromKeyedServices("name")]</c> in its
/// constructor.
/// </summary>
/// <typeparam name="T">Anything that a state can hold.</typeparam>
public interface IDurableList<T> : IList<T>;
