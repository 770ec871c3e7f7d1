namespace OrleansPbft.Core;

/// <summary>The keys from <paramref name="From"/> (inclusive) to <paramref name="To"/> (exclusive), in byte order.</summary>
/// <param name="To">The first key beyond the range; null if the range has no end.</param>
internal readonly record struct KeyRange(byte[] From, byte[]? To)
{
    public static KeyRange All { get; } = new([], null);

    public static KeyRange None { get; } = new([], []);

    public bool IsEmpty => !IsBelowEnd(From);

    public static KeyRange OfPrefix(ReadOnlySpan<byte> prefix) =>
        new(
            prefix.ToArray(),
            prefix.TrimEnd(byte.MaxValue) is [.. var start, var last] ? [.. start, (byte)(last + 1)] : null
        );

    /// <summary>Returns the least key above <paramref name="key"/>.</summary>
    public static byte[] After(ReadOnlySpan<byte> key) => [.. key, 0];

    public bool Contains(ReadOnlySpan<byte> key) => key.SequenceCompareTo(From) >= 0 && IsBelowEnd(key);

    public bool IsBelowEnd(ReadOnlySpan<byte> key) => To is null || key.SequenceCompareTo(To) < 0;

    /// <summary>Returns the part of this range at or above <paramref name="key"/>.</summary>
    public KeyRange AtLeast(byte[] key) => key.SequenceCompareTo(From) > 0 ? this with { From = key } : this;

    /// <summary>Returns the part of this range below <paramref name="key"/>.</summary>
    public KeyRange Below(byte[] key) => IsBelowEnd(key) ? this with { To = key } : this;

    /// <summary>Enumerates the rows of a sorted list whose keys are in this range.</summary>
    /// <param name="search">Gives the index of a row's key, or the complement of where it would be.</param>
    public IEnumerable<Row> Select(IReadOnlyList<Row> rows, Func<Row, int> search, bool isDescending)
    {
        var (first, end) = (IndexOf(From), To is null ? rows.Count : IndexOf(To));
        for (var i = 0; i < end - first; i++)
            yield return rows[isDescending ? end - 1 - i : first + i];

        int IndexOf(byte[] key)
        {
            var index = search(Row.Removal(key));
            return index < 0 ? ~index : index;
        }
    }

    public bool Equals(KeyRange other) =>
        From.SequenceEqual(other.From) && (To is null ? other.To is null : other.To?.SequenceEqual(To) == true);

    public override int GetHashCode() => From.Length;
}
