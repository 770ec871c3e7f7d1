using System.Diagnostics.CodeAnalysis;

namespace OrleansPbft.Admin;

/// <summary>The JSON of <c>GET /v1/journal</c>: the journals of the replicas of a silo, if they keep any.</summary>
[Experimental("PBFT902")]
public sealed record JournalListDocument
{
    /// <summary>Where a silo serves it.</summary>
    public const string Path = "/v1/journal";

    /// <summary>The journals in the order of their replicas' ids.</summary>
    public required JournalDocument[] Items { get; init; }
}

/// <summary>The journal of one replica.</summary>
[Experimental("PBFT902")]
public sealed record JournalDocument
{
    /// <summary>i.</summary>
    public required int Replica { get; init; }

    /// <summary>How many bytes it takes on the disk.</summary>
    public required long Bytes { get; init; }

    /// <summary>How many segments it has.</summary>
    public required int Segments { get; init; }

    /// <summary>How often it was flushed to the disk.</summary>
    public required long Flushes { get; init; }

    /// <summary>
    /// The median time that the replica waited for a flush over the last ten seconds, in microseconds; null if there
    /// was none.
    /// </summary>
    public long? FlushP50Us { get; init; }

    /// <summary>The 99th percentile of the same.</summary>
    public long? FlushP99Us { get; init; }
}
