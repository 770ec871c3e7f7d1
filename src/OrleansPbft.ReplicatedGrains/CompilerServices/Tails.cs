using System.ComponentModel;

namespace OrleansPbft.ReplicatedGrains.CompilerServices;

/// <summary>
/// Replaces the LINQ methods that need the end of a sequence, so that they read a durable collection, such as an
/// <see cref="IReplicatedList{T}"/>, backwards and do not load all of it from storage.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
[Experimental("PBFT903")]
public static class Tails
{
    /// <summary>Replaces Enumerable.Reverse.</summary>
    public static IEnumerable<TSource> Reverse<TSource>(IEnumerable<TSource> source) =>
        Backwards(source) ?? Enumerable.Reverse(Buffered(source));

    /// <summary>Replaces Enumerable.TakeLast.</summary>
    public static IEnumerable<TSource> TakeLast<TSource>(IEnumerable<TSource> source, int count) =>
        Backwards(source) is { } tail ? Reverse(tail.Take(count)) : Enumerable.TakeLast(Buffered(source), count);

    /// <summary>Replaces an overload of Enumerable.Last.</summary>
    public static TSource Last<TSource>(IEnumerable<TSource> source) =>
        Backwards(source) is { } tail ? tail.First() : Enumerable.Last(Sequences.WalkUnlessList(source)!);

    /// <summary>Replaces an overload of Enumerable.Last.</summary>
    public static TSource Last<TSource>(IEnumerable<TSource> source, Func<TSource, bool> predicate) =>
        Backwards(source) is { } tail ? tail.First(predicate) : Enumerable.Last(Sequences.Walk(source)!, predicate);

    /// <summary>Replaces an overload of Enumerable.LastOrDefault.</summary>
    public static TSource? LastOrDefault<TSource>(IEnumerable<TSource> source) =>
        LastOrDefault(source, default(TSource)!);

    /// <summary>Replaces an overload of Enumerable.LastOrDefault.</summary>
    public static TSource LastOrDefault<TSource>(IEnumerable<TSource> source, TSource defaultValue) =>
        Backwards(source) is { } tail
            ? tail.FirstOrDefault(defaultValue)
            : Enumerable.LastOrDefault(Sequences.WalkUnlessList(source)!, defaultValue);

    /// <summary>Replaces an overload of Enumerable.LastOrDefault.</summary>
    public static TSource? LastOrDefault<TSource>(IEnumerable<TSource> source, Func<TSource, bool> predicate) =>
        LastOrDefault(source, predicate, default!);

    /// <summary>Replaces an overload of Enumerable.LastOrDefault.</summary>
    public static TSource LastOrDefault<TSource>(
        IEnumerable<TSource> source,
        Func<TSource, bool> predicate,
        TSource defaultValue
    ) =>
        Backwards(source) is { } tail
            ? tail.FirstOrDefault(predicate, defaultValue)
            : Enumerable.LastOrDefault(Sequences.Walk(source)!, predicate, defaultValue);

    private static IEnumerable<T>? Backwards<T>(IEnumerable<T> source) =>
        (source as IReversible<T>)?.Enumerate(isDescending: true);

    private static IEnumerable<T> Buffered<T>(IEnumerable<T> source) =>
        Costs.Buffer(source, Allocations.ElementBytes<T>())!;
}
