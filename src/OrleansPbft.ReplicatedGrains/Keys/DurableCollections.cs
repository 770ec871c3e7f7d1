namespace OrleansPbft;

/// <summary>
/// A dictionary whose entries are stored separately, sorted by key. A call loads only the entries that it uses, and
/// in-place changes to a value are saved. A grain injects the dictionary with <c>[FromKeyedServices("name")]</c> on a
/// constructor parameter.
/// </summary>
/// <remarks>
/// <para>LINQ's <c>Reverse</c>, <c>Last</c>, <c>LastOrDefault</c> and <c>TakeLast</c> read backwards from the end of a
/// durable collection, of its keys or values, or of a range. The cost of <c>Clear</c> has a small bound, whatever the
/// size.</para>
/// <para>Durable collections throw <see cref="OperationRejectedException"/> if a <c>[ReadOnly]</c> method changes them,
/// if the grain's constructor uses them, if a value cannot be serialized, or if an encoded key exceeds 1,024
/// characters.</para>
/// </remarks>
/// <typeparam name="TKey">
/// A string, a Boolean, an integer, a decimal, an enum, a <see cref="Guid"/>, a date or time, a <c>ClientId</c>, a
/// grain reference, or a tuple, record struct or sealed immutable record of these. Strings are sorted by their UTF-8
/// bytes, and enums by their numeric values.
/// </typeparam>
/// <typeparam name="TValue">Any type that a grain's state can hold.</typeparam>
/// <example>
/// <code>
/// public sealed class Shop([FromKeyedServices("stock")] IReplicatedDictionary&lt;string, int&gt; stock)
///     : ReplicatedGrain, IShop
/// {
///     public Task&lt;string[]&gt; ListItems(string first) =&gt;
///         Task.FromResult(stock.Range(first).Take(20).Select(entry =&gt; entry.Key).ToArray());
/// }
/// </code>
/// </example>
public interface IReplicatedDictionary<TKey, TValue> : IDictionary<TKey, TValue>
    where TKey : notnull
{
    /// <summary>Enumerates the entries whose keys are at or after <paramref name="start"/>, in order.</summary>
    /// <returns>A lazy sequence that loads each entry as it is enumerated.</returns>
    /// <exception cref="ArgumentNullException"><paramref name="start"/> is null.</exception>
    IEnumerable<KeyValuePair<TKey, TValue>> Range(TKey start);

    /// <summary>
    /// Enumerates the entries from <paramref name="start"/> (inclusive) to <paramref name="limit"/> (exclusive), in
    /// order.
    /// </summary>
    /// <returns>A lazy sequence that loads each entry as it is enumerated.</returns>
    /// <exception cref="ArgumentNullException">A bound is null.</exception>
    IEnumerable<KeyValuePair<TKey, TValue>> Range(TKey start, TKey limit);

    /// <summary>Enumerates the entries whose keys are before <paramref name="limit"/>, in order.</summary>
    /// <returns>A lazy sequence that loads each entry as it is enumerated.</returns>
    /// <exception cref="ArgumentNullException"><paramref name="limit"/> is null.</exception>
    IEnumerable<KeyValuePair<TKey, TValue>> Before(TKey limit);

    /// <summary>Enumerates the entries whose keys begin with a given string, or given tuple or record parts.</summary>
    /// <param name="range">Such as <c>ValueRange.Of(owner)</c> or <c>ValueRange.All.StartingWith("al")</c>.</param>
    /// <returns>A lazy sequence in the range's order, which loads each entry as it is enumerated.</returns>
    /// <exception cref="ArgumentNullException"><paramref name="range"/> is null.</exception>
    /// <exception cref="OperationRejectedException">The range does not fit the type of the keys.</exception>
    IEnumerable<KeyValuePair<TKey, TValue>> Within(ValueRange range);

    /// <summary>Looks up a key, and adds no entry.</summary>
    /// <returns>The key's value; the default of <typeparamref name="TValue"/> if there is no such key.</returns>
    /// <exception cref="ArgumentNullException"><paramref name="key"/> is null.</exception>
    TValue? GetValueOrDefault(TKey key);

    /// <inheritdoc cref="GetValueOrDefault(TKey)"/>
    /// <returns>The key's value; <paramref name="defaultValue"/> if there is no such key.</returns>
    TValue GetValueOrDefault(TKey key, TValue defaultValue);
}

/// <summary>
/// A list whose elements are stored separately. A call loads only the elements that it uses, and in-place changes to
/// them are saved. Inserting or removing an element rewrites all later elements. A grain injects the list with
/// <c>[FromKeyedServices("name")]</c> on a constructor parameter.
/// </summary>
/// <typeparam name="T">Any type that a grain's state can hold.</typeparam>
public interface IReplicatedList<T> : IList<T>;

/// <summary>
/// A sorted set whose elements are stored separately. A call loads only the elements that it uses. A grain injects the
/// set with <c>[FromKeyedServices("name")]</c> on a constructor parameter.
/// </summary>
/// <typeparam name="T">Anything that can be the key of an <see cref="IReplicatedDictionary{TKey, TValue}"/>.</typeparam>
public interface IReplicatedSet<T> : ISet<T>
    where T : notnull
{
    /// <summary>Enumerates the elements at or after <paramref name="start"/>, in order.</summary>
    /// <returns>A lazy sequence that loads each element as it is enumerated.</returns>
    /// <exception cref="ArgumentNullException"><paramref name="start"/> is null.</exception>
    IEnumerable<T> Range(T start);

    /// <summary>
    /// Enumerates the elements from <paramref name="start"/> (inclusive) to <paramref name="limit"/> (exclusive), in
    /// order.
    /// </summary>
    /// <returns>A lazy sequence that loads each element as it is enumerated.</returns>
    /// <exception cref="ArgumentNullException">A bound is null.</exception>
    IEnumerable<T> Range(T start, T limit);

    /// <summary>Enumerates the elements before <paramref name="limit"/>, in order.</summary>
    /// <returns>A lazy sequence that loads each element as it is enumerated.</returns>
    /// <exception cref="ArgumentNullException"><paramref name="limit"/> is null.</exception>
    IEnumerable<T> Before(T limit);

    /// <summary>Enumerates the elements that begin with a given string, or given tuple or record parts.</summary>
    /// <returns>A lazy sequence in the range's order, which loads each element as it is enumerated.</returns>
    /// <exception cref="ArgumentNullException"><paramref name="range"/> is null.</exception>
    /// <exception cref="OperationRejectedException">The range does not fit the type of the elements.</exception>
    IEnumerable<T> Within(ValueRange range);
}

/// <summary>
/// A queue whose elements are stored separately. A call loads only the elements that it uses, and in-place changes to
/// them are saved. A grain injects the queue with <c>[FromKeyedServices("name")]</c> on a constructor parameter.
/// </summary>
/// <typeparam name="T">Any type that a grain's state can hold.</typeparam>
[SuppressMessage("Naming", "CA1711", Justification = "It is a queue, and has the name that Orleans gives to one.")]
public interface IReplicatedQueue<T> : IReadOnlyCollection<T>
{
    /// <summary>Adds an element at the end.</summary>
    /// <exception cref="OperationRejectedException">The call is read-only, or the element cannot be serialized.</exception>
    void Enqueue(T item);

    /// <summary>Removes the oldest element.</summary>
    /// <returns>The removed element.</returns>
    /// <exception cref="OperationRejectedException">The call is read-only.</exception>
    /// <exception cref="InvalidOperationException">The queue is empty.</exception>
    T Dequeue();

    /// <summary>Removes the oldest element, if there is any.</summary>
    /// <returns>True if <paramref name="item"/> is the removed element; false if the queue is empty.</returns>
    /// <exception cref="OperationRejectedException">The call is read-only, and the queue is not empty.</exception>
    bool TryDequeue([MaybeNullWhen(false)] out T item);

    /// <summary>Reads the head of the queue without removing it.</summary>
    /// <returns>The oldest element.</returns>
    /// <exception cref="InvalidOperationException">The queue is empty.</exception>
    T Peek();

    /// <summary>Reads the head of the queue, if there is any, without removing it.</summary>
    /// <returns>True if <paramref name="item"/> is the oldest element; false if the queue is empty.</returns>
    bool TryPeek([MaybeNullWhen(false)] out T item);

    /// <summary>Removes all elements. The cost has a small bound, whatever their number.</summary>
    /// <exception cref="OperationRejectedException">The call is read-only.</exception>
    void Clear();
}
