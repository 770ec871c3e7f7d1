namespace OrleansPbft.ClientConsole.Tables;

/// <summary>The user's choices about how to read a table. Without a choice, a cell that needs it is refused.</summary>
internal sealed record TableFormat(string KeyColumn)
{
    public IReadOnlyList<string> IgnoredColumns { get; init; } = [];

    public bool? HasDecimalComma { get; init; }

    /// <summary>Patterns of .NET, such as <c>d/M/yyyy</c>.</summary>
    public IReadOnlyList<string> DateFormats { get; init; } = [];

    /// <summary>The first of the hundred years that <c>yy</c> can mean.</summary>
    public int? FirstYear { get; init; }

    public TimeZoneInfo? TimeZone { get; init; }

    public bool? RemovesApostrophes { get; init; }

    /// <summary>The text that means null if it has no quotes.</summary>
    public string? NullWord { get; init; }

    /// <summary>The given options without which a cell may still be read, but as another value.</summary>
    public string[] Choices =>
        [
            .. HasDecimalComma is null ? [] : (string[])["--decimal"],
            .. DateFormats is [] ? [] : (string[])["--date-format"],
            .. TimeZone is null ? [] : (string[])["--time-zone"],
        ];

    /// <summary>Is equal for two formats that read the same calls from a file.</summary>
    public string Fingerprint =>
        string.Join(
            '\n',
            [
                Column.Normalize(KeyColumn),
                $"{HasDecimalComma}",
                string.Join('\t', DateFormats.Order(StringComparer.Ordinal)),
                $"{FirstYear}",
                TimeZone?.Id,
                $"{RemovesApostrophes}",
                NullWord,
                .. IgnoredColumns.Select(Column.Normalize).Order(StringComparer.Ordinal),
            ]
        );
}
