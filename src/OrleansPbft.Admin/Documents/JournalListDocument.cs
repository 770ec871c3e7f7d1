using System.Diagnostics.CodeAnalysis;

namespace OrleansPbft.Admin;

/// <summary>
/// The JSON of <c>GET /v1/journal</c>: the journals (write-ahead logs) of a silo's replicas, if they keep any.
/// </summary>
[Experimental("PBFT902")]
public sealed record JournalListDocument
{
    /// <summary>The HTTP path of this document.</summary>
    public const string Path = "/v1/journal";

    /// <summary>The journals in the order of their replicas' ids.</summary>
    public required JournalDocument[] Items { get; init; }
}

/// <summary>The journal of one replica.</summary>
[Experimental("PBFT902")]
public sealed record JournalDocument
{
    /// <summary>The replica's id.</summary>
    public required int Replica { get; init; }

    /// <summary>The journal's size on disk, in bytes.</summary>
    public required long Bytes { get; init; }

    /// <summary>The number of the journal's segment files.</summary>
    public required int Segments { get; init; }

    /// <summary>How many times the journal was flushed to disk.</summary>
    public required long Flushes { get; init; }

    /// <summary>
    /// The median time that the replica waited for a flush over the last ten seconds, in microseconds; null if there
    /// was none.
    /// </summary>
    public long? FlushP50Us { get; init; }

    /// <summary>
    /// The 99th percentile of the wait for a flush over the last ten seconds, in microseconds. Null if there was no
    /// flush.
    /// </summary>
    public long? FlushP99Us { get; init; }
}
