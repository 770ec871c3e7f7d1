using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Logging.Console;
using OrleansPbft.Admin;

namespace OrleansPbft.Server;

/// <summary>Writes each entry of the log as one line, as .NET's simple formatter does.</summary>
/// <remarks>
/// Log messages quote text from peers, clients and certificates. This formatter escapes it, so that it can neither
/// control the terminal nor fake a line.
/// </remarks>
internal sealed class LogFormatter() : ConsoleFormatter(nameof(LogFormatter))
{
    private const int Red = 31;
    private const int Green = 32;
    private const int Yellow = 33;
    private const int Grey = 90;

    private static readonly bool HasColour =
        !Console.IsOutputRedirected && string.IsNullOrEmpty(Environment.GetEnvironmentVariable("NO_COLOR"));

    public override void Write<TState>(
        in LogEntry<TState> logEntry,
        IExternalScopeProvider? scopeProvider,
        TextWriter textWriter
    )
    {
        var (level, colour) = logEntry.LogLevel switch
        {
            LogLevel.Trace => ("trce", Grey),
            LogLevel.Debug => ("dbug", Grey),
            LogLevel.Information => ("info", Green),
            LogLevel.Warning => ("warn", Yellow),
            LogLevel.Error => ("fail", Red),
            _ => ("crit", Red),
        };
        var text =
            $"{logEntry.Category}[{logEntry.EventId.Id}] {logEntry.Formatter(logEntry.State, logEntry.Exception)} {logEntry.Exception}";
        textWriter.WriteLine(
            $"{DateTimeOffset.Now:HH:mm:ss} {(HasColour ? $"\e[{colour}m{level}\e[39m" : level)}: {TerminalWriter.EscapeLine(text.TrimEnd())}"
        );
    }
}
