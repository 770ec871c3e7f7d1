using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Logging.Console;
using OrleansPbft.Admin;

namespace OrleansPbft.Server;

/// <summary>Writes each entry of the log as one line, as .NET's simple formatter does.</summary>
/// <remarks>
/// Log messages quote text from peers, clients and certificates. This formatter escapes it, so that it can neither
/// control the terminal nor fake a line.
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
        var text =
            $"{logEntry.Category}[{logEntry.EventId.Id}] {logEntry.Formatter(logEntry.State, logEntry.Exception)} {logEntry.Exception}";
        textWriter.WriteLine($"{DateTimeOffset.Now:HH:mm:ss} {level}: {TerminalWriter.EscapeLine(text.TrimEnd())}");
    }
}
