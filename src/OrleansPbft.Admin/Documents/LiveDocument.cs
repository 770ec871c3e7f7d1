namespace OrleansPbft.Admin;

/// <summary>The JSON of <c>GET /v1/live</c>: the current throughput and latency, as measured by the replicas of this silo.</summary>
/// <param name="OperationsPerSecond">Operations that the most advanced replica of this silo executed in the last second.</param>
/// <param name="BatchesPerSecond">Batches that the most advanced replica of this silo executed in the last second.</param>
/// <param name="BatchMean">The mean number of requests in a batch over the last ten seconds. 0 if there was no batch.</param>
/// <param name="Phases">The duration of each protocol phase at each replica, over the last ten seconds.</param>
/// <param name="History">The last two minutes, oldest first, a point for each second.</param>
/// <param name="Latency">
/// The time from a request's arrival at a replica of this silo to its execution there, over the last ten seconds. Null
/// if no such request was executed. Requests usually arrive only at the primary.
/// </param>
[Experimental("PBFT902")]
public sealed record LiveDocument(
    double OperationsPerSecond,
    double BatchesPerSecond,
    double BatchMean,
    LivePhaseDocument[] Phases,
    LivePointDocument[] History,
    LatencyDocument? Latency = null
)
{
    /// <summary>The HTTP path of this document.</summary>
    public const string Path = "/v1/live";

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
/// <param name="Replica">The replica's id.</param>
/// <param name="Phase">One of <see cref="Phases"/>: endorse, pre-prepare, prepare, commit or execute.</param>
/// <param name="P50Us">The median in microseconds.</param>
/// <param name="P99Us">The 99th percentile in microseconds.</param>
/// <param name="Count">The number of measurements on which the percentiles are based.</param>
[Experimental("PBFT902")]
public sealed record LivePhaseDocument(int Replica, string Phase, long P50Us, long P99Us, long Count)
{
    /// <summary>All phases in their order. Only batches with grain calls pass through the first, endorse.</summary>
    public static IReadOnlyList<string> Phases { get; } =
    [SpanNames.Endorse, SpanNames.PrePrepare, SpanNames.Prepare, SpanNames.Commit, SpanNames.Execute];
}

/// <summary>The throughput and latency of a silo during one second.</summary>
/// <param name="At">The end of that second in UTC, by the silo's clock.</param>
/// <param name="OperationsPerSecond">The number of operations executed in that second.</param>
/// <param name="P50Us">
/// The median time from a request's arrival to its execution, in microseconds; 0 if nothing was executed.
/// </param>
/// <param name="P99Us">The 99th percentile of the time from a request's arrival to its execution, in microseconds.</param>
[Experimental("PBFT902")]
public sealed record LivePointDocument(DateTime At, double OperationsPerSecond, long P50Us, long P99Us);

/// <summary>Percentiles of a time, in microseconds.</summary>
/// <param name="P50Us">The median.</param>
/// <param name="P90Us">The 90th percentile.</param>
/// <param name="P99Us">The 99th percentile.</param>
[Experimental("PBFT902")]
public sealed record LatencyDocument(long P50Us, long P90Us, long P99Us);
