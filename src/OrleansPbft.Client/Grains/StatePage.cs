namespace OrleansPbft;

/// <summary>One page of grains with their states.</summary>
public sealed record StatePage
{
    [JsonConstructor]
    internal StatePage(IReadOnlyList<StateEntry> grains, string? next, long unindexed)
    {
        Grains = grains;
        Next = next;
        Unindexed = unindexed;
    }

    /// <summary>The grains, in the order of a page of keys. A page of large states is shorter than the limit.</summary>
    public IReadOnlyList<StateEntry> Grains { get; internal init; }

    /// <summary>The value to pass as <c>after</c> for the next page; null if this is the last one.</summary>
    public string? Next { get; internal init; }

    /// <inheritdoc cref="IndexPage.Unindexed"/>
    public long Unindexed { get; internal init; }
}

/// <summary>A grain in a <see cref="StatePage"/>.</summary>
public sealed record StateEntry
{
    [JsonConstructor]
    internal StateEntry(string key, JsonElement state)
    {
        Key = key;
        State = state;
    }

    /// <summary>The grain's key.</summary>
    public string Key { get; internal init; }

    /// <summary>
    /// An object with each state under its name, the fields under <c>$fields</c>, and <c>{"count":n}</c> for each
    /// collection.
    /// </summary>
    public JsonElement State { get; internal init; }
}
