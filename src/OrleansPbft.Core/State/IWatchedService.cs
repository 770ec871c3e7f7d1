namespace OrleansPbft.Core;

/// <summary>A service that has reads whose answer waits for a change (ADR 0060). Topics are names of its own choice.</summary>
internal interface IWatchedService
{
    /// <summary>The topics for which the last query waits; null if it does not. Its result must not depend on the state.</summary>
    string[]? TakeAwaited();

    /// <summary>The topics that have changed since the last call; null if any may have.</summary>
    IReadOnlyCollection<string>? TakeChanged();
}
