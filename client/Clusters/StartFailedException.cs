namespace OrleansPbft.ClientConsole.Clusters;

/// <summary>A silo could not be built or did not start.</summary>
/// <param name="lines">The explanation, which is mostly output of the compiler or the silo.</param>
internal sealed class StartFailedException(string[] lines) : Exception(string.Join('\n', lines))
{
    public string[] Lines => lines;

    /// <summary>True if a silo exited during its start; false after a time-out or a failed build.</summary>
    public bool HasEnded { get; init; }
}
