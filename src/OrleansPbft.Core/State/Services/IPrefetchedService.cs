namespace OrleansPbft.Core;

/// <summary>A service whose operations name the rows that they will read, for the <see cref="Prefetcher"/>.</summary>
internal interface IPrefetchedService
{
    /// <summary>Predicts the keys that some operations will read.</summary>
    /// <remarks>
    /// The method runs on any thread, so it must not use the table of the service. An operation may be malformed, and the
    /// method must not throw. A wrong key only wastes a look-up.
    /// </remarks>
    IEnumerable<byte[]> PredictKeys(IEnumerable<(ClientId Client, ReadOnlyMemory<byte> Bytes)> operations);

    /// <summary>Predicts the keys that the end of a batch will read, with the same rules as <see cref="PredictKeys"/>.</summary>
    /// <param name="operations">How many operations the batch has for this service.</param>
    /// <param name="scan">Enumerates the rows that the service had at the last checkpoint.</param>
    IEnumerable<byte[]> PredictExpiring(Instant now, int operations, Func<KeyRange, IEnumerable<Row>> scan) => [];
}
