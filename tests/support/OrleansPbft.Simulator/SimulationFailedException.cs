namespace OrleansPbft.Simulator;

/// <summary>
/// A run broke a property of the protocol. The message names the property, the seed, and the command that replays the
/// run.
/// </summary>
internal sealed class SimulationFailedException : Exception
{
    /// <summary>Makes an exception without a message.</summary>
    public SimulationFailedException() { }

    /// <summary>Makes an exception with a message.</summary>
    public SimulationFailedException(string message)
        : base(message) { }

    /// <summary>Makes an exception with a message and its cause.</summary>
    public SimulationFailedException(string message, Exception innerException)
        : base(message, innerException) { }

    /// <summary>The name of the broken property, for example <c>Agreement</c> or <c>Liveness</c>. If something
    /// else ended the run, the name of that exception.</summary>
    public string Property =>
        InnerException switch
        {
            null or SimulationFailedException => Head((InnerException ?? this).Message),
            var other => other.GetType().Name,
        };

    private static string Head(string message) =>
        message.IndexOf(':', StringComparison.Ordinal) is > 0 and var at ? message[..at] : message;
}
