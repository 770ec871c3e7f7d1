namespace OrleansPbft.Storage;

/// <summary>What a journal has done since it was opened.</summary>
/// <param name="BytesAppended">Bytes of these records, with their heads.</param>
/// <param name="FlushesAsked">
/// How often somebody waited for a flush. Calls that found everything durable do not count.
/// </param>
/// <param name="Flushes">
/// How many flushes of the disk there were. These are fewer, because one serves everybody who waits.
/// </param>
internal readonly record struct JournalStatistics(
    long RecordsAppended,
    long BytesAppended,
    long FlushesAsked,
    long Flushes,
    long SnapshotsWritten
);
