namespace OrleansPbft.ClientConsole.Tables;

/// <summary>The type that a workbook stores with a cell. Each cell of CSV is text.</summary>
internal enum CellKind : byte
{
    Text,

    /// <summary>A number with a decimal point, and with a percent sign if the sheet shows one.</summary>
    Number,
    Boolean,

    /// <summary>A date in ISO 8601, perhaps with a time.</summary>
    Date,

    /// <summary>A time of day or a duration.</summary>
    Time,
    Error,
}

/// <summary>A cell of a table, without its quotes and without the apostrophe that protects it.</summary>
/// <param name="Text">Null for an empty cell without quotes, as in PostgreSQL's COPY.</param>
internal readonly record struct Cell(string? Text, bool IsQuoted = false, CellKind Kind = CellKind.Text)
{
    /// <summary>
    /// The first cell of an object whose members are all null, which would otherwise look like a null object. It is
    /// written as a lone apostrophe, which no text is.
    /// </summary>
    public static Cell ObjectMark { get; } = new("");

    public bool IsBlank => string.IsNullOrWhiteSpace(Text);

    /// <summary>True for the words that databases write for null. Without quotes they are ambiguous.</summary>
    public static bool IsNullWord(string text) => text is "NULL" or @"\N";

    public static Cell Of(string? text) => new(text, IsQuoted: text is "");
}
