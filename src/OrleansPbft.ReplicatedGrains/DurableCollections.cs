using System.Diagnostics.CodeAnalysis;

namespace OrleansPbft;

/// <summary>
/// A dictionary that is stored by entry, in the order of its keys. A call loads only the entries that it uses, and
/// changes inside a value are kept. A grain asks for it with <c>[FromKeyedServices("name")]</c> in its constructor.
/// </summary>
/// <remarks>
/// <c>Reverse</c>, <c>Last</c>, <c>LastOrDefault</c> and <c>TakeLast</c> of LINQ read from the end of a durable
/// collection, of its keys or values, and of a range. <c>Clear</c> costs the same at any size.
/// </remarks>
/// <typeparam name="TKey">
/// A string, a number that is no <see cref="double"/>, an enum, a <see cref="Guid"/>, a date or time, a <c>ClientId</c>,
/// a grain reference, or a tuple or record of these. Strings are in the order of their UTF-8 bytes, and enums in that of
/// their numbers.
/// </typeparam>
/// <typeparam name="TValue">Anything that a state can hold.</typeparam>
public interface IDurableDictionary<TKey, TValue> : IDictionary<TKey, TValue>
    where TKey : notnull
{
    /// <summary>Enumerates the entries whose keys are at or after <paramref name="start"/>, in order.</summary>
    IEnumerable<KeyValuePair<TKey, TValue>> Range(TKey start);

    /// <summary>Enumerates in order, from <paramref name="start"/> to before <paramref name="limit"/>.</summary>
    IEnumerable<KeyValuePair<TKey, TValue>> Range(TKey start, TKey limit);

    /// <summary>Enumerates the entries whose keys are before <paramref name="limit"/>, in order.</summary>
    IEnumerable<KeyValuePair<TKey, TValue>> Before(TKey limit);
}

/// <summary>
/// A list that is stored by element. A call loads only the elements that it uses, and changes inside them are kept. To
/// insert or remove one rewrites all after it. A grain asks for it with <c>[FromKeyedServices("name")]</c> in its
/// constructor.
/// </summary>
/// <typeparam name="T">Anything that a state can hold.</typeparam>
public interface IDurableList<T> : IList<T>;

/// <summary>
/// A set that is stored by element, in order. A call loads only the elements that it uses. A grain asks for it with
/// <c>[FromKeyedServices("name")]</c> in its constructor.
/// </summary>
/// <typeparam name="T">Anything that can be the key of an <see cref="IDurableDictionary{TKey, TValue}"/>.</typeparam>
public interface IDurableSet<T> : ISet<T>
    where T : notnull
{
    /// <summary>Enumerates the elements at or after <paramref name="start"/>, in order.</summary>
    IEnumerable<T> Range(T start);

    /// <summary>Enumerates in order, from <paramref name="start"/> to before <paramref name="limit"/>.</summary>
    IEnumerable<T> Range(T start, T limit);

    /// <summary>Enumerates the elements before <paramref name="limit"/>, in order.</summary>
    IEnumerable<T> Before(T limit);
}

/// <summary>
/// A queue that is stored by element. A call loads only the elements that it uses, and changes inside them are kept. A
/// grain asks for it with <c>[FromKeyedServices("name")]</c> in its constructor.
/// </summary>
/// <typeparam name="T">Anything that a state can hold.</typeparam>
[SuppressMessage("Naming", "CA1711", Justification = "It is a queue, and has the name that Orleans gives to one.")]
public interface IDurableQueue<T> : IReadOnlyCollection<T>
{
    /// <summary>Adds an element at the end.</summary>
    void Enqueue(T item);

    /// <summary>Removes and returns the oldest element.</summary>
    /// <exception cref="InvalidOperationException">The queue is empty.</exception>
    T Dequeue();

    /// <summary>Removes the oldest element. Returns false if the queue is empty.</summary>
    bool TryDequeue([MaybeNullWhen(false)] out T item);

    /// <summary>Returns the oldest element.</summary>
    /// <exception cref="InvalidOperationException">The queue is empty.</exception>
    T Peek();

    /// <summary>Gets the oldest element. Returns false if the queue is empty.</summary>
    bool TryPeek([MaybeNullWhen(false)] out T item);

    /// <summary>Removes all elements, at the same cost for any size.</summary>
    void Clear();
}
