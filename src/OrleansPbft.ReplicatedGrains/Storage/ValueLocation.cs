using System.Globalization;

namespace OrleansPbft.ReplicatedGrains;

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
    /// <summary>Parses the key of a grain's record, or a key that begins like a collection entry's.</summary>
    /// <exception cref="FormatException">A segment of an entry's key is missing, or should be a number.</exception>
    public static ValueLocation Parse(string text)
    {
        var rest = text.AsSpan();
        if (!rest.StartsWith(CollectionHeader.Entries, StringComparison.Ordinal))
            return new(text, GrainPath.Parse(text)!.Value, Collection: null, CollectionId: 0, IsClearing: false);

        rest = rest[CollectionHeader.Entries.Length..];
        var name = TakeSegment(ref rest).ToString();
        var keyLength = int.Parse(TakeSegment(ref rest), CultureInfo.InvariantCulture);
        var grain = new GrainPath(name, rest[..keyLength].ToString());
        rest = rest[(keyLength + 1)..];
        var collection = TakeSegment(ref rest).ToString();
        var isClearing = !rest.Contains('/');
        var id = long.Parse(isClearing ? rest : TakeSegment(ref rest), CultureInfo.InvariantCulture);
        return new(text, grain, collection, id, isClearing);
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

/// <summary>The fields, a state or a collection of a class, for example as the data of one table of a projection.</summary>
/// <param name="Facet">The state or collection; null for the fields.</param>
internal sealed record ValueSource(GrainClass Grain, GrainFacet? Facet)
{
    /// <summary>The name in the grain's <see cref="GrainRecord"/>.</summary>
    public string Member => Facet?.Member ?? GrainRecord.Fields;

    public Codec Codec => Facet?.Codec ?? Grain.Fields;

    /// <summary>The beginning of the keys in the replicated state under which the data is stored.</summary>
    public string Prefix => $"{(Collection is null ? "" : CollectionHeader.Entries)}{Grain.Name}/";

    /// <summary>The name of the collection; null for the fields or a state.</summary>
    public string? Collection => Facet is { IsCollection: true } ? Facet.Name : null;

    public bool Includes(ValueLocation location) =>
        location.Grain.Name == Grain.Name && location.Collection == Collection;
}
