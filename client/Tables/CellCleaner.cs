namespace OrleansPbft.ClientConsole.Tables;

/// <summary>Undoes a file's escapes and spellings of null, and refuses what a spreadsheet may have damaged.</summary>
/// <remarks>Each method throws a <see cref="FormatException"/> whose message continues a sentence that begins with the cell.</remarks>
internal sealed partial class CellCleaner(TableFormat format, ColumnMap map)
{
    private const string Keep = "If it is meant, give --keep-suspect.";

    [GeneratedRegex(@"\\[\\bfnrtv]")]
    private static partial Regex Backslash { get; }

    [GeneratedRegex(
        @"^(-?[0-9]([.,][0-9]+)?E\+[0-9]{2,3}|#(N/[AD]|NV|(REF|VALUE|DIV/0|NUM|NULL|SPILL|CALC|BEZUG|WERT|ZAHL|VALEUR)!|(NAME|NOM)\?|#{4,})|Err:5[0-9]{2})\z",
        RegexOptions.ExplicitCapture
    )]
    private static partial Regex DamagedText { get; }

    /// <summary>Matches a whole number that has passed through a float, and invisible characters. Some scripts need joiners.</summary>
    [GeneratedRegex(@"^[0-9]+\.0\z|[\p{Cf}-[\u200C\u200D]]|(?<![^\x00-\x7F])[\u200C\u200D]")]
    private static partial Regex DamagedKey { get; }

    [GeneratedRegex(
        @"(^|\s)((sub|grand )?total[es]?|totaal|sum|(gesamt|zwischen)?summe|gesamt|(gesamt)?ergebnis|somme|suma|итого|合计|合計):?\z",
        RegexOptions.IgnoreCase | RegexOptions.ExplicitCapture
    )]
    private static partial Regex Total { get; }

    /// <summary>False once the file is checked, which saves the search in each cell that is sent.</summary>
    public bool RefusesSuspect { get; set; } = !format.KeepsSuspect;

    /// <summary>Cleans a cell of the key's column, or of one that has a parameter.</summary>
    public Cell Clean(Cell cell, int position)
    {
        var (column, isKey) = (map.Columns[position], position == map.Key);
        var isText = isKey || column!.IsText;
        if (cell.Kind == CellKind.Error)
            throw new FormatException("is an error of the sheet. Correct it, and save the workbook in a spreadsheet.");
        if (cell.Text is null || IsNull(cell, isText, mayBeNull: !isKey && column!.Type.IsNullable))
            return default;
        cell = RemoveApostrophe(RemoveBackslashes(cell));
        if (
            RefusesSuspect
            && FindSuspicion(cell, isText, isKey, column?.Type.Name is "double" or "single") is { } problem
        )
            throw new FormatException($"{problem} {Keep}");
        return cell;
    }

    /// <summary>Without this, an ignored cell would get another apostrophe in each file of rejected rows.</summary>
    public Cell CleanIgnored(Cell cell) =>
        map.Origin >= 0 && format.RemovesApostrophes == true ? RemoveApostrophe(cell) : cell;

    private static string? FindSuspicion(Cell cell, bool isText, bool isKey, bool isFloat) =>
        cell switch
        {
            { Kind: CellKind.Number } when (isKey || !isFloat) && NumberParser.HasTooManyDigits(cell.Text!) =>
                "has more than the 15 digits that a spreadsheet keeps. Round it, or enter it as text.",
            _ when !isText => null,
            { Kind: CellKind.Date or CellKind.Time } =>
                "is a date or a time, into which a spreadsheet may have turned a text.",
            { Text: { } text } when DamagedText.IsMatch(text) =>
                "looks like a spreadsheet's error, or a number that it has rounded.",
            _ when !isKey => null,
            { Text: { } key } when DamagedKey.IsMatch(key) => "is a key with an added .0 or an invisible character.",
            { Text: { } key } when Total.IsMatch(key) => "looks like a total. Leave its line out with --skip-line.",
            { Text: { } key, IsQuoted: false } when key.AsSpan().Trim().Length < key.Length =>
                "is a key with a space at one end.",
            _ => null,
        };

    /// <param name="isText">True if any word could be a value of the column.</param>
    private bool IsNull(Cell cell, bool isText, bool mayBeNull)
    {
        var text = cell.Text!;
        var isWord = format.NullWord is null ? Cell.IsNullWord(text) : text == format.NullWord;
        if (cell.IsQuoted && (isWord || text is ""))
            return format.HasQuotedNulls
                ?? (
                    map.Header.IsQuoted && mayBeNull && (isText || isWord)
                        ? throw new FormatException(
                            "may mean null, because this file quotes its cells without need. Give --quoted-null null or --quoted-null text."
                        )
                        : false
                );
        if (text is @"\N" && format.Escapes == Escapes.Backslashes)
            return true;
        if (text is @"\N" && !cell.IsQuoted)
            RequireChoiceOfEscapes();
        return isWord && isText && format.NullWord is null
            ? throw new FormatException($"may mean null. If so, give --null '{text}'. If it is text, give --null ''.")
            : isWord;
    }

    private Cell RemoveBackslashes(Cell cell)
    {
        if (cell.IsQuoted || !Backslash.IsMatch(cell.Text!))
            return cell;
        RequireChoiceOfEscapes();
        return format.Escapes == Escapes.Backslashes
            ? cell with
            {
                Text = Backslash.Replace(cell.Text!, static escape => Regex.Unescape(escape.Value)),
            }
            : cell;
    }

    private void RequireChoiceOfEscapes()
    {
        if (format.Escapes is null && map.Header.Separator == '\t' && map.Origin < 0)
            throw new FormatException(
                "has a backslash between tabs. For the text format of PostgreSQL's COPY, give --escapes backslashes, or copy with FORMAT csv. If backslashes are text, give --escapes quotes."
            );
    }

    private Cell RemoveApostrophe(Cell cell) =>
        cell.Text is not ['\'', .. var rest]
        || format.RemovesApostrophes == false
        || (map.Header.Separator == TableWriter.Workbook && rest.Trim('\'') is not "") // a workbook's text needs no protection
            ? cell
        : format.RemovesApostrophes is null
            ? throw new FormatException(
                "begins with an apostrophe, which may only keep it from being a formula. For a table that pbft has written, give --apostrophes remove. Otherwise give --apostrophes keep."
            )
        : rest is "" ? Cell.ObjectMark
        : cell with { Text = rest };
}
