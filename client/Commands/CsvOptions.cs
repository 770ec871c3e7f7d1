using OrleansPbft.ClientConsole.Tables;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>The options of each command that can write a table.</summary>
internal sealed class CsvOptions(Command command)
{
    private readonly Option<bool> _csv = command.AddFlag("--csv", "Write a table as CSV.");
    private readonly Option<bool> _xlsx = command.AddFlag("--xlsx", "Write a table as a workbook.");
    private readonly Option<bool> _semicolons = command.AddFlag(
        "--semicolons",
        "With --csv: write semicolons and decimal commas, as Excel expects in much of Europe."
    );

    /// <summary>Returns null if no table is wanted, and <see cref="TableWriter.Workbook"/> for a workbook.</summary>
    public char? SeparatorOf(ParseResult parse) =>
        parse.GetValue(_csv) && parse.GetValue(_xlsx) ? throw new UsageException("Give either --csv or --xlsx.")
        : parse.GetValue(_csv) ? (parse.GetValue(_semicolons) ? ';' : ',')
        : parse.GetValue(_semicolons) ? throw new UsageException("--semicolons needs --csv.")
        : parse.GetValue(_xlsx) ? TableWriter.Workbook
        : null;
}
