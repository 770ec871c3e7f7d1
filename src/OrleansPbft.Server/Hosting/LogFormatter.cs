using Microsoft.Extensions.Logging.Abstractions;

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
        var lines = logEntry.Exception is { } failure ? EscapedException.LinesOf(failure) : [];
        foreach (var line in lines.Prepend(TerminalText.EscapeLine(head.TrimEnd())))
            textWriter.WriteLine(line);
    }
}
