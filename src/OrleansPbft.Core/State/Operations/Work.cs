namespace OrleansPbft.Core;

/// <summary>The prices and limits of execution after ordering. A byte of a result is one unit.</summary>
/// <remarks>
/// They decide which requests a batch defers or refuses, so replicas with different numbers would reach different
/// states. A change needs a new format version (<see cref="FormatVersions"/>). Grain code has a separate price table,
/// which may change. Its steps count as one unit each, but only in trials and reads.
/// </remarks>
internal static class Work
{
    /// <summary>The cost of an operation that is rejected or fails. It is high because throwing an exception is slow.</summary>
    public const int OfFailure = 16 << 10;

    /// <summary>How many bytes of stored keys and values the key-value store may read for one unit.</summary>
    public const int RowBytesPerUnit = 32;

    /// <summary>
    /// A search for a key costs as much as reading this many stored bytes, because the search may read a block from the
    /// disk.
    /// </summary>
    public const int SeekBytes = 1024;

    /// <summary>What a scan costs for its start and for each row, because it may have to seek past tombstones each time.</summary>
    public const int OfScannedRow = 1024;

    /// <summary>Reading or writing one entry of the list of clients.</summary>
    public const int OfClientEntry = 128;

    // The configuration.
    public const int OfConfigurationCommandByte = 4;
    public const int OfSettingByte = 16;
    public const int OfPublicKey = 16 << 10;
    public const int OfMemberSignature = 64 << 10; // includes the import of the public key

    // The ledger. Each byte that is read from its storage is one more unit.
    public const int OfLedgerEntry = 64;
    public const int OfLedgerCommand = 256;
    public const int OfMerkleNode = 256;
    public const int OfLedgerSignature = 16 << 10;

    /// <summary>
    /// Once a request or read has cost the configuration or the ledger this much, that service refuses its other
    /// commands.
    /// </summary>
    public const int OfCommandsInRequest = OfClientInBatch / 4;

    /// <summary>How much one batch spends on removing sessions: about 1,000 small rows.</summary>
    public const int OfSessionRemovalInBatch = 1024 * OfScannedRow;

    /// <summary>
    /// Once a client's requests in a batch have cost this much, its other requests in that batch are deferred to a
    /// later one.
    /// </summary>
    public const int OfClientInBatch = 4 << 20;
}
