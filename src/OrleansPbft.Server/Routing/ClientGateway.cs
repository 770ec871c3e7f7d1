namespace OrleansPbft.Server;

/// <summary>Connects the client port with the replicas of one epoch. Subclasses decide how the messages are carried.</summary>
internal abstract record ClientGateway(CurrentEpoch Epochs, SiloNodes Nodes) : IClientGateway
{
    public SiloEpoch Epoch { get; private init; } = Epochs.Value;

    public IClientGateway Current => this with { Epoch = Epochs.Value };

    public Membership Membership => Epoch.Cluster.Membership;

    // A silo that belongs to the cluster may be unable to run its replica, for example because it has the wrong build.
    // It can still accept clients if it can forward their requests to other silos of its Orleans cluster.
    public bool IsServing =>
        Epoch is { Cluster.Inactive: null } or { Cluster.Hosted.IsEmpty: false, OnOtherSilos.IsEmpty: false };

    public virtual SocketPoller? Poller => null;

    public CancellationToken Ended => Epoch.Ended;

    public EnvelopeVerifier Verifier => Epoch.Cluster.Verifier;

    public EnvelopeVerifier VerifierOf(ReplicaId replica) => Epoch.Cluster.VerifierOf(replica);

    public bool Serves(ReplicaId replica) => Epoch.Callable.Contains(replica);

    /// <remarks>
    /// The client is charged twice the measured time, as an estimate for the TLS and WebSocket processing that the
    /// client port does not measure.
    /// </remarks>
    /// <inheritdoc/>
    public TimeSpan Charge(ReplicaId replica, ClientId client, TimeSpan cost) =>
        (Nodes.Own ?? Nodes.Find(replica.Index)?.Replica)?.Loop.Shares.Clients.Charge(client, cost, surcharge: cost)
        ?? TimeSpan.Zero;

    public abstract IClientLink Attach(IReplyReceiver replies);
}
