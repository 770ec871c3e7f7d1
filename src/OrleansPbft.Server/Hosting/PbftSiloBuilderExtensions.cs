using System.Net;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Connections.Security;
using Orleans.Runtime.Hosting;
using OrleansPbft;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Node;
using OrleansPbft.Security;
using OrleansPbft.Server;
using OrleansPbft.Services;

namespace Orleans.Hosting;

/// <summary>Hosts PBFT replicas on a silo.</summary>
public static class PbftSiloBuilderExtensions
{
    /// <summary>
    /// How many calls may wait at one grain. Orleans has no limit of its own. Peers and clients have lower limits, so
    /// this one is never reached.
    /// </summary>
    private const int MaxEnqueuedRequests = 65_536;

    /// <summary>
    /// Runs a local cluster: all replicas in this process, for development and tests. With a
    /// <see cref="PbftOptions.JournalDirectory"/> it keeps its keys and its state from one start to the next.
    /// </summary>
    /// <param name="builder">The silo. It must be the only one of its Orleans cluster.</param>
    /// <param name="configure">Applied after the section <c>Pbft</c> of the configuration.</param>
    /// <exception cref="InvalidOperationException">The silo has replicas already.</exception>
    /// <remarks>
    /// Invalid options stop the start with an <see cref="OptionsValidationException"/> that lists all problems. Beside
    /// another silo, the start ends with a <see cref="CannotJoinException"/>, and a running host stops.
    /// </remarks>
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
        builder.Services.AddSingleton<FinalCheckpoint>().AddSingleton<INodeProvider, LocalNodeProvider>();
        builder.Services.AddGrainTransport();
        builder.Services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>, SingleSiloCheck>();
        builder.Services.AddReplicas(configure);
        return builder;
    }

    /// <summary>
    /// Runs one replica on this silo, beside the application's own grains. The other replicas are on other silos of
    /// the same Orleans cluster.
    /// </summary>
    /// <param name="builder">
    /// The silo. It gets the member's name, as in <c>pbft-alice-1f0c88ab</c>, by which the others find it.
    /// </param>
    /// <param name="folder">The member's folder. <c>pbft keys init --access Open</c> makes one for each.</param>
    /// <param name="configure">Applied after the section <c>Pbft</c>. The cluster file overrides both.</param>
    /// <exception cref="OptionsValidationException">The folder is invalid. The message lists all problems.</exception>
    /// <exception cref="InvalidOperationException">The silo has replicas already.</exception>
    /// <remarks>Whoever reaches the silo's port can end the process, unless you call <c>UseReplicaTls</c>.</remarks>
    public static ISiloBuilder AddPbftReplica(
        this ISiloBuilder builder,
        string folder,
        Action<PbftOptions>? configure = null
    ) => builder.AddReplica(builder.LoadFolder(folder), configure);

    /// <summary>
    /// Runs one organisation's replica of a federation, with the links to its peers and with the endpoints. To serve
    /// those at other addresses than the folder's, also call <c>AddPbftEndpoints</c>.
    /// </summary>
    /// <param name="builder">The silo. It must be alone in its Orleans cluster, as with <c>UseOneProcess</c>.</param>
    /// <param name="folder">The member's folder. <c>pbft keys init</c> makes one for each organisation.</param>
    /// <param name="configure">Applied after the section <c>Pbft</c>. The cluster file overrides both.</param>
    /// <exception cref="OptionsValidationException">The folder is invalid. The message lists all problems.</exception>
    /// <exception cref="InvalidOperationException">The silo has replicas already.</exception>
    public static ISiloBuilder AddPbftFederationMember(
        this ISiloBuilder builder,
        string folder,
        Action<PbftOptions>? configure = null
    ) => builder.AddFederationMember(builder.LoadFolder(folder), configure).AddPbftEndpoints();

    /// <summary>
    /// Makes the silos of an Orleans cluster talk over TLS 1.3 with the keys of their replicas, and admit nobody else.
    /// So every silo needs a replica.
    /// </summary>
    /// <exception cref="InvalidOperationException"><see cref="AddPbftReplica"/> was not called before.</exception>
    public static ISiloBuilder UseReplicaTls(this ISiloBuilder builder) =>
        ChoiceOf(builder) is { Method: nameof(AddPbftReplica), Folder: { } folder }
            ? builder.UseReplicaTls(folder, folder.PathOf(ConfigFolder.Cluster))
            : throw new InvalidOperationException(
                "UseReplicaTls secures the silos of an Orleans cluster. Call AddPbftReplica(folder) before it."
            );

    /// <summary>
    /// Makes an Orleans cluster of this process alone. It listens on loopback, at a port that the system chooses, so
    /// any number can run side by side.
    /// </summary>
    /// <remarks>Orleans always listens, and trusts whoever connects. So each connection is closed unread.</remarks>
    public static ISiloBuilder UseOneProcess(this ISiloBuilder builder) =>
        builder
            .FilterOrleansLogs()
            .UseLocalhostClustering()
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
    /// Joins the Orleans cluster whose members are listed in a file: several silos on this machine, for development.
    /// Any of them may end and start again.
    /// </summary>
    /// <param name="builder">The silo.</param>
    /// <param name="path">The file. It is made if it does not exist.</param>
    /// <param name="clusterId">Silos with another id are refused.</param>
    /// <param name="siloPort">
    /// Where the other silos reach this one, on loopback. A silo that starts again needs the same port: then the others
    /// know at once that the former one is gone.
    /// </param>
    /// <param name="gatewayPort">Where Orleans clients reach it.</param>
    public static ISiloBuilder UseMembershipFile(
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
                // Silos that crashed together are noticed sooner.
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

        builder.Choose(new(nameof(AddPbftReplica), folder));
        builder.Services.PostConfigure<Orleans.Configuration.SiloOptions>(silo =>
            silo.SiloName = ReplicaPlacement.NameOf(folder.Member, folder.File.Id)
        );
        // Inside TLS, whenever that is added, so that a stranger's connection makes nobody check the primary.
        builder.Services.PostConfigure<SiloConnectionOptions>(static connections =>
        {
            connections.ConfigureSiloInboundConnection(PrimaryMonitor.Watch);
            connections.ConfigureSiloOutboundConnection(PrimaryMonitor.Watch);
        });
        builder.Services.AddSingleton<PrimaryMonitor>().AddHostedService<DuplicateSiloCheck>();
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
        builder.Choose(new FederationKind(nameof(AddPbftFederationMember), folder));
        builder.Services.AddFederation();
        builder.Services.AddMember(folder, configure);
        return builder;
    }

    /// <summary>Records which kind of cluster the silo runs, and refuses a second one.</summary>
    private static void Choose(this ISiloBuilder builder, ClusterKind choice)
    {
        if (ChoiceOf(builder) is { } first)
        {
            throw new InvalidOperationException(
                $"{choice.Method} was called after {first.Method}, but a silo runs one cluster. "
                    + "To set options, pass them to the first call, or use Configure<PbftOptions>."
            );
        }

        builder.Services.AddSingleton(choice);
    }

    private static ClusterKind? ChoiceOf(ISiloBuilder builder)
    {
        ArgumentNullException.ThrowIfNull(builder);
        var registration = builder.Services.FirstOrDefault(static one => one.ServiceType == typeof(ClusterKind));
        return (ClusterKind?)registration?.ImplementationInstance;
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
            // A member always has a journal, because only that keeps it from voting twice.
            .PostConfigure(options =>
                options.JournalDirectory = folder.PathOf(
                    options.HasJournals ? options.JournalDirectory : ConfigFolder.Journals
                )
            )
            .Validate(
                options => RoleAuthorityList.Matches(options.RoleAuthority, authority),
                $"RoleAuthority must be the same for all replicas, and the cluster file has '{RoleAuthorityList.Format(authority.AsSpan())}'. "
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
            .Configure<IConfiguration, IHostEnvironment>(static (options, from, host) => options.Bind(from, host))
            .Configure(options => configure?.Invoke(options));
        services.AddSingleton<AddedServices>();
        services.AddSingleton<IPostConfigureOptions<PbftOptions>>(static provider =>
            provider.GetRequiredService<AddedServices>()
        );
        services.TryAddSingleton(TimeProvider.System);
        services.AddSingleton<HostClock>();
        services.AddSingleton<ReplyMonitor>();
        services.TryAddSingleton<ReplyRouter>();
        services.AddSingleton<GrainRoutes>();
        services.AddSingleton<GatewayMailboxes>();
        services.AddPlacementDirector<MemberSiloPlacement, ReplicaPlacement>();
        services.AddGrainDirectory(ReplicaDirectory.Name, static (_, _) => new ReplicaDirectory());
        services.AddSingleton<SiloClients>();
        services.AddReplicatedGrains();
        services.AddSingleton<ReplicaMetrics>();
        services.AddSingleton<JournalReporter>();
        services.AddSingleton(new ServiceDescriptors(services));
        services.AddSingleton<FailureLog>();
        services.AddSingleton<SiloNodes>();
        services.AddSingleton<ReplicaFactory>();
        services.AddSingleton<StatusCollector>().AddSingleton<OtherSilos>().AddSingleton<ReplicaFaults>();
        services.AddSingleton<SiloServices>().AddSingleton<WebServerFactory>();
        services.Insert(0, ServiceDescriptor.Singleton<IHostedService, OfflineTaskRunner>());
        services.AddHostedService<PbftStarter>();
        services.AddSingleton<HealthMonitor>();
        services.AddHostedService(static provider => provider.GetRequiredService<HealthMonitor>());
        services.AddHostedService<MonitoringServer>();
    }

    /// <summary>Registers the cluster and the history of the epoch that is current when they are resolved.</summary>
    private static void AddFirstEpoch(this IServiceCollection services, Func<PbftOptions, EpochContext> create) =>
        services.AddSingleton(provider =>
            ActivatorUtilities.CreateInstance<CurrentEpoch>(
                provider,
                create(provider.GetRequiredService<IOptions<PbftOptions>>().Value)
            )
        );

    /// <summary>Has the three grains carry all messages, as they do in a local cluster and in an Orleans cluster.</summary>
    private static void AddGrainTransport(this IServiceCollection services)
    {
        services.TryAddSingleton<IPeers, GrainPeers>();
        services.TryAddSingleton<IClientGateway, ClientGrainGateway>();
        services.AddSingleton<IClientConnector, GrainConnector>();
    }

    /// <summary>Lets in only silos that prove to have a replica of the cluster, over TLS 1.3.</summary>
    /// <param name="sharedFile">The path of the <see cref="SharedClusterFile"/>.</param>
    internal static ISiloBuilder UseReplicaTls(this ISiloBuilder builder, ReplicaFolder folder, string sharedFile)
    {
        builder.Services.AddSingleton(provider =>
            ActivatorUtilities.CreateInstance<SharedClusterFile>(provider, sharedFile)
        );
        builder.Services.AddHostedService(static provider => provider.GetRequiredService<SharedClusterFile>());
        return builder.Configure<SiloConnectionOptions>(connections =>
        {
            connections.ConfigureSiloInboundConnection(inbound => inbound.UseServerTls(TlsOf(inbound)));
            connections.ConfigureSiloOutboundConnection(outbound => outbound.UseClientTls(TlsOf(outbound)));
        });

        // Keys and members are those of the newest epoch that this silo has heard of.
        TlsOptions TlsOf(IConnectionBuilder connections) =>
            SiloTls.CreateOptions(
                () => folder.Certificate,
                key =>
                    connections
                        .ApplicationServices.GetRequiredService<SiloEnvironment>()
                        .Epochs.Newest.Current.Membership.TryFind(key, out _)
            );
    }

    /// <summary>Without this, Orleans and Polly log some forty lines at each start, with false warnings.</summary>
    private static ISiloBuilder FilterOrleansLogs(this ISiloBuilder builder) =>
        builder.ConfigureLogging(static logging =>
            logging
                .AddFilter("Orleans.", LogLevel.Warning) // not "OrleansPbft"
                // A failed start is reported by whoever started it.
                .AddFilter("Orleans.Runtime.Silo", LogLevel.Critical)
                .AddFilter("Orleans.Runtime.SiloLifecycleSubject", LogLevel.Critical)
                .AddFilter("Orleans.Runtime.Watchdog", LogLevel.Error)
                // ReplicaRouter says once that a silo cannot be reached.
                .AddFilter("Orleans.Messaging", LogLevel.Critical)
                .AddFilter("Orleans.Runtime.Messaging.ConnectionManager", LogLevel.Critical)
                .AddFilter("Orleans.Runtime.MembershipService", LogLevel.Error)
                .AddFilter("Polly", LogLevel.Critical)
        );

    /// <summary>
    /// Replicates a service of your own. Several can run side by side, each with its own part of the state.
    /// </summary>
    /// <typeparam name="TService">
    /// The service. The constructor gets what it asks for, which must be the same at every replica.
    /// </typeparam>
    /// <param name="builder">The silo, which also needs the replicas of a cluster.</param>
    /// <param name="name">Its name in the cluster; that of its class by default.</param>
    public static ISiloBuilder AddService<TService>(this ISiloBuilder builder, string? name = null)
        where TService : IStateMachine =>
        builder.AddService(name ?? typeof(TService).Name, static provider =>
            ActivatorUtilities.CreateInstance<TService>(provider)
        );

    /// <summary>Replicates a service of your own.</summary>
    /// <param name="builder">The silo.</param>
    /// <param name="name">Its name in the cluster, without commas and not "Clients".</param>
    /// <param name="create">Makes an instance in its initial state. Each replica has its own.</param>
    public static ISiloBuilder AddService(
        this ISiloBuilder builder,
        string name,
        Func<IServiceProvider, IStateMachine> create
    )
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrWhiteSpace(name);
        ArgumentNullException.ThrowIfNull(create);
        if (name.Contains(',', StringComparison.Ordinal))
            throw new ArgumentException($"The name '{name}' of a service must have no commas.", nameof(name));
        if (name == IClientList.ServiceName)
            throw new ArgumentException(
                $"A service cannot have the name {name}, because the cluster's list of clients has it.",
                nameof(name)
            );
        builder.Services.AddSingleton(new ServiceRegistration(name, create));
        return builder;
    }
}
