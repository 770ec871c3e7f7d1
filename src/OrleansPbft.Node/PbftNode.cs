namespace OrleansPbft.Node;

/// <summary>
/// Runs the replica of one member. For each new epoch, the node replaces the replica and its journal. Silos and the
/// simulator both run this class, and supply its clock, disk and network (docs/internals/hosts.md#one-node-one-loop).
/// </summary>
/// <remarks>
/// The node is passive. Its single owner supplies the thread, and hosts the leader. Whenever the node signals new work,
/// and at <see cref="WakeAt"/>, the owner calls <see cref="BeginIteration"/> and runs one iteration of the returned
/// event loop.
/// </remarks>
internal sealed class PbftNode : IDisposable
{
    private readonly ReplicaHost? _onlyReplica;
    private readonly NodeScheduler? _scheduler;

    /// <summary>Creates a node of a cluster whose configuration never changes, as when all replicas run in one process.</summary>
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

    /// <summary>
    /// Tells the cluster which program this member runs, and whether the member is ready for a proposed configuration.
    /// Null in a cluster without epochs.
    /// </summary>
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

    /// <summary>Keeps the member in its current epoch from now on. The replica keeps running. Any thread may call it.</summary>
    public void StopFollowingEpochs() => _scheduler?.Stop();

    /// <summary>
    /// Runs any due work for changing the epoch, and returns the loop of the current replica; null if no replica runs.
    /// </summary>
    /// <remarks>
    /// Epochs change only here, between two iterations. So the old replica is never replaced halfway through an
    /// iteration, before its last messages are sent.
    /// </remarks>
    public ReplicaLoop? BeginIteration()
    {
        _scheduler?.RunDue();
        return Replica is { IsDisposed: false } replica ? replica.Loop : null;
    }

    /// <inheritdoc cref="ReplicaLoop.Step"/>
    public bool Step(LeaderCall leader) => BeginIteration()?.Step(leader) == true;

    /// <inheritdoc cref="ReplicaLoop.Flush"/>
    public void Flush() => Replica!.Loop.Flush();

    /// <summary>Erases the replica's MAC keys, and closes the member's journal directory. No iteration may run afterwards.</summary>
    public void Dispose()
    {
        _onlyReplica?.Dispose();
        Epochs?.Dispose();
    }
}
