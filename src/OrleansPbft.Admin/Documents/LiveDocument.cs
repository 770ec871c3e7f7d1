using System.Diagnostics.CodeAnalysis;
using OrleansPbft.Client;

namespace OrleansPbft.Admin;

/// <summary>
/// The JSON of <c>GET /v1/live</c>: how fast the cluster is now, as the replicas of this silo see it.
/// </summary>
[Experimental("PBFT902")]
public sealed record LiveDocument
{
    /// <summary>Where a silo serves it.</summary>
    public const string Path = "/v1/live";

    /// <summary>Operations that the most advanced replica of this silo executed in the last second.</summary>
    public required double OperationsPerSecond { get; init; }

    /// <summary>Batches that the same replica executed in the last second.</summary>
    public required double BatchesPerSecond { get; init; }

    /// <summary>Requests in a batch, on average over the last ten seconds; 0 if there was none.</summary>
    public required double BatchMean { get; init; }

    /// <summary>
    /// From a request's arrival at a replica of this silo to its execution there, over the last ten seconds; null if
    /// there was none.
    /// </summary>
    public LatencyDocument? Latency { get; init; }

    /// <summary>How long slots were in each phase over the last ten seconds, by replica.</summary>
    public required LivePhaseDocument[] Phases { get; init; }

    /// <summary>The last two minutes, oldest first, a point for each second.</summary>
    public required LivePointDocument[] History { get; init; }

    /// <summary>Asks a silo how fast the cluster is.</summary>
    /// <param name="endpoint">The silo's address, such as http://127.0.0.1:5080.</param>
    /// <param name="cancellationToken">Cancels the request.</param>
    /// <exception cref="PbftRefusedException">The silo refuses, because it records nothing.</exception>
    /// <exception cref="PbftConnectionException">Nobody answers there, or the answer is not this document.</exception>
    public static Task<LiveDocument> FetchAsync(Uri endpoint, CancellationToken cancellationToken = default) =>
        SiloHttp.GetAsync(endpoint, Path, TraceJson.Default.LiveDocument, cancellationToken);
}

/// <summary>How long slots were in one phase at one replica over the last ten seconds.</summary>
[Experimental("PBFT902")]
public sealed record LivePhaseDocument
{
    /// <summary>All phases in their order.</summary>
    public static IReadOnlyList<string> Phases { get; } =
    [SpanNames.PrePrepare, SpanNames.Prepare, SpanNames.Commit, SpanNames.Execute];

    /// <summary>i.</summary>
    public required int Replica { get; init; }

    /// <summary>One of <see cref="Phases"/>: pre-prepare, prepare, commit or execute.</summary>
    public required string Phase { get; init; }

    /// <summary>The median in microseconds.</summary>
    public required long P50Us { get; init; }

    /// <summary>The 99th percentile in microseconds.</summary>
    public required long P99Us { get; init; }

    /// <summary>How many there were.</summary>
    public required long Count { get; init; }
}

/// <summary>One second of a silo's recent past.</summary>
[Experimental("PBFT902")]
public sealed record LivePointDocument
{
    /// <summary>The second's end: UTC, by the silo's clock.</summary>
    public required DateTime At { get; init; }

    /// <summary>Operations executed in it.</summary>
    public required double OperationsPerSecond { get; init; }

    /// <summary>
    /// The median from a request's arrival to its execution, in microseconds; 0 if nothing was executed.
    /// </summary>
    public required long P50Us { get; init; }

    /// <summary>The 99th percentile of the same.</summary>
    public required long P99Us { get; init; }
}

/// <summary>Percentiles of a time, in microseconds.</summary>
[Experimental("PBFT902")]
public sealed record LatencyDocument
{
    /// <summary>The median.</summary>
    public required long P50Us { get; init; }

    /// <summary>The 90th percentile.</summary>
    public required long P90Us { get; init; }

    /// <summary>The 99th percentile.</summary>
    public required long P99Us { get; init; }
}
