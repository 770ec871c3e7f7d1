namespace OrleansPbft.Core;

/// <summary>
/// What running operations costs, counted in the same way at every replica. A byte of a result is one unit. So is a
/// step of a replicated grain, whose code is instrumented at build time to count its steps.
/// </summary>
internal static class Work
{
    /// <summary>
    /// The cost of an operation that is rejected or fails. It is high because throwing an exception is slow.
    /// </summary>
    public const int OfFailure = 16 << 10;

    /// <summary>How many bytes of stored keys and values the key-value store may read for one unit.</summary>
    public const int RowBytesPerUnit = 32;

    /// <summary>
    /// A search for a key costs as much as reading this many stored bytes, because the search may read a block from the
    /// disk.
    /// </summary>
    public const int SeekBytes = 1024;

    /// <summary>
    /// What a scan costs for its start and for each row, because it may have to seek past tombstones (markers of
    /// deleted keys) each time.
    /// </summary>
    public const int OfScannedRow = 1024;

    /// <summary>
    /// Once a client's requests in a batch have cost this much, its other requests in that batch are deferred to a
    /// later one.
    /// </summary>
    public const int OfClientInBatch = 4 << 20;
}
