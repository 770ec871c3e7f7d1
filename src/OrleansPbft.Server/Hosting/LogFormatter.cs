using System.Diagnostics;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Logging.Console;
using OrleansPbft.Admin;

namespace OrleansPbft.Server;

/// <summary>Writes each entry of the log as one line, with an indented line for each exception and each frame.</summary>
/// <remarks>
/// Messages and exceptions quote text from peers, clients and certificates. This formatter escapes it, so that it can
/// neither control the terminal nor begin a line.
/// The log has no colours, because the standard output of a silo escapes every control character.
/// </remarks>
internal sealed class LogFormatter() : ConsoleFormatter(nameof(LogFormatter))
{
    public override void Write<TState>(
        in LogEntry<TState> logEntry,
        IExternalScopeProvider? scopeProvider,
        TextWriter textWriter
    )
    {
        var level = logEntry.LogLevel switch
        {
            LogLevel.Trace => "trce",
            LogLevel.Debug => "dbug",
            LogLevel.Information => "info",
            LogLevel.Warning => "warn",
            LogLevel.Error => "fail",
            _ => "crit",
        };
        var head =
            $"{DateTimeOffset.Now:HH:mm:ss} {level}: {logEntry.Category}[{logEntry.EventId.Id}] {logEntry.Formatter(logEntry.State, logEntry.Exception)}";

        // The logger reuses its writer. So write nothing until all members of the exceptions have returned.
        string[] lines = logEntry.Exception is { } failure
            ? [head, .. FailureLog.Flatten(failure).SelectMany(LinesOf)]
            : [head];
        foreach (var line in lines)
            textWriter.WriteLine(TerminalWriter.EscapeLine(line.TrimEnd()));
    }

    /// <remarks>
    /// Only the frames that the runtime has recorded get lines of their own. An exception's <c>StackTrace</c> can be
    /// overridden, or come from another process. What it adds to those frames stays in the line of the message.
    /// </remarks>
    private static IEnumerable<string> LinesOf(Exception failure)
    {
        var frames = new StackTrace(failure, fNeedFileInfo: true).ToString().TrimEnd();
        var claimed = failure.StackTrace ?? "";
        var added = claimed.EndsWith(frames, StringComparison.Ordinal) ? claimed[..^frames.Length] : claimed;
        return
        [
            $" ---> {failure.GetType()}: {failure.Message} {added}",
            .. frames
                .Split(Environment.NewLine, StringSplitOptions.RemoveEmptyEntries)
                .Select(static frame => $"   {frame.Trim()}"),
        ];
    }
}
