namespace OrleansPbft.Storage;

/// <summary>The counters of a replica's journal since the journal was opened.</summary>
/// <param name="Flushes">
/// How many times a segment file was flushed to disk. One flush covers all records appended so far.
/// </param>
internal readonly record struct JournalStatistics(long RecordsAppended, long Flushes, long SnapshotsWritten);
