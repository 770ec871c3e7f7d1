using OrleansPbft.Core;

namespace OrleansPbft.ClientConsole.Tables;

/// <param name="Line">The line that has proved the form; null if an option has chosen it.</param>
internal sealed record SettledForm(string Column, string Form, long? Line);

internal sealed record SkippedLines(string Reason, string Lines);

/// <summary>What the console has decided about a file. A load and a dry run both print it, also as JSON.</summary>
internal sealed record TableReading(SettledForm[] Forms, SkippedLines[] Skipped)
{
    public IEnumerable<string> Describe() =>
        Forms
            .Select(static one =>
                $"  Column {one.Column}: {one.Form}, {(one.Line is { } line ? $"as in line {line}" : "by an option")}."
            )
            .Concat(
                Skipped.Select(static one => $"  Skipped lines ({one.Reason}): {ErrorText.Abridge(one.Lines, 1000)}.")
            );
}
