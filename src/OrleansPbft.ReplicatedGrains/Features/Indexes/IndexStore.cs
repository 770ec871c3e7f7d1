using MessagePack;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>The rows of one index.</summary>
/// <remarks>
/// Queries scan the <em>listings</em>: rows whose keys are a term and a grain's key. The grain's
/// <see cref="GrainMetadata"/> has the term too, so that removing a listing needs neither the old state nor the old code.
/// </remarks>
internal sealed class IndexStore(ServiceState state, GrainIndex index, string prefix)
{
    /// <summary>Stands for the term of a grain whose getter fails. No real term is empty.</summary>
    public const string Failed = "";

    private const string ByTerm = "t/";
    private const string Unindexed = "u/";
    private const string StatusKey = "status";
    private const string PartsKey = "parts";

    private readonly string _nameOfTerm = NameOfTerm(prefix);

    public GrainIndex Index => index;

    public IndexStatus Status => state.GetExisting<IndexStatus>(prefix + StatusKey, "an index has a status");

    /// <summary>Null for an index that has begun in FormatVersion 1, until it is brought up to date.</summary>
    public IndexParts? Parts => state.Get<IndexParts>(prefix + PartsKey);

    /// <summary>True if a grain is listed while only some parts are null. FormatVersion 1 leaves such grains out.</summary>
    public bool ListsNulls => index.HasNullableParts && state.Contains(prefix + PartsKey);

    /// <summary>True for the rows that an <see cref="IndexCheck"/> needs of an earlier index.</summary>
    public static bool IsForCheck(string key) =>
        key.Split('/', 3) is not [_, _, var row] || !row.StartsWith(ByTerm, StringComparison.Ordinal);

    public static IndexStatus InitialStatus(ServiceState state, GrainIndex index) =>
        new(
            index.Name,
            state.Keys($"{index.Grain.Name}/").Any() ? IndexState.Filling : IndexState.Ready,
            scanned: 0,
            unindexed: 0
        );

    /// <summary>Returns the name under which the <see cref="GrainMetadata"/> has a term: the number in the index's prefix.</summary>
    public static string NameOfTerm(string rows) => rows[IndexCatalog.Prefix.Length..^1];

    /// <summary>Predicts a grain's metadata, and the listing that it names.</summary>
    public static PredictedRow Predict(string rows, GrainPath grain) =>
        new(GrainMetadata.KeyOf(grain), metadata =>
            ReadTerm(GrainMetadata.Find(metadata, NameOfTerm(rows))) is { } term
                ? rows + ByTerm + term + grain.Key
                : null
        );

    public void Save(IndexStatus status) => state.Put(prefix + StatusKey, status);

    public void SaveParts() => state.Put(prefix + PartsKey, index.Parts);

    public bool IsUnindexed(string key) => state.Contains(RowOf(key, Failed));

    /// <summary>Returns the term of a grain, or <see cref="Failed"/>; null if the grain is not listed.</summary>
    public string? FindTerm(string key) => ReadTerm(MetadataOf(key).Find(_nameOfTerm));

    /// <param name="term">A term, or <see cref="Failed"/>; null to remove the grain.</param>
    /// <returns>True if this has repaired the last unindexed grain.</returns>
    public bool Set(string key, string? term)
    {
        GrainMeter.Charge(GrainPrices.StepsPerLookup + key.Length);
        var old = FindTerm(key);
        if (old == term)
            return false;

        GrainMeter.Charge(GrainPrices.StepsPerIndexChange);
        if (old is not null)
            state.DeleteExisting(RowOf(key, old), "a grain is listed under its stored term");

        if (term is not null) // the metadata has shown that the grain has no other listing
            state.InsertBytes(RowOf(key, term), [MessagePackCode.True]);
        MetadataOf(key).Set(_nameOfTerm, term is null ? null : Encode(term));

        if ((old is Failed || term is Failed) && Status is var status)
            Save(status with { Unindexed = status.Unindexed + (term is Failed ? 1 : -1) });
        return old is Failed && Status.Unindexed == 0;
    }

    /// <summary>Enumerates the listed grains in a range of terms, each with its row's key for a cursor.</summary>
    public IEnumerable<(string Key, string Row)> Scan(KeyBounds bounds) =>
        state.Keys(prefix + ByTerm, bounds.From, bounds.To, bounds.IsDescending).Select(row => (KeyIn(row), row));

    public KeyPage ListUnindexed(string? after, int limit) => KeyPages.List(state, prefix + Unindexed, after, limit);

    private static string? ReadTerm(ReadOnlyMemory<byte>? stored) =>
        stored is { } bytes ? new MessagePackReader(bytes).ReadString() : null;

    private static byte[] Encode(string term)
    {
        using var buffer = MessagePackBuffer.Rent();
        var writer = new MessagePackWriter(buffer.Bytes);
        writer.Write(term);
        writer.Flush();
        return buffer.Bytes.WrittenSpan.ToArray();
    }

    private GrainMetadata MetadataOf(string key) => new(state, new(index.Grain.Name, key));

    private string RowOf(string key, string term) => prefix + (term is Failed ? Unindexed : ByTerm) + term + key;

    private string KeyIn(string row)
    {
        var start = 0;
        for (var parts = 0; parts < index.Layout.Parts.Length; parts++)
            start = row.IndexOf(OrderedKey.Terminator, start, StringComparison.Ordinal) + OrderedKey.Terminator.Length;
        return row[start..];
    }
}
