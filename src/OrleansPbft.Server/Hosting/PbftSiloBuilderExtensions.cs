using System.Net;
using System.Security.Cryptography.X509Certificates;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging.Console;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Connections.Security;
using Orleans.Metadata;
using Orleans.Runtime.GrainDirectory;
using Orleans.Serialization;
using OrleansPbft;
using OrleansPbft.Client;
using OrleansPbft.Gateway;
using OrleansPbft.Node;
using OrleansPbft.Security;
using OrleansPbft.Server;
using OrleansPbft.Services;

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
    /// Runs a local cluster: all replicas in this process, for development and tests. With a
    /// <see cref="PbftOptions.JournalDirectory"/> it keeps its keys and its state from one start to the next.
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
    /// builder.UseOrleans(silo => silo.UseSingleSiloClustering().AddPbftLocalCluster(pbft => pbft.JournalDirectory = "data"));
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
                options.HasJournals ? LocalKeys.LoadOrCreateClient(options.JournalDirectory) : KeyPair.Create()
            );
        });
        builder.Services.TryAddSingleton<LocalJournals>();
        builder.Services.AddSingleton<INodeProvider, LocalNodeProvider>();
        builder.Services.AddGrainTransport();
        builder.Services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>, SingleSiloCheck>();
        builder.Services.AddReplicas(configure);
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
    /// Anybody who can reach the silo's Orleans port can end the process, unless you also call <c>UseReplicaTls</c>. If
    /// the member's replica already runs on another silo, the host's start fails with a
    /// <see cref="CannotJoinException"/>.
    /// </remarks>
    /// <example>
    /// <code>
    /// builder.UseOrleans(silo =>
    ///     silo.UseFileClustering("silos.json", "bank", siloPort: 11111, gatewayPort: 30000)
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
    /// <c>AddPbftClient</c>. No other key is admitted.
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
                connections.ConfigureSiloInboundConnection(static inbound =>
                    inbound.Use(static _ =>
                        static stranger =>
                        {
                            stranger.Abort();
                            return Task.CompletedTask;
                        }
                    )
                )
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

    internal static ISiloBuilder AddReplica(
        this ISiloBuilder builder,
        ReplicaFolder folder,
        Action<PbftOptions>? configure = null
    )
    {
        if (folder.File.Current.Access == AccessMode.Listed)
        {
            throw PbftOptions.Invalid([
                $"The cluster of {folder.Path} serves listed clients only, which needs a federation. "
                    + $"Make new folders with: {LaunchCommands.Console} keys init --access Open",
            ]);
        }

        builder.Choose(new(nameof(AddPbftOrleansClusterMember), folder));
        builder.Services.AddSingleton<IGrainPropertiesProvider, ReplicaSilos.Announcement>();
        // A closed silo connection makes PrimaryMonitor check whether the primary is still alive. PostConfigure places
        // this middleware inside any TLS middleware, so that an unauthenticated connection cannot trigger that check.
        builder.Services.PostConfigure<SiloConnectionOptions>(static connections =>
        {
            connections.ConfigureSiloInboundConnection(PrimaryMonitor.Watch);
            connections.ConfigureSiloOutboundConnection(PrimaryMonitor.Watch);
        });
        builder
            .Services.AddSingleton<PrimaryMonitor>()
            .AddSingleton<ILifecycleParticipant<ISiloLifecycle>, DuplicateSiloCheck>()
            .AddSingleton<MembershipTableMonitor>()
            .AddHostedService(static provider => provider.GetRequiredService<MembershipTableMonitor>())
            .AddHostedService<PredecessorCleanup>();
        builder.Services.AddSingleton(static provider => new ReplyRouter
        {
            Watch = provider.GetRequiredService<ReplyMonitor>().OnRouted,
        });
        builder.Services.AddSingleton<MemberNetwork, OrleansMemberNetwork>().AddGrainTransport();
        builder.Services.AddMember(folder, configure);
        return builder;
    }

    internal static ISiloBuilder AddFederationMember(
        this ISiloBuilder builder,
        ReplicaFolder folder,
        Action<PbftOptions>? configure = null
    )
    {
        // No proposal can add such an authority later.
        if (!folder.File.Current.RoleAuthority.Unconfined.IsEmpty)
            throw PbftOptions.Invalid([RoleAuthorityList.FederationRule]);
        builder.Choose(new FederationKind(nameof(AddPbftFederationMember), folder));
        builder.Services.AddFederation();
        builder.Services.AddMember(folder, configure);
        return builder;
    }

    /// <summary>True if an earlier line of the silo's set-up has called <c>AddPbftClient</c>.</summary>
    internal static bool IsClient(this ISiloBuilder builder) =>
        builder.Services.Any(static service => service.ServiceType == typeof(SiloApplication));

    /// <summary>Finds a service that an earlier line of the silo's set-up has registered as an instance.</summary>
    internal static T? FindRegistered<T>(this ISiloBuilder builder)
        where T : class
    {
        ArgumentNullException.ThrowIfNull(builder);
        var registration = builder.Services.FirstOrDefault(static service => service.ServiceType == typeof(T));
        return (T?)registration?.ImplementationInstance;
    }

    /// <summary>
    /// Marks the silo as set up, and registers the <see cref="IPbftClient"/> that grains inject. That client signs with the
    /// same key as calls through Orleans.
    /// </summary>
    internal static void AddPbftSilo(this IServiceCollection services)
    {
        services.TryAddSingleton(new PbftSilo(CanHostGrains: IGrainsModule.Deployed is not null));
        services.TryAddSingleton<SkippedMembers>();
        services.TryAddSingleton<IPbftClient>(static provider => new ClientGrainProxy(
            ClientGrainProxy.NewGrain(provider.GetRequiredService<IGrainFactory>(), "injected"),
            provider.GetRequiredService<SkippedMembers>(),
            provider.GetService<SiloApplication>()?.Client.Key ?? provider.GetRequiredService<CallerKey>().Keys
        )
        {
            Describe = () =>
                provider.GetService<CurrentEpoch>()?.Cluster.Info
                ?? provider.GetRequiredService<EpochFollower>().Cluster,
        });
    }

    /// <summary>Records which kind of cluster the silo runs, and throws if a kind was already chosen.</summary>
    private static void Choose(this ISiloBuilder builder, ClusterKind choice)
    {
        if (builder.FindRegistered<ClusterKind>() is { } first)
        {
            throw new InvalidOperationException(
                $"{choice.Method} was called after {first.Method}, but a silo runs one cluster. "
                    + "To set options, pass them to the first call, or use Configure<PbftOptions>."
            );
        }

        if (builder.IsClient())
        {
            throw new InvalidOperationException(
                $"{choice.Method} was called on a silo that is already set up as a client without a replica. "
                    + "Call AddPbftOrleansClusterMember first, and AddPbftClient after it."
            );
        }

        builder.Services.AddSingleton(choice).AddPbftSilo();
    }

    /// <summary>Reads a member's folder for an application's own silo, and applies its settings.</summary>
    private static ReplicaFolder LoadFolder(this ISiloBuilder builder, string folder)
    {
        ArgumentNullException.ThrowIfNull(builder);
        var problems = new List<string>();
        var loaded = ReplicaFolder.Load(folder, problems);
        if (builder.Configuration is not ConfigurationManager configuration)
            problems.Add("A replica's folder needs a host that is made with Host.CreateApplicationBuilder.");
        else
            loaded?.Configure(configuration, problems, withUrls: false);
        return problems.Count == 0 ? loaded! : throw PbftOptions.Invalid(problems);
    }

    /// <summary>Adds what members of an Orleans cluster and of a federation have in common.</summary>
    private static void AddMember(
        this IServiceCollection services,
        ReplicaFolder folder,
        Action<PbftOptions>? configure
    )
    {
        services.AddSingleton(folder).AddSingleton(new CallerKey(() => folder.ClientKeys));
        services.AddFirstEpoch(options =>
            EpochContext.CreateMember(folder.File, folder.Member, options.Protocol, votingKey: null, "It is starting.")
        );
        var authority = folder.File.Current.RoleAuthority;
        services
            .AddOptions<PbftOptions>()
            // A member always has a journal. Without it, a restarted replica would forget its votes, and could cast
            // conflicting votes.
            .PostConfigure(options =>
                options.JournalDirectory = folder.PathOf(
                    options.HasJournals ? options.JournalDirectory : ConfigFolder.Journals
                )
            )
            .Validate(
                options => authority.Matches(options.RoleAuthority),
                $"RoleAuthority must be the same for all replicas, and the cluster file has '{authority}'. "
                    + "Do not set it for a replica with a folder. 'keys init --role-authority' and 'members propose' set it."
            );
        services.AddSingleton<SiloEnvironment>().AddSingleton<BackupSource>().AddHostedService<MemoryCheck>();
        services.AddSingleton<INodeProvider>(static provider => provider.GetRequiredService<SiloEnvironment>());
        services.AddHostedService(static provider => provider.GetRequiredService<SiloEnvironment>());
        services.AddReplicas(configure);
    }

    /// <summary>Adds what every kind of cluster needs, except its <see cref="CurrentEpoch"/>.</summary>
    private static void AddReplicas(this IServiceCollection services, Action<PbftOptions>? configure)
    {
        services
            .AddOptionsWithValidateOnStart<PbftOptions, PbftOptionsValidator>()
            .Configure<IConfiguration, IHostEnvironment, IServiceProvider>(
                static (options, from, host, silo) => options.Bind(from, host, silo.GetService<LocalDefaults>()?.Apply)
            )
            .Configure(options => configure?.Invoke(options));
        services.AddSingleton<AddedServices>();
        services.AddSingleton<IPostConfigureOptions<PbftOptions>>(static provider =>
            provider.GetRequiredService<AddedServices>()
        );
        services.TryAddSingleton(TimeProvider.System);
        services.TryAddSingleton<CoalescingTimeProvider>();
        services.AddSingleton<HostClock>();
        services.AddSingleton<ReplyMonitor>();
        services.TryAddSingleton<ReplyRouter>();
        services.TryAddSingleton<ReplicaSilos>();
        services.AddSingleton<GrainRoutes>();
        services.AddSingleton<GatewayMailboxes>();
        services.AddPlacementDirector<MemberSiloPlacement, ReplicaPlacement>();
        services.AddSingleton<IGrainDirectoryResolver, ReplicaDirectory>();
        services.AddSingleton<SiloClients>();
        services.AddMetrics();
        // Our grains throw the client's exceptions, and Orleans by default carries only those of .NET.
        services.Configure<ExceptionSerializationOptions>(static exceptions =>
            exceptions.SupportedExceptionTypeFilter = static _ => true
        );
        IGrainsModule.Deployed?.AddServices(services);
        services.AddSingleton<ReplicaMetrics>();
        services.AddSingleton<JournalReporter>();
        services.AddSingleton<FailureLog>();
        services.AddSingleton<SiloNodes>();
        services.AddSingleton<CallQuarantine>();
        services.AddSingleton<ReplicaFactory>();
        services.AddSingleton<StatusCollector>().AddSingleton<OtherSilos>().AddSingleton<ReplicaFaults>();
        services.AddSingleton<SiloServices>().AddSingleton<WebServerFactory>();

        // By default the console's logger waits when its queue is full, so an output that nobody reads would stop the
        // replica. This setting comes first, so that the application's own setting overrides it.
        services.Insert(
            0,
            ServiceDescriptor.Singleton<IConfigureOptions<ConsoleLoggerOptions>>(
                new ConfigureOptions<ConsoleLoggerOptions>(static console =>
                    console.QueueFullMode = ConsoleLoggerQueueFullMode.DropWrite
                )
            )
        );

        // The host creates all hosted services before it validates options. The first of them validates the options
        // earlier, so that the user gets all problems in one message, and no exception of some constructor.
        services.Insert(
            0,
            ServiceDescriptor.Singleton<IHostedService>(static provider =>
            {
                _ = provider.GetRequiredService<IOptions<PbftOptions>>().Value;
                return ActivatorUtilities.CreateInstance<OfflineTaskRunner>(provider);
            })
        );
        services.AddHostedService<PbftStarter>();
        services.AddSingleton<HealthMonitor>();
        services.AddHostedService(static provider => provider.GetRequiredService<HealthMonitor>());
        services.AddHostedService<MonitoringServer>();
    }

    /// <summary>Registers <see cref="CurrentEpoch"/>. <paramref name="create"/> returns the initial value.</summary>
    private static void AddFirstEpoch(this IServiceCollection services, Func<PbftOptions, EpochContext> create) =>
        services.AddSingleton(provider =>
            ActivatorUtilities.CreateInstance<CurrentEpoch>(
                provider,
                create(provider.GetRequiredService<IOptions<PbftOptions>>().Value)
            )
        );

    /// <summary>
    /// Routes all messages through the client, leader and replica grains, as in a local cluster and in an Orleans
    /// cluster.
    /// </summary>
    private static void AddGrainTransport(this IServiceCollection services)
    {
        services.TryAddSingleton<IPeers, GrainPeers>();
        services.TryAddSingleton<IClientGateway, ClientGrainGateway>();
        services.AddSingleton<IClientConnector, GrainConnector>();
    }

    /// <summary>Sets up TLS between silos for a silo with a replica.</summary>
    /// <param name="sharedFile">The path of the <see cref="SharedClusterFile"/>.</param>
    internal static ISiloBuilder UseReplicaTls(this ISiloBuilder builder, ReplicaFolder folder, string sharedFile)
    {
        builder.Services.AddSingleton(provider =>
            ActivatorUtilities.CreateInstance<SharedClusterFile>(provider, sharedFile)
        );
        builder.Services.AddHostedService(static provider => provider.GetRequiredService<SharedClusterFile>());
        return builder.UseSiloTls(
            _ => folder.Certificate,
            static provider => provider.GetRequiredService<SiloEnvironment>().Epochs.Newest.Current.Membership
        );
    }

    /// <summary>Admits only silos that prove over TLS that they hold the application's or a member's key.</summary>
    /// <param name="members">Returns the newest members known to this silo; null to admit no member.</param>
    private static ISiloBuilder UseSiloTls(
        this ISiloBuilder builder,
        Func<IServiceProvider, X509Certificate2> own,
        Func<IServiceProvider, Membership?> members
    )
    {
        return builder.Configure<SiloConnectionOptions>(connections =>
        {
            connections.ConfigureSiloInboundConnection(inbound => inbound.UseServerTls(TlsOf(inbound)));
            connections.ConfigureSiloOutboundConnection(outbound => outbound.UseClientTls(TlsOf(outbound)));
        });

        TlsOptions TlsOf(IConnectionBuilder connections) =>
            SiloTls.CreateOptions(
                () => own(connections.ApplicationServices),
                key =>
                    connections.ApplicationServices.GetService<SiloApplication>()?.HasKey(key) == true
                    || members(connections.ApplicationServices)?.TryFind(key, out _) == true
            );
    }

    /// <summary>
    /// Suppresses some forty lines, including false warnings, that Orleans and Polly log at each start.
    /// </summary>
    private static ISiloBuilder FilterOrleansLogs(this ISiloBuilder builder) =>
        builder.ConfigureLogging(static logging =>
            logging
                .AddFilter("Orleans.", LogLevel.Warning) // not "OrleansPbft"
                // The code that starts the host gets the exception of a failed start, and reports it.
                .AddFilter("Orleans.Runtime.Silo", LogLevel.Critical)
                .AddFilter("Orleans.Runtime.SiloLifecycleSubject", LogLevel.Critical)
                .AddFilter("Orleans.Runtime.Watchdog", LogLevel.Error)
                // ReplicaRouter says once that a silo cannot be reached.
                .AddFilter("Orleans.Messaging", LogLevel.Critical)
                .AddFilter("Orleans.Runtime.Messaging.ConnectionManager", LogLevel.Critical)
                .AddFilter("Orleans.Runtime.MembershipService", LogLevel.Error)
                .AddFilter("Polly", LogLevel.Critical)
        );
}
