namespace OrleansPbft.Core;

/// <summary>Marks the API that may change in a minor release (docs/reference/compatibility.md).</summary>
internal static class Preview
{
    /// <summary>The diagnostic that the compiler reports where such an API is used.</summary>
    public const string Id = "PBFT901";
}
