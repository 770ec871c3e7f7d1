namespace OrleansPbft.Server;

/// <summary>
/// Asks the other replicas' silos for their status and for new epochs. It uses grain calls, because all silos are in
/// one Orleans cluster.
/// </summary>
internal sealed class OrleansMemberNetwork(
    ReplicaFolder folder,
    IGrainFactory grains,
    ReplicaSilos silos,
    StatusCollector status,
    TimeProvider time,
    SiloClients clients,
    IHostApplicationLifetime lifetime
) : MemberNetwork(clients, lifetime)
{
    private static readonly TimeSpan GrainTimeout = TimeSpan.FromSeconds(1);

    /// <summary>
    /// How long a silo stays in its Orleans cluster after it has disconnected its clients. They should reconnect
    /// before the other silos are busy with its departure.
    /// </summary>
    private static readonly TimeSpan DrainDelay = TimeSpan.FromMilliseconds(250);

    public override string DeclareLostCommand =>
        $"{LaunchCommands.Console} --endpoint ANOTHER-SILO members declare-lost --folder {ShellWord.OfPath(folder.Path)}";

    public override async Task DrainAsync(CancellationToken cancellationToken) =>
        await Task.Delay(DrainDelay, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    protected override EpochSource EpochSourceOf(EpochContext cluster, ReplicaId peer) =>
        async (from, cancelled) =>
        {
            if (silos.TryFind(peer, cluster) is null)
                return [];
            var page = await grains.AskAsync<byte[]>(
                cluster,
                peer,
                async grain => await grain.GetEpochs(from),
                GrainTimeout,
                time,
                cancelled
            );
            return page is null ? [] : EpochCertificate.DecodePage(page);
        };

    protected override Task<StatusDocument> FetchStatusAsync(ClusterFile file, CancellationToken cancellationToken) =>
        status.ReadAsync(cancellationToken);
}
