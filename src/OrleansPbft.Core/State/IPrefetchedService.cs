namespace OrleansPbft.Core;

/// <summary>A service whose operations name the rows that they will read, for the <see cref="Prefetcher"/>.</summary>
internal interface IPrefetchedService
{
    /// <summary>Predicts the keys that some operations will read.</summary>
    /// <returns>Rounds of keys. Each round is loaded into the cache before the next is asked for.</returns>
    /// <remarks>
    /// The method runs on any thread, so it must use no state of the service. An operation may be malformed, and the
    /// method must not throw. A wrong key only wastes a look-up.
    /// </remarks>
    IEnumerable<IEnumerable<byte[]>> PredictKeys(
        IEnumerable<(ClientId Client, ReadOnlyMemory<byte> Bytes)> operations,
        RowCache cache
    );
}
