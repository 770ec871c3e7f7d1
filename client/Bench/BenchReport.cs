namespace OrleansPbft.ClientConsole.Bench;

/// <summary>The results of a benchmark.</summary>
/// <param name="Concurrency">How many callers each client had.</param>
/// <param name="Ordered">
/// True if all reads went through PBFT's ordering like writes. Otherwise the clients first asked the replicas to answer
/// reads directly.
/// </param>
/// <param name="Seconds">How long the measurement took.</param>
/// <param name="ReadRequests">How the read requests were answered. Both counts are 0 if all reads were ordered.</param>
/// <param name="LatencyMs">The latency of one request, from sending it to f + 1 equal replies.</param>
/// <param name="Busy">How often the cluster was too busy for a request, which was then sent again.</param>
/// <param name="EndedEarly">Why the benchmark ended early, as a sentence; null if it did not.</param>
/// <param name="View">The view of the cluster afterwards; null if it is unknown.</param>
/// <param name="StatusProblem">Why the status of the replicas is unknown; null if it is known.</param>
/// <param name="Replicas">The status of the replicas afterwards.</param>
internal sealed record BenchReport(
    int Clients,
    int Concurrency,
    int Bundle,
    int Payload,
    int ReadPercent,
    bool Ordered,
    int Connections,
    double Seconds,
    long Reads,
    long Writes,
    long Requests,
    BenchReadRequests ReadRequests,
    BenchLatency LatencyMs,
    IReadOnlyDictionary<string, long> Errors,
    long Busy,
    string? EndedEarly,
    int N,
    long? View,
    string? StatusProblem,
    IReadOnlyList<BenchReplica> Replicas
)
{
    /// <summary>Operations that were answered.</summary>
    public long Operations => Reads + Writes;

    public double OperationsPerSecond => Seconds > 0 ? Operations / Seconds : 0;

    public double RequestsPerSecond => Seconds > 0 ? Requests / Seconds : 0;

    /// <summary>
    /// True if all n replicas executed the same requests and have the same state. A silent replica has no digest, so it
    /// makes this false.
    /// </summary>
    public bool DigestsAgree =>
        Replicas.Count > 0
        && Replicas.Count == N
        && Replicas.All(static replica => replica.StateDigest.Length > 0)
        && Replicas.Select(static replica => (replica.LastExecuted, replica.StateDigest)).Distinct().Count() == 1;

    /// <summary>True if the benchmark ran to its end, got answers without errors, and left all replicas with the same state.</summary>
    public bool Succeeded => Operations > 0 && Errors.Count == 0 && EndedEarly is null && DigestsAgree;

    public CommandOutput ToResult()
    {
        var json = JsonSerializer.SerializeToNode(this, BenchJson.Default.BenchReport)!.AsObject();
        return CommandOutput.Done(Lines(), json) with { ExitCode = Succeeded ? ExitCode.Done : ExitCode.Failure };
    }

    private IEnumerable<string> Lines()
    {
        var who =
            Concurrency == 1 ? $"{Clients} clients"
            : Clients == 1 ? $"{Concurrency} callers of one client"
            : $"{Clients} clients with {Concurrency} callers each";
        var unit = Concurrency == 1 ? "request" : "call";
        yield return $"{who}, bundles of {Bundle}, values of {Payload} bytes, {ReadPercent} % reads{(Ordered ? ", ordered" : "")}, {Connections} connections";
        yield return $"  operations  {Operations:N0} in {Seconds:F1} s = {OperationsPerSecond:N0} op/s ({Reads:N0} reads, {Writes:N0} writes)";
        if (Concurrency == 1)
            yield return $"  requests    {Requests:N0} = {RequestsPerSecond:N0} requests/s";
        if (ReadRequests is { Quorum: > 0 } or { Ordered: > 0 })
        {
            yield return $"  reads       {ReadRequests.Quorum:N0} requests by quorum read, {ReadRequests.Ordered:N0} ordered";
        }

        yield return $"  latency     p50 {LatencyMs.P50:F2} ms, p90 {LatencyMs.P90:F2} ms, p99 {LatencyMs.P99:F2} ms, "
            + $"p99.9 {LatencyMs.P999:F2} ms, max {LatencyMs.Max:F2} ms per {unit}";
        var errors =
            Errors.Count == 0 ? "none" : string.Join(", ", Errors.Select(static error => $"{error.Value} {error.Key}"));
        yield return $"  errors      {errors}; busy {Busy:N0} times";
        if (EndedEarly is not null)
            yield return $"  ended early {EndedEarly}";
        if (DigestsAgree)
        {
            yield return $"  replicas    all {Replicas.Count} executed {Replicas[0].LastExecuted} in view {View}, and have the state {Replicas[0].StateDigest}";
            yield break;
        }

        if (StatusProblem is not null)
        {
            yield return $"  replicas    UNKNOWN: {StatusProblem}";
            yield break;
        }

        var known = Replicas.Count(static replica => replica.StateDigest.Length > 0);
        yield return known == N ? "  replicas    THEY DIFFER:" : $"  replicas    ONLY {known} OF {N} ARE KNOWN:";
        foreach (var replica in Replicas)
        {
            yield return replica.StateDigest.Length > 0
                ? $"    replica {replica.Id} ({replica.State}) executed {replica.LastExecuted} and has the state {replica.StateDigest}"
                : $"    replica {replica.Id} does not answer";
        }
    }
}

/// <summary>How many read requests a quorum answered directly, and how many had to be ordered.</summary>
internal sealed record BenchReadRequests(long Quorum, long Ordered);

/// <summary>Percentiles of latency, in milliseconds.</summary>
internal sealed record BenchLatency(double P50, double P90, double P99, double P999, double Max)
{
    public static BenchLatency Of(LatencyHistogram histogram) =>
        new(
            histogram.Percentile(50).TotalMilliseconds,
            histogram.Percentile(90).TotalMilliseconds,
            histogram.Percentile(99).TotalMilliseconds,
            histogram.Percentile(99.9).TotalMilliseconds,
            histogram.Max.TotalMilliseconds
        );
}

/// <summary>The status of one replica after a benchmark.</summary>
internal sealed record BenchReplica(int Id, string State, long LastExecuted, string StateDigest)
{
    public static BenchReplica Of(ReplicaStatusDocument status) =>
        new(status.Id, status.State, status.LastExecuted, status.StateDigest);
}

/// <summary>Writes the JSON of a report.</summary>
[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase)]
[JsonSerializable(typeof(BenchReport))]
internal sealed partial class BenchJson : JsonSerializerContext;
