namespace OrleansPbft;

/// <summary>Selects values of an index, or keys of a durable collection. Immutable.</summary>
/// <remarks>
/// A tuple or a record consists of <em>parts</em>, and any other value is one part. A range fixes some leading parts,
/// and may limit the next part. Strings are sorted by their UTF-8 bytes, and enums by their numbers. In an
/// index, a part that is null sorts first.
/// </remarks>
/// <example>
/// For values of the type <c>(string Colour, int Size)</c>:
/// <code>
/// ValueRange.Of(("red", 5));
/// ValueRange.Of("red").From(5).Before(10).Descending();
/// ValueRange.All.StartingWith("dark ");
/// </code>
/// </example>
public sealed class ValueRange
{
    internal ValueRange(RangeQuery query, bool allowsIncomplete = false) =>
        (Query, AllowsIncomplete) = (query, allowsIncomplete);

    /// <summary>All values, in ascending order.</summary>
    public static ValueRange All { get; } = new(RangeQuery.All);

    internal RangeQuery Query { get; }

    internal bool AllowsIncomplete { get; }

    /// <summary>Selects the values that equal a value, or that begin with it.</summary>
    /// <param name="value">A whole value or its first part. For several leading parts, pass a tuple.</param>
    /// <returns>A range in ascending order.</returns>
    /// <exception cref="ArgumentException">A part is null, or its type has no stored order.</exception>
    public static ValueRange Of<T>(T value)
        where T : notnull => new(new([.. KeyLayout.Format(value)]));

    /// <summary>Requires that the next part, which must be a string, begins with a text.</summary>
    /// <returns>A new range.</returns>
    /// <exception cref="ArgumentException"><paramref name="prefix"/> is null, or is not valid Unicode.</exception>
    public ValueRange StartingWith(string prefix) => new(Query with { Prefix = FormatOne(prefix) }, AllowsIncomplete);

    /// <summary>Sets the inclusive lower bound of the next part.</summary>
    /// <returns>A new range.</returns>
    /// <exception cref="ArgumentException">The bound is null, has several parts, or has no stored order.</exception>
    public ValueRange From<T>(T bound)
        where T : notnull => new(Query with { From = FormatOne(bound) }, AllowsIncomplete);

    /// <summary>Sets the exclusive upper bound of the next part.</summary>
    /// <inheritdoc cref="From"/>
    public ValueRange Before<T>(T bound)
        where T : notnull => new(Query with { Before = FormatOne(bound) }, AllowsIncomplete);

    /// <summary>Selects the same values, beginning with the largest.</summary>
    /// <returns>A new range.</returns>
    public ValueRange Descending() => new(Query with { Descending = true }, AllowsIncomplete);

    /// <summary>
    /// Accepts an answer that lacks the grains which could not be indexed. <see cref="IndexPage.Unindexed"/> counts them.
    /// A query still fails while the index is being filled.
    /// </summary>
    /// <returns>A new range.</returns>
    public ValueRange AllowIncomplete() => new(Query, allowsIncomplete: true);

    private static string FormatOne(object bound) =>
        KeyLayout.Format(bound) is [var part]
            ? part
            : throw new ArgumentException(
                "A bound must be a single part. Pass the parts before it to ValueRange.Of.",
                nameof(bound)
            );
}
