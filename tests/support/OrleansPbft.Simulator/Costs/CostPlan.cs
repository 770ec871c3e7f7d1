namespace OrleansPbft.Simulator.Costs;

/// <summary>
/// A cluster whose cost is measured. It has no faults and no loss, and every message takes the same time.
/// </summary>
internal sealed record CostPlan
{
    /// <summary>The largest batch size that can be measured.</summary>
    public const int MaxBatchSize = 256;

    /// <summary>The most requests that can be measured.</summary>
    public const int MaxRequests = 8192;

    /// <summary>The number of replicas.</summary>
    public required int Replicas { get; init; }

    /// <summary>The number of requests in every batch. Each request comes from a different client.</summary>
    /// <value>1 to <see cref="MaxBatchSize"/>.</value>
    public required int Batch { get; init; }

    /// <summary>How many requests are measured, rounded up to whole batches.</summary>
    /// <value>128 by default; 1 to <see cref="MaxRequests"/>.</value>
    public int Requests { get; init; } = 128;

    /// <summary>The seed for keys and values. The counts do not depend on it.</summary>
    public ulong Seed { get; init; } = 1;

    /// <summary>How many batches are measured. There is one checkpoint among them.</summary>
    public int Batches => (Requests + Batch - 1) / Batch;

    /// <summary>Lists every problem in the plan, as sentences. Empty if there is none.</summary>
    public IReadOnlyList<string> Problems()
    {
        var problems = new List<string>();
        if (Replicas is < 4 or > ClusterSize.MaxReplicas)
            problems.Add($"A cluster has 4 to {ClusterSize.MaxReplicas} replicas, not {Replicas}.");
        if (Batch is < 1 or > MaxBatchSize)
            problems.Add($"A batch has 1 to {MaxBatchSize} requests here, not {Batch}.");
        if (Requests is < 1 or > MaxRequests)
            problems.Add($"1 to {MaxRequests} requests can be measured, not {Requests}.");
        return problems;
    }
}
