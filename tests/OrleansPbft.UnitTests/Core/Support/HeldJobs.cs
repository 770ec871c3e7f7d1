namespace OrleansPbft.Core.Tests;

/// <summary>Keeps a replica's background jobs until a test runs them.</summary>
internal sealed class HeldJobs : IReplicaScheduler
{
    public Queue<Job> Waiting { get; } = [];

    public void Start(Job job) => Waiting.Enqueue(job);

    public bool TryBeginBatch() => true;

    public bool TryRequeue(Read read) => false;

    public Workload SwitchTo(Workload workload) => default;
}
