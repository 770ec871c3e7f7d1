namespace OrleansPbft.ReplicatedGrains;

/// <summary>The fields, a state or a collection of a class, for example as the data of one table of a projection.</summary>
/// <param name="Facet">The state or collection; null for the fields.</param>
internal sealed record ValueSource(GrainClass Grain, GrainFacet? Facet)
{
    /// <summary>Names a class's history as a source. A colon and the names of members may follow, with commas.</summary>
    public const string History = "$history";

    /// <summary>Null unless the source is the history. Then these are the members whose versions its reader keeps.</summary>
    public string[]? Versioned { get; init; }

    /// <summary>The right that the reader has only for its own grains; null if it may read all of this source.</summary>
    public GrainData? OwnerOnly { get; init; }

    public bool IsHistory => Versioned is not null;

    public string Member => IsHistory ? History : Facet?.Member ?? GrainRecord.Fields;

    public Codec Codec => Facet?.Codec ?? Grain.Fields;

    /// <summary>The beginning of the keys in the replicated state under which the data is stored.</summary>
    public string Prefix =>
        $"{(IsHistory ? ValueLocation.HistoryEntries : Collection is null ? "" : CollectionHeader.Entries)}{Grain.Name}/";

    /// <summary>The name of the collection; null for the fields, a state or the history.</summary>
    public string? Collection => Facet is { IsCollection: true } ? Facet.Name : null;

    public bool Includes(ValueLocation location) =>
        location.Grain.Name == Grain.Name && location.Collection == (IsHistory ? ValueLocation.History : Collection);
}
