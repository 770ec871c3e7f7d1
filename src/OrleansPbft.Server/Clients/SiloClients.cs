namespace OrleansPbft.Server;

/// <summary>
/// The key with which this silo signs the calls that it forwards to replicated grains. Replicas recognize a repeated
/// call by its signing key and its id, so the key must survive a restart.
/// </summary>
internal sealed class CallerKey(Func<KeyPair> load)
{
    private readonly Lazy<KeyPair> _keys = new(load);

    public KeyPair Keys => _keys.Value;
}

/// <summary>
/// The PBFT clients that a silo uses for its own requests to the cluster. Each client has its own session, which is
/// opened on first use. Thread-safe.
/// </summary>
internal sealed class SiloClients(
    IClientConnector cluster,
    CallerKey callerKey,
    CurrentEpoch epochs,
    SiloApplication? application = null
)
{
    private readonly Lazy<IPbftClient> _http = new(() => cluster.OpenSession("http"));
    private readonly Lazy<GrainClient> _grains = new(() => new(cluster.OpenSession("grains", callerKey.Keys)));
    private readonly Lazy<ConfigurationClient> _configuration = new(() =>
        new(cluster.OpenSession("configuration"), () => epochs.Cluster.Configuration!)
    );
    private readonly Lazy<GrainClient>? _application = application is null
        ? null
        : new Lazy<GrainClient>(() => new(cluster.OpenSession("application", application.Client.Key)));
    private readonly KeyPair? _applicationKey = application?.Client.Key;

    /// <summary>
    /// Calls replicated grains, and signs with the silo's persistent client key. Only for a cluster that has such
    /// grains.
    /// </summary>
    public GrainClient Grains => _grains.Value;

    /// <summary>
    /// Calls replicated grains for callers that come through Orleans or HTTP. It signs with the key that all silos of
    /// the application share, if there is such a key, and is otherwise <see cref="Grains"/>.
    /// </summary>
    public GrainClient Application => _application?.Value ?? Grains;

    public KeyPair ApplicationKey => _applicationKey ?? callerKey.Keys;

    /// <summary>Calls the configuration service. Not available in a local cluster.</summary>
    public ConfigurationClient Configuration => _configuration.Value;

    /// <summary>Serves all callers of the HTTP API, so that their operations share requests and signatures.</summary>
    public IPbftClient Http => _http.Value;
}
