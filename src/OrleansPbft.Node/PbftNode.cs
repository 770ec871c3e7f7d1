namespace OrleansPbft.Node;

/// <summary>
/// One member of a cluster: its replica and journal, and the change of epochs. Silos, local clusters and the
/// simulator all run this class, and give it clock, disk and network (ADR 0058).
/// </summary>
/// <remarks>
/// The node has no thread and no leader. After each wake-up, and at <see cref="WakeAt"/>, its only owner calls
/// <see cref="BeginIteration"/>, and runs one iteration of the loop that this returns.
/// </remarks>
internal sealed class PbftNode : IDisposable
{
    private readonly ReplicaHost? _onlyReplica;
    private readonly NodeScheduler? _scheduler;

    /// <summary>Creates a node of a cluster that has no epochs, such as a local cluster.</summary>
    public PbftNode(ReplicaHost replica) => _onlyReplica = replica;

    /// <summary>Makes a member's node. It has no replica until <see cref="Epochs"/> has opened its directory.</summary>
    /// <param name="wake">Called by any thread when there is new work. It must not wait.</param>
    public PbftNode(INodeEnvironment host, HostClock clock, Action wake)
    {
        _scheduler = new(clock, wake, host.OnFailed);
        Epochs = new(host, _scheduler);
        Agent = new(host, Epochs, _scheduler);
    }

    /// <summary>The replica of the current epoch; null while the member runs none. Any thread may ask.</summary>
    public ReplicaHost? Replica => _onlyReplica ?? Epochs?.Replica;

    /// <summary>Runs the member's replica from epoch to epoch; null in a cluster without epochs.</summary>
    public EpochManager? Epochs { get; }

    /// <summary>Reports the member's program and readiness to the cluster; null in a cluster without epochs.</summary>
    public MemberAgent? Agent { get; }

    /// <summary>When the next iteration is due, even if nothing arrives.</summary>
    public Instant WakeAt => Instant.Min(_scheduler?.WakeAt ?? Instant.Never, Replica?.Loop.WakeAt ?? Instant.Never);

    /// <summary>Lets a member follow the cluster from epoch to epoch. Any thread may call it, once.</summary>
    public void FollowEpochs()
    {
        _scheduler!.Start(Epochs!.RunAsync);
        _scheduler.Start(Agent!.RunAsync);
        _scheduler.Start(new EpochWatcher(Epochs.Host, Epochs, _scheduler).RunAsync);
    }

    /// <summary>
    /// Keeps the member in its current epoch from now on. The replica keeps running. Any thread may call it.
    /// </summary>
    public void StopFollowingEpochs() => _scheduler?.Stop();

    /// <summary>Continues the change of epochs, and returns the loop of the current replica; null if none runs.</summary>
    /// <remarks>Epochs change only here, so the last messages of an epoch have been sent before it ends.</remarks>
    public ReplicaLoop? BeginIteration()
    {
        _scheduler?.RunDue();
        return Replica is { IsDisposed: false } replica ? replica.Loop : null;
    }

    /// <inheritdoc cref="ReplicaLoop.Step"/>
    public bool Step(LeaderCall leader) => BeginIteration()?.Step(leader) == true;

    /// <inheritdoc cref="ReplicaLoop.Flush"/>
    public void Flush() => Replica!.Loop.Flush();

    /// <summary>
    /// Erases the session keys, and closes a member's directory. The node must not be stepped afterwards.
    /// </summary>
    public void Dispose()
    {
        _onlyReplica?.Dispose();
        Epochs?.Dispose();
    }
}
