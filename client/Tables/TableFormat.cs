namespace OrleansPbft.ClientConsole.Tables;

/// <summary>How a cell of a text file contains a separator or a line break.</summary>
internal enum Escapes
{
    Quotes,

    /// <summary>As in the text format of PostgreSQL's COPY.</summary>
    Backslashes,
    None,
}

/// <summary>The user's choices about how to read a table. Without a choice, a cell that needs it is refused.</summary>
internal sealed record TableFormat(string KeyColumn)
{
    /// <summary>The <see cref="TimeZone"/> that leaves a time without an offset as it is.</summary>
    public const string KeepZone = "keep";

    public IReadOnlyList<string> IgnoredColumns { get; init; } = [];

    public IReadOnlyList<long> SkippedLines { get; init; } = [];

    public bool? HasDecimalComma { get; init; }

    public IReadOnlyList<string> Currencies { get; init; } = [];

    /// <summary>True if 12% is 0.12, and false if it is 12.</summary>
    public bool? IsPercentFraction { get; init; }

    /// <summary>Patterns of .NET, such as <c>d/M/yyyy</c>.</summary>
    public IReadOnlyList<string> DateFormats { get; init; } = [];

    /// <summary>The first of the hundred years that <c>yy</c> can mean.</summary>
    public int? FirstYear { get; init; }

    public string? TimeZone { get; init; }

    public (string True, string False)? Booleans { get; init; }

    public bool? IsHex { get; init; }

    public bool? RemovesApostrophes { get; init; }

    /// <summary>The text that means null if it has no quotes.</summary>
    public string? NullWord { get; init; }

    public bool? HasQuotedNulls { get; init; }

    public Escapes? Escapes { get; init; }

    public string? Sheet { get; init; }

    public bool? LoadsHiddenRows { get; init; }

    /// <summary>True if what looks like damage or a total is meant.</summary>
    public bool KeepsSuspect { get; init; }

    /// <summary>The most rows in the list of one call; null if each row is a call.</summary>
    public int? Batch { get; init; }

    /// <summary>The given options without which a cell may still be read, but as another value.</summary>
    public string[] Choices =>
        [
            .. HasDecimalComma is null ? [] : (string[])["--decimal"],
            .. DateFormats is [] ? [] : (string[])["--date-format"],
            .. TimeZone is null ? [] : (string[])["--time-zone"],
            .. Booleans is null ? [] : (string[])["--booleans"],
            .. Batch is null ? [] : (string[])["--batch"],
        ];

    /// <summary>Is equal for two formats that read the same calls from a file. Progress files store its digest.</summary>
    public string Fingerprint =>
        string.Join(
            '\n',
            [
                Column.Normalize(KeyColumn),
                $"{HasDecimalComma}",
                string.Join('\t', DateFormats.Order(StringComparer.Ordinal)),
                $"{FirstYear}",
                TimeZone is KeepZone ? null : TimeZone,
                $"{RemovesApostrophes}",
                NullWord,
                .. IgnoredColumns.Select(Column.Normalize).Order(StringComparer.Ordinal),
                .. FurtherChoices is var further && further != new TableFormat("").FurtherChoices
                    ? [further]
                    : (string[])[],
            ]
        );

    /// <summary>The choices that 1.0.0 lacks. One that reads a cell as 1.0.0 does counts as none, so its loads continue.</summary>
    private string FurtherChoices =>
        $"{IsPercentFraction} {Booleans} {IsHex == true} {HasQuotedNulls == true} {Escapes ?? default} {LoadsHiddenRows} {Batch} {string.Join(',', SkippedLines.Order())} {Sheet}";

    /// <summary>
    /// Lists this format, and those with which a load that it continues may have begun. They lack options that change
    /// neither the number nor the values of a row that both formats accept.
    /// </summary>
    public List<TableFormat> WithEarlierFormats()
    {
        List<TableFormat> all = [this];
        if (HasDecimalComma == false)
            all.Add(this with { HasDecimalComma = null });
        if (DateFormats.All(TimeParser.IsBuiltIn))
            all.AddRange([.. all.Select(static one => one with { DateFormats = [] })]);
        if (Batch is null)
            all.AddRange([.. all.Select(static one => one with { SkippedLines = [] })]);
        return all;
    }
}
