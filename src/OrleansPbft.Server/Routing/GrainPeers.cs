namespace OrleansPbft.Server;

/// <summary>Reaches peers and clients of the same Orleans cluster, of one silo or several.</summary>
internal sealed class GrainPeers(GrainRoutes routes) : IPeers
{
    public void Send(ReplicaId from, ReplicaId to, in Envelope envelope) => routes.Current.Deliver(to, envelope);

    public void Broadcast(SignedProposal proposal) =>
        routes.Current.LeaderOf(proposal.Primary).Broadcast(new(proposal)).Ignore();

    public void Reply(ReplicaId from, ClientId to, in Envelope envelope) => routes.Current.Reply(from, to, envelope);
}
