namespace OrleansPbft.Server.Tests.Support;

/// <summary>Drops everything that the silent replicas send. The test still sees it.</summary>
internal sealed class SilencedPeers(GrainRoutes routes) : IPeers
{
    private readonly GrainPeers _peers = new(routes);

    /// <summary>The silent replicas. This may change while the cluster runs.</summary>
    public ReplicaSet Silent { get; set; }

    /// <summary>
    /// Called on any thread for every envelope from a replica to a replica, even if the sender is silent.
    /// </summary>
    public Action<ReplicaId, ReplicaId, Envelope>? OnSent { get; set; }

    public void Send(ReplicaId from, ReplicaId to, in Envelope envelope)
    {
        OnSent?.Invoke(from, to, envelope);
        if (!Silent.Contains(from))
            _peers.Send(from, to, envelope);
    }

    public void Broadcast(SignedProposal proposal) => _peers.Broadcast(proposal); // the leader grain calls Send

    public void Reply(ReplicaId from, ClientId to, in Envelope envelope)
    {
        if (!Silent.Contains(from))
            _peers.Reply(from, to, envelope);
    }
}
