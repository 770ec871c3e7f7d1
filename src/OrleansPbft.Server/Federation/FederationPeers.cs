namespace OrleansPbft.Server;

/// <summary>
/// Sends a replica's messages in a federation: to a peer over its link, and to a client over that client's connection
/// to this process.
/// </summary>
internal sealed class FederationPeers(ReplicaLinks links, ReplyRouter replies, FederationConnector client) : IPeers
{
    public void Send(ReplicaId from, ReplicaId to, in Envelope envelope) =>
        links.Send(to, envelope.Bytes, envelope.Trace);

    public void Broadcast(SignedProposal proposal)
    {
        foreach (var backup in proposal.Backups)
            Send(proposal.Primary, backup, proposal.Envelope);
    }

    public ReplicaHealthDocument AddLinkProblems(ReplicaHealthDocument health)
    {
        var problems = links
            .GetStatus()
            .ToDictionary(static link => link.Peer, static link => link.Refusal ?? link.Problem);
        return health with
        {
            Peers = [.. health.Peers.Select(peer => peer with { LinkProblem = problems.GetValueOrDefault(peer.Id) })],
            ClientProblem = client.Problem,
        };
    }

    public void Reply(ReplicaId from, ClientId to, in Envelope envelope) => replies.Route(to, from, envelope);

    public void OnRejected(ReplicaId self, ReplicaId from, RejectReason reason)
    {
        if (from != self)
            links.OnRejected(from, reason);
    }
}
