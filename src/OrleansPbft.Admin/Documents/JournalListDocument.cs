namespace OrleansPbft.Admin;

/// <summary>The JSON of <c>GET /v1/journal</c>: the journals (write-ahead logs) of a silo's replicas, if they keep any.</summary>
/// <param name="Items">The journals in the order of their replicas' ids.</param>
[Experimental("PBFT902")]
public sealed record JournalListDocument(JournalDocument[] Items)
{
    /// <summary>The HTTP path of this document.</summary>
    public const string Path = "/v1/journal";
}

/// <summary>The journal of one replica.</summary>
/// <param name="Replica">The replica's id.</param>
/// <param name="Bytes">The journal's size on disk, in bytes.</param>
/// <param name="Segments">The number of the journal's segment files.</param>
/// <param name="Flushes">How many times the journal was flushed to disk.</param>
/// <param name="FlushP50Us">
/// The median time that the replica waited for a flush over the last ten seconds, in microseconds; null if there was
/// none.
/// </param>
/// <param name="FlushP99Us">
/// The 99th percentile of the wait for a flush over the last ten seconds, in microseconds. Null if there was no flush.
/// </param>
[Experimental("PBFT902")]
public sealed record JournalDocument(
    int Replica,
    long Bytes,
    int Segments,
    long Flushes,
    long? FlushP50Us = null,
    long? FlushP99Us = null
);
