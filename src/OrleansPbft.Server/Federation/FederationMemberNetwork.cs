namespace OrleansPbft.Server;

/// <summary>
/// Reaches the other members of a federation. Protocol messages use the links. Queries for status and epochs use HTTPS.
/// </summary>
internal sealed class FederationMemberNetwork(
    ReplicaFolder folder,
    ReplicaLinks links,
    MemberDialer dialer,
    NodeThread thread,
    SiloClients clients,
    IHostApplicationLifetime lifetime
) : MemberNetwork(clients, lifetime)
{
    public override ReplicaSet? Linked => links.Identity is null ? null : links.Linked;

    public override string DeclareLostCommand =>
        $"{LaunchCommands.Console} --config {ShellWord.OfPath(folder.Path)} members declare-lost";

    public override void TryConnections(EpochContext cluster, ReplicaHost replica, X509Certificate2 certificate) =>
        CreateLinks(cluster, replica, certificate);

    public override void Enter(EpochContext cluster, ReplicaHost? replica)
    {
        if (replica is null)
            links.Disconnect();
        else
            links.Connect(CreateLinks(cluster, replica, folder.Certificate));
    }

    protected override EpochSource EpochSourceOf(EpochContext cluster, ReplicaId peer) =>
        EpochSources.OfMember(cluster.Configuration!.Members[peer.Index], folder.Certificate, dialer.DialAsync);

    protected override Task<StatusDocument> FetchStatusAsync(ClusterFile file, CancellationToken cancellationToken) =>
        FederationStatus.FetchAsync(file.Current, folder.Identity, dialer.DialAsync, cancellationToken);

    private ReplicaLinks.OfEpoch CreateLinks(EpochContext cluster, ReplicaHost replica, X509Certificate2 certificate) =>
        links.Create(
            new(
                replica.Id,
                cluster.Membership,
                [.. cluster.Configuration!.Members.Select(static member => member.Address)],
                certificate,
                cluster.Verifier.Limits
            ),
            new PeerInbox(replica, thread.Poller)
        );
}
