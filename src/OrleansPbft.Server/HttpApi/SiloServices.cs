namespace OrleansPbft.Server;

/// <summary>
/// Bundles the silo's services that the HTTP endpoints use. The endpoints may run in a web server with its own service
/// container, in which this object is then registered.
/// </summary>
/// <param name="Container">The silo's own container, in which the <see cref="IGrainsModule"/> finds its services.</param>
/// <param name="Member">Hosts this silo's only replica; null in a local cluster.</param>
/// <param name="Links">The links to the peers; null except in a federation.</param>
internal sealed record SiloServices(
    ClusterKind Kind,
    CurrentEpoch Epochs,
    SiloNodes Nodes,
    SiloClients Clients,
    StatusCollector Status,
    JournalReporter Journals,
    OtherSilos OtherSilos,
    ReplicaFaults Faults,
    IServiceProvider Container,
    CallQuarantine Quarantine,
    IOptions<PbftOptions> Options,
    TimeProvider Time,
    BackupSource Backups,
    SiloEnvironment? Member = null,
    ReplicaLinks? Links = null
)
{
    /// <summary>The cluster in its current epoch. It can change while the silo runs, so do not keep it beyond a request.</summary>
    public EpochContext Cluster => Epochs.Cluster;

    /// <summary>What the silo's replicas have recorded in the current epoch.</summary>
    public ProtocolHistory History => Epochs.Value.History;

    /// <summary>
    /// The silo's configuration folder in a federation, where this web server also accepts the peers' TLS connections;
    /// otherwise null.
    /// </summary>
    public ReplicaFolder? Federation => (Kind as FederationKind)?.Folder;

    /// <summary>Gets the services in an endpoint filter, which has no parameters to bind.</summary>
    public static SiloServices Of(HttpContext http) => http.RequestServices.GetRequiredService<SiloServices>();
}
