namespace OrleansPbft.Core;

/// <summary>
/// A service that limits how much work the operations of one request may cause together. Otherwise a request with a
/// thousand expensive operations would stop all replicas for many seconds.
/// </summary>
internal interface ICountedService
{
    /// <summary>
    /// The work that the operations of the current request or read have done so far. It is measured in units of
    /// <see cref="Work"/> instead of time, so that every replica counts the same amount and stops at the same point.
    /// </summary>
    int Steps { get; }

    /// <summary>Resets the count of steps, because a new request or read begins.</summary>
    void BeginRequest();
}
