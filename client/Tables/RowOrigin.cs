namespace OrleansPbft.ClientConsole.Tables;

/// <summary>A cell of <see cref="RejectedFile.RowColumn"/>, which names the row's record in the progress file.</summary>
/// <param name="Place">Where the row is in its batch, from 1; 0 without a batch.</param>
/// <param name="KeyDigest">Shows that a spreadsheet has changed the key. Null if the user has deleted it.</param>
internal sealed partial record RowOrigin(string Load, long Number, int Place, long? InDoubtSince, string? KeyDigest)
{
    [GeneratedRegex(
        @"^(?<load>[^/#]+)/(?!0+\b)(?<row>[0-9]{1,10})(\.(?<place>[0-9]{1,9}))?(/(?<sent>[0-9]{1,11}))?(#(?<key>.*))?\z",
        RegexOptions.ExplicitCapture
    )]
    private static partial Regex Grammar { get; }

    /// <summary>Returns null if the console has not written the cell.</summary>
    public static RowOrigin? Parse(string? cell)
    {
        return Grammar.Match(cell ?? "") is { Success: true, Groups: var parts }
            ? new(
                parts["load"].Value,
                Read("row") ?? 0,
                (int)(Read("place") ?? 0),
                Read("sent"),
                parts["key"] is { Success: true } key ? key.Value : null
            )
            : null;

        long? Read(string name) =>
            parts[name].Success ? long.Parse(parts[name].Value, CultureInfo.InvariantCulture) : null;
    }

    public static string DigestOf(string key) =>
        Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(key)), 0, 4);

    public bool HasKey(string key) => KeyDigest is null || KeyDigest == DigestOf(key);

    /// <summary>The numbers have leading zeros, so that the cells sort as text.</summary>
    public override string ToString() =>
        $"{Load}/{Number:D10}{(Place > 0 ? $".{Place:D6}" : "")}{(InDoubtSince is { } at ? $"/{at}" : "")}#{KeyDigest}";
}
