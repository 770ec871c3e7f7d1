using OrleansPbft;

namespace Orleans.Hosting;

/// <summary>Hosts PBFT replicas on a silo.</summary>
/// <remarks>
/// In a cluster of several silos, each replica belongs to a <em>member</em>: an organisation with its own folder. That
/// folder holds the member's keys and the cluster file, which lists all members and the options that they have agreed
/// on.
/// </remarks>
public static class PbftSiloBuilderExtensions
{
    /// <summary>
    /// How many calls may wait at one grain. By default Orleans has no limit. This is a safety net, because peers and
    /// clients reach their own, lower limits first.
    /// </summary>
    private const int MaxEnqueuedRequests = 65_536;

    /// <summary>
    /// Runs a local cluster: all replicas in this process, for development and tests. It starts only once
    /// <see cref="PbftOptions.JournalDirectory"/> names a directory for its keys and its state, or memory. Outside
    /// Development, the first start with a directory needs <see cref="PbftOptions.AllowNewCluster"/>.
    /// </summary>
    /// <param name="builder">The silo's builder. The silo must be the only silo of its Orleans cluster.</param>
    /// <param name="configure">Sets options, after the configuration section <c>Pbft</c> has been applied.</param>
    /// <returns>The same builder, for chaining.</returns>
    /// <exception cref="ArgumentNullException"><paramref name="builder"/> is null.</exception>
    /// <exception cref="InvalidOperationException">The silo has replicas already.</exception>
    /// <remarks>
    /// Invalid options make the host's start fail with an <see cref="OptionsValidationException"/> that lists all
    /// problems. If the Orleans cluster has another silo, the start fails with a <see cref="CannotJoinException"/>. If
    /// another silo joins later, the host stops.
    /// </remarks>
    /// <example>
    /// <code>
    /// var builder = Host.CreateApplicationBuilder(args);
    /// builder.UseOrleans(silo => silo.UseSingleSiloClustering().AddPbftLocalCluster(pbft => pbft.JournalDirectory = "pbft-data"));
    /// await builder.Build().RunAsync();
    /// </code>
    /// </example>
    public static ISiloBuilder AddPbftLocalCluster(this ISiloBuilder builder, Action<PbftOptions>? configure = null)
    {
        builder.Choose(new(nameof(AddPbftLocalCluster)));
        builder.Services.AddFirstEpoch(static options => LocalKeys.CreateCluster(options));
        builder.Services.AddSingleton(static provider =>
        {
            var options = provider.GetRequiredService<IOptions<PbftOptions>>().Value;
            return new CallerKey(() =>
            {
                if (!options.HasJournals)
                    return KeyPair.Create();
                provider.GetRequiredService<CurrentEpoch>(); // founds the cluster, with this key
                LocalKeys.AddUnusedClientKey(options);
                return LocalKeys.LoadClient(options.JournalDirectory);
            });
        });
        builder.Services.TryAddSingleton<LocalJournals>();
        builder.Services.AddSingleton<INodeProvider, LocalNodeProvider>();
        builder.Services.AddGrainTransport();
        builder.Services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>, SingleSiloCheck>();
        builder.Services.AddReplicas(configure);
        LocalStorage.RequireChoice(builder.Services.AddOptions<PbftOptions>());
        return builder;
    }

    /// <summary>
    /// Runs one replica on this silo, beside the application's own grains. The other replicas are on other silos of
    /// the same Orleans cluster.
    /// </summary>
    /// <param name="builder">The silo's builder.</param>
    /// <param name="folder">
    /// The path of the member's folder. <c>pbft keys init --access Open</c> creates a folder for each member.
    /// </param>
    /// <param name="configure">
    /// Sets options, after the configuration section <c>Pbft</c> has been applied. The agreed options in the cluster
    /// file override both.
    /// </param>
    /// <returns>The same builder, for chaining.</returns>
    /// <exception cref="ArgumentNullException"><paramref name="builder"/> is null.</exception>
    /// <exception cref="OptionsValidationException">
    /// The folder is invalid, a setting contradicts the cluster file, or the cluster admits only listed clients. The
    /// message lists the problems.
    /// </exception>
    /// <exception cref="InvalidOperationException">The silo has replicas already.</exception>
    /// <remarks>
    /// The host's start fails with an <see cref="OptionsValidationException"/> if one of Orleans' ports is neither on
    /// loopback nor authenticates its callers with TLS, as with <c>UseReplicaTls</c> or <c>UseSharedKeyTls</c>. If the
    /// member's replica already runs on another silo, the host's start fails with a <see cref="CannotJoinException"/>.
    /// </remarks>
    /// <example>
    /// <code>
    /// builder.UseOrleans(silo =>
    ///     silo.UseFileClustering("silos.json", "bank", siloPort: 11111, gatewayPort: 0)
    ///         .AddPbftOrleansClusterMember("cluster/replica-0")
    ///         .UseReplicaTls());
    /// </code>
    /// </example>
    public static ISiloBuilder AddPbftOrleansClusterMember(
        this ISiloBuilder builder,
        string folder,
        Action<PbftOptions>? configure = null
    ) => builder.AddReplica(builder.LoadFolder(folder), configure);

    /// <summary>
    /// Runs one organisation's replica of a federation, in which the silos share no Orleans cluster and connect to each
    /// other over TLS. Also serves the dashboard and the HTTP API. To serve those at other addresses than the folder
    /// specifies, also call <c>AddPbftEndpoints</c>.
    /// </summary>
    /// <param name="builder">
    /// The silo's builder. The silo must be alone in its Orleans cluster, as with <c>UseSingleSiloClustering</c>.
    /// </param>
    /// <param name="folder">
    /// The path of the member's folder. <c>pbft keys init</c> creates a folder for each organisation.
    /// </param>
    /// <param name="configure">
    /// Sets options, after the configuration section <c>Pbft</c> has been applied. The agreed options in the cluster
    /// file override both.
    /// </param>
    /// <returns>The same builder, for chaining.</returns>
    /// <exception cref="ArgumentNullException"><paramref name="builder"/> is null.</exception>
    /// <exception cref="OptionsValidationException">
    /// The folder is invalid, or a setting contradicts the cluster file. The message lists all problems.
    /// </exception>
    /// <exception cref="InvalidOperationException">The silo has replicas already.</exception>
    /// <example>
    /// <code>
    /// builder.UseOrleans(silo => silo.UseSingleSiloClustering().AddPbftFederationMember("cluster/replica-0"));
    /// </code>
    /// </example>
    public static ISiloBuilder AddPbftFederationMember(
        this ISiloBuilder builder,
        string folder,
        Action<PbftOptions>? configure = null
    ) => builder.AddFederationMember(builder.LoadFolder(folder), configure).AddPbftEndpoints();

    /// <summary>
    /// Secures the connections between the silos of an Orleans cluster with TLS. A silo with a replica
    /// authenticates itself with its member's identity key, and any other silo with the application's key from
    /// <c>AddPbftClient</c>. No other key is admitted. For the gateway, also call <c>UseSharedKeyTls</c>.
    /// </summary>
    /// <returns>The same builder, for chaining.</returns>
    /// <exception cref="ArgumentNullException"><paramref name="builder"/> is null.</exception>
    /// <exception cref="InvalidOperationException">
    /// Neither <see cref="AddPbftOrleansClusterMember"/> nor <c>AddPbftClient</c> was called before.
    /// </exception>
    public static ISiloBuilder UseReplicaTls(this ISiloBuilder builder)
    {
        if (
            builder.FindRegistered<ClusterKind>() is { Method: nameof(AddPbftOrleansClusterMember), Folder: { } folder }
        )
            return builder.UseReplicaTls(folder, folder.PathOf(ConfigFolder.Cluster));
        if (!builder.IsClient())
            throw new InvalidOperationException(
                "UseReplicaTls secures the silos of an Orleans cluster. Call AddPbftOrleansClusterMember(folder) before it. "
                    + "On a silo without a replica, call AddPbftClient before it."
            );

        // The members of a cluster outside are other organisations, and must not join the application's silos.
        return builder.UseSiloTls(
            static provider => provider.GetRequiredService<SiloApplication>().Client.Key.Certificate,
            static provider =>
                provider.GetRequiredService<SiloApplication>().HasReplicasInOrleansCluster
                    ? provider.GetRequiredService<EpochFollower>().Cluster.Membership
                    : null
        );
    }

    /// <summary>
    /// Configures an Orleans cluster that consists of this process alone. The silo listens on loopback, at a port that
    /// the operating system chooses, so any number of such processes can run side by side.
    /// </summary>
    /// <remarks>
    /// Orleans always opens a silo port, and trusts whoever connects. This method therefore closes each incoming
    /// connection unread. There is no gateway for Orleans clients. To save idle CPU, Orleans does not watch for
    /// stalls of the thread pool, and samples the processor's load only if load shedding is enabled.
    /// </remarks>
    /// <returns>The same builder, for chaining.</returns>
    public static ISiloBuilder UseSingleSiloClustering(this ISiloBuilder builder) =>
        builder
            .FilterOrleansLogs()
            .UseLocalhostClustering()
            .StopMonitorsForOtherSilos()
            .Configure<EndpointOptions>(static endpoint =>
            {
                endpoint.SiloListeningEndpoint = new(IPAddress.Loopback, 0);
                endpoint.GatewayPort = 0;
            })
            .Configure<ClusterMembershipOptions>(static membership =>
            {
                // Otherwise a silo declares itself dead and stops if clocks are an hour apart.
                membership.SiloGenerationRetirementAge = null;
                membership.LivenessEnabled = false;
            })
            .Configure<SiloConnectionOptions>(static connections =>
                connections.ConfigureSiloInboundConnection(static inbound => inbound.Use(OrleansPortCheck.RefuseAll))
            )
            .Configure<SiloMessagingOptions>(static messaging =>
                messaging.MaxEnqueuedRequestsHardLimit = MaxEnqueuedRequests
            );

    /// <summary>
    /// Joins an Orleans cluster whose membership table is a file. Use it in development, for several silos on one
    /// machine. Any of the silos may stop and restart.
    /// </summary>
    /// <param name="builder">The silo's builder.</param>
    /// <param name="path">The path of the file, which is created if it does not exist.</param>
    /// <param name="clusterId">The id of the Orleans cluster. A silo does not start if the file has another id.</param>
    /// <param name="siloPort">
    /// The loopback port for connections from other silos. A restarted silo must use the same port, so that the other
    /// silos know at once that its previous process has ended.
    /// </param>
    /// <param name="gatewayPort">The loopback port for Orleans clients; 0 for no gateway.</param>
    /// <returns>The same builder, for chaining.</returns>
    /// <exception cref="ArgumentNullException"><paramref name="builder"/> is null.</exception>
    public static ISiloBuilder UseFileClustering(
        this ISiloBuilder builder,
        string path,
        string clusterId,
        int siloPort,
        int gatewayPort
    )
    {
        ArgumentNullException.ThrowIfNull(builder);
        builder.Services.AddSingleton<IMembershipTable>(new MembershipFile(path, clusterId));
        return builder
            .FilterOrleansLogs()
            .Configure<ClusterOptions>(options => options.ClusterId = options.ServiceId = clusterId)
            .Configure<ClusterMembershipOptions>(static membership =>
                // With more frequent heartbeats, silos that crashed together are recognized as dead sooner.
                membership.IAmAliveTablePublishTimeout = TimeSpan.FromSeconds(5)
            )
            .Configure<EndpointOptions>(endpoint =>
            {
                endpoint.AdvertisedIPAddress = IPAddress.Loopback;
                endpoint.SiloPort = siloPort;
                endpoint.GatewayPort = gatewayPort;
            });
    }
}
