namespace OrleansPbft.Core;

/// <summary>A service whose operations name a row that they will read, for the <see cref="Prefetcher"/>.</summary>
internal interface IPrefetchedService
{
    /// <summary>Returns the key that an operation will probably read first; empty if that key is unknown.</summary>
    /// <remarks>
    /// The method runs on any thread, so it must use no state of the service. The operation may be malformed, and the
    /// method must not throw. A wrong key only wastes a look-up.
    /// </remarks>
    byte[] PredictKey(ReadOnlySpan<byte> operation);
}
