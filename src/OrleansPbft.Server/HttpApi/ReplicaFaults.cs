namespace OrleansPbft.Server;

/// <summary>Injects faults into the replicas that this silo can call, and reports their current faults.</summary>
internal sealed class ReplicaFaults(
    CurrentEpoch epochs,
    IGrainFactory grains,
    IOptions<PbftOptions> options,
    TimeProvider time
)
{
    private static readonly TimeSpan AnswerTimeout = TimeSpan.FromSeconds(2);

    public bool IsEnabled => options.Value.FaultInjection.Enabled;

    /// <summary>Returns a 404 response if this silo cannot call the replica; otherwise null.</summary>
    public IResult? FindMissing(int id) => ClusterApi.FindMissing(id, epochs.Value);

    public Task<FaultDocument[]> ReadAsync(CancellationToken cancellationToken) =>
        Task.WhenAll(
            epochs.Value.Callable.Select(async id =>
            {
                var answer = await grains.AskAsync<FaultDocument>(
                    epochs.Cluster,
                    id,
                    async replica => await replica.GetFault(),
                    AnswerTimeout,
                    time,
                    cancellationToken
                );
                return answer ?? FaultDocument.None(id.Index);
            })
        );

    public Task<FaultDocument> ReadAsync(int id, CancellationToken cancellationToken) =>
        GrainOf(id).GetFault().WaitAsync(AnswerTimeout, time, cancellationToken);

    public async Task<FaultAnswer> SetAsync(int id, Fault? fault, CancellationToken cancellationToken)
    {
        await GrainOf(id).SetFault(fault?.ToString()).WaitAsync(AnswerTimeout, time, cancellationToken);
        var replicas = await ReadAsync(cancellationToken);
        var (faulty, tolerated, warning) = Summarize(replicas);
        return new(
            Replica: id,
            Mode: replicas.Single(replica => replica.Replica == id).Mode,
            faulty,
            tolerated,
            warning
        );
    }

    /// <summary>Counts the faulty replicas, and warns if they are more than the cluster tolerates.</summary>
    public (int Faulty, int Tolerated, string? Warning) Summarize(FaultDocument[] replicas)
    {
        var faulty = replicas.Count(static replica => replica.Mode is not null);
        var size = epochs.Cluster.Options.Cluster;
        var warning =
            faulty <= size.MaxFaulty
                ? null
                : $"{faulty} replicas are faulty, and n = {size.Replicas} tolerates {size.MaxFaulty}. The cluster may stop or give wrong answers. "
                    + $"Heal {faulty - size.MaxFaulty} or more.";
        return (faulty, size.MaxFaulty, warning);
    }

    private IReplicaGrain GrainOf(int id) => grains.GetGrain<IReplicaGrain>(epochs.Cluster.GrainKeyOf(new(id)));
}
