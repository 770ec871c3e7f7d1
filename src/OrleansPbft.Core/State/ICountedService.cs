namespace OrleansPbft.Core;

/// <summary>
/// A service that limits how much work the operations of one request may cause together. Otherwise a bundle of a
/// thousand expensive ones would stop all replicas for many seconds.
/// </summary>
internal interface ICountedService
{
    /// <summary>
    /// How many steps the operations of the current request or read took. Each is a unit of <see cref="Work"/>.
    /// </summary>
    int Steps { get; }

    /// <summary>Resets the count of steps, because a new request or read begins.</summary>
    void BeginRequest();
}
