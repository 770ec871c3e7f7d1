using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.Options;
using OrleansPbft.Client;
using OrleansPbft.Node;

namespace OrleansPbft.Server;

/// <summary>What a silo makes anew for each epoch, besides its replica.</summary>
[SuppressMessage(
    "Design",
    "CA1001:Types that own disposable fields should be disposable",
    Justification = "The token source has neither a timer nor a wait handle, so there is nothing to release."
)]
internal sealed class SiloEpoch(PbftCluster cluster, IServiceProvider services)
{
    private readonly CancellationTokenSource _ended = new();

    // Both on first use, because Orleans asks for the cluster before it has the services that these need.
    private readonly Lazy<ProtocolHistory> _history = new(() =>
        new(
            cluster.Options,
            cluster.Hosted,
            services.GetRequiredService<IOptions<PbftOptions>>().Value.Telemetry.Recorder,
            services.GetRequiredService<TimeProvider>()
        )
    );
    private readonly Lazy<ReplicaGrains> _replicas = new(() =>
        ActivatorUtilities.CreateInstance<ReplicaGrains>(services, cluster)
    );

    public PbftCluster Cluster => cluster;

    public ProtocolHistory History => _history.Value;

    public ReplicaGrains Replicas => _replicas.Value;

    /// <summary>Is cancelled when another one has replaced it.</summary>
    public CancellationToken Ended => _ended.Token;

    /// <summary>Its callbacks close all connections of clients, which is no work for the node's thread.</summary>
    public void End() => _ended.CancelAsync().Ignore();
}

/// <summary>
/// Has the epoch that this silo is in. The container's <see cref="PbftCluster"/> and <see cref="ProtocolHistory"/> are
/// those of the moment, so whatever lives longer than a request asks here. Thread-safe.
/// </summary>
internal sealed class CurrentEpoch(PbftCluster first, IServiceProvider services)
{
    private volatile SiloEpoch _value = new(first, services);

    /// <summary>Is raised when another epoch has become the current one.</summary>
    public event Action? Changed;

    public SiloEpoch Value => _value;

    public PbftCluster Cluster => _value.Cluster;

    /// <summary>Moves a client of this silo into each new epoch.</summary>
    /// <returns>The action that unsubscribes it.</returns>
    public Action Subscribe(EpochFollower follower)
    {
        Changed += Enter;
        Enter();
        return () => Changed -= Enter;

        void Enter() => follower.Enter(Cluster.Info);
    }

    /// <summary>Replaces the epoch. One caller at a time.</summary>
    public void Set(SiloEpoch next)
    {
        var last = _value;
        _value = next;
        Changed?.Invoke();
        last.End();
    }
}
