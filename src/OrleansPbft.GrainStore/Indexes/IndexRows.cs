namespace OrleansPbft.GrainStore;

/// <summary>The rows of one index.</summary>
/// <remarks>
/// Queries scan the <em>listings</em>: rows whose keys are a term and a grain's key. The grain's
/// <see cref="GrainMetadata"/> has the term too, so that removing a listing needs neither the old state nor the old code.
/// Most listings are <see cref="DerivedListings"/>. A term in an array says that its listing is a
/// <see cref="Row.Constant"/>, whose removal needs no look-up either.
/// </remarks>
internal class IndexRows(ServiceState state, string grain, string prefix)
{
    public const string CatalogKey = "~indexes";

    public const string Prefix = "~index/";

    /// <summary>Stands for the term of a grain whose getter fails. No real term is empty.</summary>
    public const string Failed = "";

    private const string ByTerm = "t/";
    private const string Unindexed = "u/";
    private const string StatusKey = "status";
    private const string PartsKey = "parts";

    /// <summary>Marked terms come first in the metadata, and must all be in its first row.</summary>
    private const int MaxDerivingBytes = 4 << 10;

    private readonly string _id = prefix[Prefix.Length..^1];
    private readonly string _markedId = $"{DerivedListings.Mark}{prefix.AsSpan()[Prefix.Length..^1]}";

    public IndexStatus Status => state.GetExisting(ApiFormats.IndexStatus, prefix + StatusKey, "an index has a status");

    /// <summary>Null for an index that has begun in FormatVersion 1, until it is brought up to date.</summary>
    public IndexParts? Parts => state.Get(IndexParts.Format, prefix + PartsKey);

    public bool HasParts => state.Contains(prefix + PartsKey);

    /// <summary>True for the rows that the check of an import needs of an earlier index.</summary>
    public static bool IsForCheck(string key) =>
        key.Split('/', 3) is not [_, _, var row] || !row.StartsWith(ByTerm, StringComparison.Ordinal);

    public void Save(IndexStatus status) => state.Put(ApiFormats.IndexStatus, prefix + StatusKey, status);

    public void Save(IndexParts parts) => state.Put(prefix + PartsKey, parts);

    /// <summary>Enumerates the listings in a range, each as its term and its grain's key.</summary>
    public IEnumerable<string> Scan(GrainFormat format, string from, string? to, bool isDescending) =>
        Derives(format)
            ? state.Listings(_id, prefix + ByTerm, from, to, isDescending)
            : state.Keys(prefix + ByTerm, from, to, isDescending);

    public bool IsUnindexed(string key) => state.Contains(RowOf(key, Failed));

    /// <summary>Returns the term of a grain, or <see cref="Failed"/>; null if the grain is not listed.</summary>
    public string? FindTerm(string key) => FindListing(MetadataOf(key).Stored).Term;

    /// <param name="term">A term, or <see cref="Failed"/>; null to remove the grain.</param>
    /// <returns>True if this has repaired the last unindexed grain.</returns>
    public bool Set(string key, string? term, GrainFormat format)
    {
        CallBudget.Current?.Charge(GrainPrices.StepsPerLookup + key.Length);
        var metadata = MetadataOf(key);
        var stored = metadata.Stored;
        var (old, was) = FindListing(stored);
        if (old == term)
            return false;

        CallBudget.Current?.Charge(GrainPrices.StepsPerIndexChange);
        if (was == Listing.Constant)
            state.DeleteConstant(RowOf(key, old!), MessagePackCode.True);
        else if (was == Listing.Versioned)
            state.DeleteExisting(RowOf(key, old!), "a grain is listed under its stored term");

        // The metadata has shown that the grain has no other listing.
        var kind =
            term is null ? Listing.None
            : !format.JoinsRows ? Listing.Versioned
            : Derives(format) && CanDerive(term, stored) ? Listing.Derived
            : Listing.Constant;
        if (kind == Listing.Constant)
            state.InsertConstant(RowOf(key, term!), MessagePackCode.True);
        else if (kind == Listing.Versioned)
            state.InsertBytes(RowOf(key, term!), [MessagePackCode.True]);
        if (old is not null && (term is null || NameOf(was) != NameOf(kind)))
            metadata.Set(NameOf(was), null);
        if (term is not null)
            metadata.Set(
                NameOf(kind),
                kind == Listing.Constant ? Formats.Texts.Encode([term]) : Formats.Text.Encode(term)
            );

        if ((old is Failed || term is Failed) && Status is var status)
            Save(status with { Unindexed = status.Unindexed + (term is Failed ? 1 : -1) });
        return old is Failed && Status.Unindexed == 0;
    }

    public KeyPage ListUnindexed(GrainFormat format, string? after, int limit) =>
        KeyPages.List(state, format, prefix + Unindexed, after, limit);

    /// <summary>Removes a grain's term after its index. That deletes a derived listing, and the others are hidden already.</summary>
    public void RemoveTerm(string key, GrainFormat format)
    {
        MetadataOf(key).Set(_id, null);
        if (Derives(format))
            MetadataOf(key).Set(_markedId, null);
    }

    private static bool CanDerive(string term, ReadOnlyMemory<byte>? metadata) =>
        Encoding.UTF8.GetByteCount(term) is > 0 and <= DerivedListings.MaxTermBytes
        && metadata is not { Length: > MaxDerivingBytes };

    private bool Derives(GrainFormat format) => format.JoinsRows && state.DerivesListings;

    /// <summary>Returns the name under which the <see cref="GrainMetadata"/> has a term.</summary>
    private string NameOf(Listing kind) => kind == Listing.Derived ? _markedId : _id;

    private (string? Term, Listing Kind) FindListing(ReadOnlyMemory<byte>? metadata) =>
        GrainMetadata.Find(metadata, _markedId) is { } derived ? (Formats.Text.Decode(derived), Listing.Derived)
        : GrainMetadata.Find(metadata, _id) is not { } term ? default
        : term.Span is [MessagePackCode.MinFixArray + 1, ..] ? (Formats.Text.Decode(term[1..]), Listing.Constant)
        : (Formats.Text.Decode(term), Listing.Versioned);

    private GrainMetadata MetadataOf(string key) => new(state, new(grain, key));

    private string RowOf(string key, string term) => prefix + (term is Failed ? Unindexed : ByTerm) + term + key;

    private enum Listing
    {
        None,
        Versioned,
        Constant,
        Derived,
    }
}

/// <summary>An index that the state has.</summary>
/// <param name="Definition">The names of the class and the index, and a digest of its code.</param>
/// <param name="Rows">The prefix of the index's rows.</param>
internal sealed record IndexEntry(string Definition, string Rows) : IStoredRecord<IndexEntry>
{
    public static IndexEntry Map(ref RecordCodec c, IndexEntry? r) =>
        new(c.Of("definition"u8, r?.Definition), c.Of("rows"u8, r?.Rows));
}
