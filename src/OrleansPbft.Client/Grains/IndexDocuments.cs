namespace OrleansPbft;

/// <summary>One page of the grains that a query of an index has found.</summary>
public sealed record IndexPage
{
    [JsonConstructor]
    internal IndexPage(IReadOnlyList<string> keys, string? next, long unindexed)
    {
        Keys = keys;
        Next = next;
        Unindexed = unindexed;
    }

    /// <summary>
    /// The grains' keys, sorted by the indexed value and then by their UTF-8 bytes. A page of long keys may be shorter than
    /// the limit.
    /// </summary>
    public IReadOnlyList<string> Keys { get; internal init; }

    /// <summary>The value to pass as <c>after</c> for the next page; null if this is the last one.</summary>
    public string? Next { get; internal init; }

    /// <summary>See <see cref="IndexStatus.Unindexed"/>. It is 0 unless the query allows an incomplete answer.</summary>
    public long Unindexed { get; internal init; }
}

/// <summary>The progress of an index's <em>fill</em>, which adds the grains that predate the index.</summary>
public sealed record IndexStatus
{
    [JsonConstructor]
    internal IndexStatus(string name, IndexState state, long scanned, long unindexed)
    {
        Name = name;
        State = state;
        Scanned = scanned;
        Unindexed = unindexed;
    }

    /// <summary>The name of the indexed property.</summary>
    public string Name { get; internal init; }

    /// <summary>Whether the index answers queries.</summary>
    public IndexState State { get; internal init; }

    /// <summary>How many grains the fill has visited.</summary>
    public long Scanned { get; internal init; }

    /// <summary>
    /// The number of grains for which the indexed property cannot be computed, and which no query finds. This is
    /// normally 0, because a call or an upgrade that would leave such a state fails. Otherwise queries fail, unless they
    /// allow an incomplete answer.
    /// </summary>
    public long Unindexed { get; internal init; }
}

/// <summary>Whether an index answers queries.</summary>
[JsonConverter(typeof(JsonStringEnumConverter<IndexState>))]
public enum IndexState
{
    /// <summary>The fill is under way, and queries are refused.</summary>
    Filling,

    /// <summary>The fill is paused: the state has reached its quota, or the class would misread stored data.</summary>
    Paused,

    /// <summary>The index answers queries.</summary>
    Ready,
}
