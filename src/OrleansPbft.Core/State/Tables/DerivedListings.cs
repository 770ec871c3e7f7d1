namespace OrleansPbft.Core;

/// <summary>
/// The rows of indexes that follow from the grains' metadata. No call writes them, and no outcome has them. Each
/// checkpoint adds them to its rows, so they are hashed, transferred and repaired like all others
/// (docs/internals/persistence.md#derived-listings).
/// </summary>
/// <remarks>
/// Metadata is a MessagePack map, whose first entries may each have a <see cref="Mark"/> and an index's id as the name,
/// and a term as the value. Such an entry of <c>Type/key</c> gives a row with the key FF FF ‖ id ‖ <c>/</c> ‖ term ‖ key.
/// </remarks>
internal static class DerivedListings
{
    /// <summary>The only table that has derived listings.</summary>
    public const string Table = "ReplicatedGrains/5";

    public const char Mark = '#';

    public const int MaxTermBytes = byte.MaxValue;

    private static readonly byte[] MetadataPrefix = Encoding.UTF8.GetBytes(JoinedRow.MetadataPrefix);

    /// <summary>Begins the key of each derived listing, and sorts after all other keys of their table.</summary>
    public static byte[] Prefix { get; } = [0xFF, 0xFF];

    /// <summary>Returns how much a change of one row makes the listings grow, and the weight of the changed listings.</summary>
    /// <param name="listings">Receives those changes.</param>
    public static (int Count, int Size, int Weight) Measure(RowChange change, List<RowChange>? listings = null)
    {
        var before = TermsOf(change.Before);
        var after = TermsOf(change.After);
        if (before.SequenceEqual(after))
            return default;
        var path = change.After.KeySpan;
        path = path.StartsWith(MetadataPrefix) ? path[MetadataPrefix.Length..] : path;
        var key = path[(path.IndexOf((byte)'/') + 1)..];
        var (count, size, weight) = (0, 0, 0);
        foreach (var sign in (ReadOnlySpan<int>)[-1, 1])
        {
            for (var terms = sign < 0 ? before : after; TryRead(ref terms, out var id, out var term); )
            {
                if (Contains(sign < 0 ? after : before, id, term))
                    continue;
                var bytes = Row.HeadBytes + Prefix.Length + id.Length + 1 + term.Length + key.Length;
                (count, size, weight) = (count + sign, size + (sign * bytes), weight + bytes + StateRange.RowWeight);
                listings?.Add(ChangeOf([.. Prefix, .. id, (byte)'/', .. term, .. key], isAdded: sign > 0));
            }
        }

        return (count, size, weight);
    }

    /// <summary>Returns the listings that changes of rows remove or add. Only their <see cref="Sum"/> is valid.</summary>
    public static List<RowChange> Of(params ReadOnlySpan<RowChange> changes)
    {
        List<RowChange> listings = [];
        foreach (var change in changes)
            Measure(change, listings);
        return listings;
    }

    /// <summary>Leaves one change of each listing. While metadata moves between two rows, both have its listings or neither does.</summary>
    public static IEnumerable<RowChange> Sum(List<RowChange> listings)
    {
        Dictionary<Row, (RowChange Change, int Count)> sums = new(listings.Count, Row.ByKey);
        foreach (var listing in listings)
        {
            ref var sum = ref CollectionsMarshal.GetValueRefOrAddDefault(sums, listing.After, out _);
            sum = (sum.Count == 0 ? listing : sum.Change, sum.Count + listing.After.Count - listing.Before.Count);
        }

        Invariant.Require(sums.Values.All(static sum => Math.Abs(sum.Count) <= 1), "a grain's metadata is in one row");
        return from sum in sums.Values where sum.Count != 0 select sum.Change;
    }

    private static RowChange ChangeOf(ReadOnlySpan<byte> key, bool isAdded) =>
        isAdded ? new(Row.Removal(key), new(key, version: 0, [])) : new(new(key, version: 0, []), Row.Removal(key));

    private static bool Contains(ReadOnlySpan<byte> terms, ReadOnlySpan<byte> id, ReadOnlySpan<byte> term)
    {
        while (TryRead(ref terms, out var otherId, out var otherTerm))
        {
            if (id.SequenceEqual(otherId))
                return term.SequenceEqual(otherTerm);
        }

        return false;
    }

    /// <summary>Returns the marked entries of a row's metadata; empty for any other row.</summary>
    private static ReadOnlySpan<byte> TermsOf(Row row)
    {
        var metadata = row.KeySpan.StartsWith(MetadataPrefix) ? row.Value : JoinedRow.Split(row).Metadata;
        var entries = metadata.Span is [0xDE, _, _, .. var many] ? many : metadata.Span[Math.Min(1, metadata.Length)..];
        var rest = entries;
        while (TryRead(ref rest, out _, out _)) { }

        return entries[..^rest.Length];
    }

    /// <summary>Reads the next entry, if it is marked. Its name is a fixstr, and its value a fixstr or a str 8.</summary>
    private static bool TryRead(
        scoped ref ReadOnlySpan<byte> entries,
        out ReadOnlySpan<byte> id,
        out ReadOnlySpan<byte> term
    )
    {
        id = term = default;
        if (entries is not [> 0xA0 and < 0xC0 and var head, (byte)Mark, ..] || entries.Length < (head & 0x1F) + 3)
            return false;
        var value = entries[(1 + (head & 0x1F))..];
        var (start, length) = value[0] == 0xD9 ? (2, value[1]) : (1, value[0] & 0x1F);
        if (start + length > value.Length)
            return false;
        id = entries[2..^value.Length];
        term = value.Slice(start, length);
        entries = value[(start + length)..];
        return true;
    }
}
