namespace OrleansPbft.Server;

/// <summary>The objects that a silo creates anew for each epoch.</summary>
[SuppressMessage(
    "Design",
    "CA1001:Types that own disposable fields should be disposable",
    Justification = "The token source has neither a timer nor a wait handle, so there is nothing to release."
)]
internal sealed class SiloEpoch(EpochContext cluster, ClusterKind kind, PbftOptions options, TimeProvider time)
{
    private readonly CancellationTokenSource _ended = new();

    // Made on first use, because it is large.
    private readonly Lazy<ProtocolHistory> _history = new(() =>
        new(cluster.Options, cluster.Hosted, cluster.Info.Services, options.Telemetry.Recorder, time)
    );

    public EpochContext Cluster => cluster;

    public ProtocolHistory History => _history.Value;

    /// <inheritdoc cref="ClusterKind.CallableIn"/>
    public ImmutableArray<ReplicaId> Callable { get; } = kind.CallableIn(cluster);

    /// <summary>The replicas on other silos of the same Orleans cluster.</summary>
    public ImmutableArray<ReplicaId> OnOtherSilos { get; } = [.. kind.CallableIn(cluster).Except(cluster.Hosted)];

    /// <summary>This silo's only replica in this epoch; null if the silo runs no replica, and in a local cluster.</summary>
    public ReplicaHost? Replica { get; set; }

    /// <summary>Cancelled when another epoch has replaced this epoch.</summary>
    public CancellationToken Ended => _ended.Token;

    /// <summary>
    /// Cancels <see cref="Ended"/> asynchronously. The token's callbacks close all client connections, which must not
    /// delay the calling thread, because that thread runs the replica.
    /// </summary>
    public void End() => _ended.CancelAsync().Ignore();
}

/// <summary>
/// Holds the epoch that this silo is in. Epochs change while the silo runs, so code that outlives a request must keep
/// this object, and must not cache its values. Thread-safe.
/// </summary>
internal sealed class CurrentEpoch(
    EpochContext first,
    ClusterKind kind,
    IOptions<PbftOptions> options,
    TimeProvider time
)
{
    private volatile SiloEpoch _value = new(first, kind, options.Value, time);

    public event Action? Changed;

    public SiloEpoch Value => _value;

    public EpochContext Cluster => _value.Cluster;

    /// <summary>Moves a client of this silo into each new epoch.</summary>
    /// <returns>The action that ends the subscription.</returns>
    public Action Subscribe(EpochFollower follower)
    {
        Changed += Enter;
        Enter();
        return () => Changed -= Enter;

        void Enter() => follower.Enter(Cluster.Info);
    }

    /// <summary>Creates an epoch that can later be passed to <see cref="Set"/>.</summary>
    public SiloEpoch Prepare(EpochContext cluster) => new(cluster, kind, options.Value, time);

    /// <summary>Replaces the epoch. One caller at a time.</summary>
    public void Set(SiloEpoch next)
    {
        var last = _value;
        _value = next;
        Changed?.Invoke();
        last.End();
    }
}
