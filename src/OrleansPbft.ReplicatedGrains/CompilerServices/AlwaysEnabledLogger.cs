using System.Diagnostics;

namespace OrleansPbft.ReplicatedGrains.CompilerServices;

/// <summary>
/// Formats every log message exactly once, inside the grain call. The real logger receives only finished text and plain
/// values. Otherwise each replica's log level and sinks would decide how often a grain's <c>ToString</c> runs, and the
/// replicas could diverge.
/// </summary>
internal sealed class AlwaysEnabledLogger(ILogger inner) : ILogger
{
    public bool IsEnabled(LogLevel logLevel) => logLevel != LogLevel.None;

    public void Log<TState>(
        LogLevel logLevel,
        EventId eventId,
        TState state,
        Exception? exception,
        Func<TState, Exception?, string> formatter
    )
    {
        var message = new Message(PlainValuesOf(state), formatter(state, exception));
        Forward(() => inner.Log(logLevel, eventId, message, exception, static (message, _) => message.ToString()));
    }

    public IDisposable BeginScope<TState>(TState state)
        where TState : notnull
    {
        var message = new Message(PlainValuesOf(state), state.ToString() ?? "");
        IDisposable? scope = null;
        Forward(() => scope = inner.BeginScope(message));
        return new Scope(scope);
    }

    private static KeyValuePair<string, object?>[] PlainValuesOf<TState>(TState state)
    {
        var values = (state as IEnumerable<KeyValuePair<string, object?>> ?? [])
            .Where(static pair =>
                pair.Value is null or string or decimal or Enum or Guid or DateTime or DateTimeOffset or TimeSpan
                || pair.Value.GetType().IsPrimitive
            )
            .ToArray();

        // Charge the call's work budget for the string arguments only. The charge must be equal at all replicas, but
        // the length of the whole message can differ, because a logged exception contains file paths of the machine.
        Costs.Scan(values.Sum(static pair => Sizes.Of(pair.Value as string)));
        return values;
    }

    private static void Forward(Action log)
    {
        var paused = GrainMeter.Pause();
        try
        {
            log();
        }
        catch (Exception problem) when (problem is not OutOfMemoryException)
        {
            // A sink that fails at one replica must not change the result there. The failure goes to Trace, because the
            // logger is broken.
            Trace.TraceError($"A logger failed in a replicated call: {problem}");
        }
        finally
        {
            GrainMeter.Resume(paused);
        }
    }

    private sealed class Message(KeyValuePair<string, object?>[] values, string text)
        : List<KeyValuePair<string, object?>>(values)
    {
        public override string ToString() => text;
    }

    private sealed class Scope(IDisposable? inner) : IDisposable
    {
        public void Dispose() => Forward(() => inner?.Dispose());
    }
}
