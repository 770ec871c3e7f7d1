using Microsoft.Extensions.Logging;

namespace OrleansPbft.Gateway;

/// <summary>Escapes our log entries before any provider gets them, because they quote callers, peers and certificates.</summary>
internal class EscapingLogger(ILogger inner, bool escapes = true) : ILogger
{
    /// <summary>Replaces .NET's <see cref="Logger{T}"/>. An application's own implementation still wins.</summary>
    public static void AddTo(IServiceCollection services)
    {
        foreach (var known in services.Where(IsReplaced).ToArray())
            services.Remove(known);
        services.Insert(0, ServiceDescriptor.Singleton(typeof(ILogger<>), typeof(OfCategory<>)));

        static bool IsReplaced(ServiceDescriptor service) =>
            service.ImplementationType == typeof(Logger<>) || service.ImplementationType == typeof(OfCategory<>);
    }

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => inner.BeginScope(state);

    public bool IsEnabled(LogLevel logLevel) => inner.IsEnabled(logLevel);

    public void Log<TState>(
        LogLevel logLevel,
        EventId eventId,
        TState state,
        Exception? exception,
        Func<TState, Exception?, string> formatter
    )
    {
        if (!escapes || !IsEnabled(logLevel))
        {
            inner.Log(logLevel, eventId, state, exception, formatter);
            return;
        }

        // Providers for structured logs read the values, and the others the message.
        var values = state as IEnumerable<KeyValuePair<string, object?>> ?? [];
        var entry = new Entry(TerminalText.EscapeLine(formatter(state, exception)), values.Select(Escape));
        var failure = EscapedException.For(exception);
        inner.Log(logLevel, eventId, entry, failure, static (entry, _) => entry.ToString());
    }

    private static KeyValuePair<string, object?> Escape(KeyValuePair<string, object?> value) =>
        value.Value?.ToString() is { } text && TerminalText.EscapeLine(text) is var escaped && escaped != text
            ? new(value.Key, escaped)
            : value;

    /// <summary>The application's own categories pass unchanged.</summary>
    private sealed class OfCategory<T>(ILoggerFactory factory)
        : EscapingLogger(new Logger<T>(factory), typeof(T).Namespace?.Split('.')[0] == nameof(OrleansPbft)),
            ILogger<T>;

    private sealed class Entry(string message, IEnumerable<KeyValuePair<string, object?>> values)
        : List<KeyValuePair<string, object?>>(values)
    {
        public override string ToString() => message;
    }
}
