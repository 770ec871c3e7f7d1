namespace OrleansPbft.GrainStore;

/// <summary>The parsed key of a grain's record, of an entry of a durable collection, or of a collection that was cleared.</summary>
/// <param name="Text">
/// The key of the record or entry in the replicated state. For a cleared collection, the key prefix of its entries
/// without the last slash.
/// </param>
/// <param name="Collection">The name of the collection; null for a record.</param>
/// <param name="CollectionId">The <see cref="CollectionHeader.Id"/>; 0 for a record.</param>
/// <param name="IsClearing">True if all entries of the collection with that id are permanently deleted.</param>
internal sealed record ValueLocation(
    string Text,
    GrainPath Grain,
    string? Collection,
    long CollectionId,
    bool IsClearing
)
{
    public const string HistoryEntries = "~history/";

    /// <summary>The <see cref="Collection"/> of a history's entries, which has a new id after each erasure.</summary>
    public const string History = "/history";

    /// <summary>Parses the key of a grain's record, or a key that begins like that of a collection's or a history's entry.</summary>
    /// <exception cref="FormatException">A segment of an entry's key is missing, or should be a number.</exception>
    public static ValueLocation Parse(string text)
    {
        var rest = text.AsSpan();
        var isHistory = rest.StartsWith(HistoryEntries, StringComparison.Ordinal);
        if (!isHistory && !rest.StartsWith(CollectionHeader.Entries, StringComparison.Ordinal))
            return new(text, GrainPath.Parse(text)!.Value, Collection: null, CollectionId: 0, IsClearing: false);

        rest = rest[(isHistory ? HistoryEntries : CollectionHeader.Entries).Length..];
        var name = TakeSegment(ref rest).ToString();
        var keyLength = int.Parse(TakeSegment(ref rest), CultureInfo.InvariantCulture);
        var grain = new GrainPath(name, rest[..keyLength].ToString());
        rest = rest[(keyLength + 1)..];
        var collection = isHistory ? History : TakeSegment(ref rest).ToString();
        var isClearing = !rest.Contains('/');
        var id = long.Parse(isClearing ? rest : TakeSegment(ref rest), CultureInfo.InvariantCulture);
        return new(text, grain, collection, isHistory ? id + 1 : id, isClearing);
    }

    private static ReadOnlySpan<char> TakeSegment(scoped ref ReadOnlySpan<char> rest)
    {
        var length = rest.IndexOf('/');
        if (length < 0)
            throw new FormatException("The row key is not the key of an entry of a collection.");
        var segment = rest[..length];
        rest = rest[(length + 1)..];
        return segment;
    }
}
