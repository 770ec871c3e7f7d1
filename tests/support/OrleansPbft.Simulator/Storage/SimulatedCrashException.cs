namespace OrleansPbft.Simulator.Storage;

/// <summary>
/// The machine of a <see cref="SimulatedStorage"/> crashed. The operation did not happen, and no later one will.
/// </summary>
internal sealed class SimulatedCrashException : Exception
{
    /// <summary>Makes an exception.</summary>
    public SimulatedCrashException()
        : this("The simulated machine crashed.") { }

    /// <summary>Makes an exception with a message.</summary>
    public SimulatedCrashException(string message)
        : base(message) { }

    /// <summary>Makes an exception with a message and its cause.</summary>
    public SimulatedCrashException(string message, Exception innerException)
        : base(message, innerException) { }
}
