namespace OrleansPbft.ClientConsole.Clusters;

/// <summary>A silo could not be built or did not start.</summary>
/// <param name="lines">Say why, mostly in the words of the compiler or the silo.</param>
internal sealed class StartFailedException(string[] lines) : Exception(string.Join('\n', lines))
{
    public string[] Lines => lines;

    /// <summary>True if a silo has ended by itself.</summary>
    public bool HasEnded { get; init; }
}
