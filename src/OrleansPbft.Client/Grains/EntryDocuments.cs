namespace OrleansPbft.Client;

/// <summary>Selects one page of a durable collection.</summary>
/// <param name="After">The <see cref="EntryPageDocument.Next"/> of the previous page; null for the first page.</param>
internal sealed record EntryQuery(string Collection, RangeQuery Range, string? After, int Limit);

/// <summary>One page of a durable collection. An entry of a dictionary has the properties key and value.</summary>
/// <param name="Entries">Null if the page stands for one entry that cannot be sent, so that no reader overlooks that entry.</param>
/// <param name="Next">The cursor of the next page; null if this is the last page.</param>
/// <param name="Problem">Why that entry cannot be sent; otherwise null.</param>
internal sealed record EntryPageDocument(IReadOnlyList<JsonElement>? Entries, string? Next, string? Problem = null);
