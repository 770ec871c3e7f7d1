namespace OrleansPbft.Client;

/// <summary>
/// The wire form of a <c>ValueRange</c>. Each part is text: its JSON, without the quotes of a string. So a caller need
/// not know the types of the parts.
/// </summary>
/// <param name="Values">The values of the leading parts.</param>
/// <param name="Prefix">The text with which the next part begins.</param>
/// <param name="From">The inclusive lower bound of the next part.</param>
/// <param name="Before">The exclusive upper bound of the next part.</param>
internal sealed record RangeQuery(
    string[] Values,
    string? Prefix = null,
    string? From = null,
    string? Before = null,
    bool Descending = false
)
{
    public static RangeQuery All { get; } = new([]);
}
