namespace OrleansPbft.Core;

/// <summary>A service with long polls. A <em>topic</em> is a name that the service chooses for something that can change.</summary>
internal interface IWatchedService
{
    /// <summary>Returns the topics that have changed since the last call. Null means that every topic may have changed.</summary>
    IReadOnlyCollection<string>? TakeChanged();
}
