namespace OrleansPbft.ClientConsole.Tables;

/// <summary>A cell of <see cref="RejectedFile.RowColumn"/>, which names the row's record in the progress file.</summary>
/// <param name="KeyDigest">Shows that a spreadsheet has changed the key. Null if the user has deleted it.</param>
internal sealed record RowOrigin(string Load, long Number, long? InDoubtSince, string? KeyDigest)
{
    /// <summary>Returns null if the console has not written the cell.</summary>
    public static RowOrigin? Parse(string? cell)
    {
        var parts = (cell ?? "").Split('#', 2);
        return parts[0].Split('/') switch
        {
            [var load, var row] when Read(row) is { } number => new(load, number, null, parts.ElementAtOrDefault(1)),
            [var load, var row, var sent] when Read(row) is { } number && Read(sent) is { } at => new(
                load,
                number,
                at,
                parts.ElementAtOrDefault(1)
            ),
            _ => null,
        };

        static long? Read(string digits) =>
            long.TryParse(digits, NumberStyles.None, CultureInfo.InvariantCulture, out var value) && value > 0
                ? value
                : null;
    }

    public static string DigestOf(string key) =>
        Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(key)), 0, 4);

    public bool HasKey(string key) => KeyDigest is null || KeyDigest == DigestOf(key);

    /// <summary>The number has ten digits, so that the cells sort as text.</summary>
    public override string ToString() => $"{Load}/{Number:D10}{(InDoubtSince is { } at ? $"/{at}" : "")}#{KeyDigest}";
}
