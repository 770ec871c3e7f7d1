using System.Diagnostics.CodeAnalysis;
using OrleansPbft.Client;

namespace OrleansPbft.Admin;

/// <summary>
/// The JSON of <c>GET /v1/live</c>: the current throughput and latency, as measured by the replicas of this silo.
/// </summary>
[Experimental("PBFT902")]
public sealed record LiveDocument
{
    /// <summary>The HTTP path of this document.</summary>
    public const string Path = "/v1/live";

    /// <summary>Operations that the most advanced replica of this silo executed in the last second.</summary>
    public required double OperationsPerSecond { get; init; }

    /// <summary>Batches that the most advanced replica of this silo executed in the last second.</summary>
    public required double BatchesPerSecond { get; init; }

    /// <summary>The mean number of requests in a batch over the last ten seconds. 0 if there was no batch.</summary>
    public required double BatchMean { get; init; }

    /// <summary>
    /// The time from a request's arrival at a replica of this silo to its execution there, over the last ten seconds.
    /// Null if no such request was executed. Requests usually arrive only at the primary.
    /// </summary>
    public LatencyDocument? Latency { get; init; }

    /// <summary>The duration of each protocol phase at each replica, over the last ten seconds.</summary>
    public required LivePhaseDocument[] Phases { get; init; }

    /// <summary>The last two minutes, oldest first, a point for each second.</summary>
    public required LivePointDocument[] History { get; init; }

    /// <summary>Asks a silo for the current throughput and latency.</summary>
    /// <param name="endpoint">The silo's address, such as http://127.0.0.1:5080.</param>
    /// <param name="cancellationToken">Cancels the request.</param>
    /// <returns>The current measurements, and those of the last two minutes.</returns>
    /// <exception cref="PbftRefusedException">
    /// The silo does not record measurements, or the caller is not its operator.
    /// </exception>
    /// <exception cref="PbftConnectionException">
    /// The silo cannot be reached within 10 s, or its response is not the expected JSON document.
    /// </exception>
    public static Task<LiveDocument> FetchAsync(Uri endpoint, CancellationToken cancellationToken = default) =>
        SiloHttp.GetAsync(endpoint, Path, TraceJson.Default.LiveDocument, cancellationToken);
}

/// <summary>The time that batches spent in one protocol phase at one replica, over the last ten seconds.</summary>
[Experimental("PBFT902")]
public sealed record LivePhaseDocument
{
    /// <summary>All phases in their order. Only batches with grain calls pass through the first, endorse.</summary>
    public static IReadOnlyList<string> Phases { get; } =
    [SpanNames.Endorse, SpanNames.PrePrepare, SpanNames.Prepare, SpanNames.Commit, SpanNames.Execute];

    /// <summary>The replica's id.</summary>
    public required int Replica { get; init; }

    /// <summary>One of <see cref="Phases"/>: endorse, pre-prepare, prepare, commit or execute.</summary>
    public required string Phase { get; init; }

    /// <summary>The median in microseconds.</summary>
    public required long P50Us { get; init; }

    /// <summary>The 99th percentile in microseconds.</summary>
    public required long P99Us { get; init; }

    /// <summary>The number of measurements on which the percentiles are based.</summary>
    public required long Count { get; init; }
}

/// <summary>The throughput and latency of a silo during one second.</summary>
[Experimental("PBFT902")]
public sealed record LivePointDocument
{
    /// <summary>The end of that second in UTC, by the silo's clock.</summary>
    public required DateTime At { get; init; }

    /// <summary>The number of operations executed in that second.</summary>
    public required double OperationsPerSecond { get; init; }

    /// <summary>
    /// The median time from a request's arrival to its execution, in microseconds; 0 if nothing was executed.
    /// </summary>
    public required long P50Us { get; init; }

    /// <summary>The 99th percentile of the time from a request's arrival to its execution, in microseconds.</summary>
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
