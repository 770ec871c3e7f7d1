using Orleans.Connections.Security;
using Orleans.Runtime.GrainDirectory;
using Orleans.Serialization;

namespace OrleansPbft.Server;

/// <summary>Registers the services behind the methods of <see cref="PbftSiloBuilderExtensions"/>.</summary>
internal static class SiloWiring
{
    public static ISiloBuilder AddReplica(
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

        builder.Choose(new(nameof(PbftSiloBuilderExtensions.AddPbftOrleansClusterMember), folder));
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
        builder.Services.AddSingleton<MemberNetwork, OrleansMemberNetwork>().AddGrainTransport();
        builder.Services.AddMember(folder, configure);
        return builder;
    }

    public static ISiloBuilder AddFederationMember(
        this ISiloBuilder builder,
        ReplicaFolder folder,
        Action<PbftOptions>? configure = null
    )
    {
        // No proposal can add such an authority later.
        if (!folder.File.Current.RoleAuthority.Unconfined.IsEmpty)
            throw PbftOptions.Invalid([RoleAuthorityList.FederationRule]);
        builder.Choose(new FederationKind(nameof(PbftSiloBuilderExtensions.AddPbftFederationMember), folder));
        builder.Services.AddFederation();
        builder.Services.AddMember(folder, configure);
        return builder;
    }

    /// <summary>True if an earlier line of the silo's set-up has called <c>AddPbftClient</c>.</summary>
    public static bool IsClient(this ISiloBuilder builder) =>
        builder.Services.Any(static service => service.ServiceType == typeof(SiloApplication));

    /// <summary>Finds a service that an earlier line of the silo's set-up has registered as an instance.</summary>
    public static T? FindRegistered<T>(this ISiloBuilder builder)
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
    public static void AddPbftSilo(this IServiceCollection services)
    {
        services.TryAddSingleton(new PbftSilo(CanHostGrains: IGrainsModule.Deployed is not null));
        EscapingLogger.AddTo(services);
        services.TryAddSingleton<SkippedMembers>();
        OrleansPortCheck.AddTo(services);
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
    public static void Choose(this ISiloBuilder builder, ClusterKind choice)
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
    public static ReplicaFolder LoadFolder(this ISiloBuilder builder, string folder)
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
            {
                if (!options.HasChosenStorage)
                    options.JournalDirectory = ConfigFolder.Journals;
                // The validator refuses a path that begins with ~, so it must stay as it was written.
                if (options is { HasJournals: true, JournalDirectoryProblem: null })
                    options.JournalDirectory = folder.PathOf(options.JournalDirectory);
            })
            .Validate(
                static options => options.HasJournals,
                $"JournalDirectory of a member must be a directory. Only a local cluster can use {PbftOptions.InMemory}."
            )
            .Validate(
                options => authority.Matches(options.RoleAuthority),
                $"RoleAuthority must be the same for all replicas, and the cluster file has '{authority}'. "
                    + "Do not set it for a replica with a folder. 'keys init --role-authority' and 'members propose' set it."
            );
        services.AddSingleton<SiloEnvironment>().AddHostedService<MemoryCheck>();
        services.AddSingleton<INodeProvider>(static provider => provider.GetRequiredService<SiloEnvironment>());
        services.AddHostedService(static provider => provider.GetRequiredService<SiloEnvironment>());
        services.AddReplicas(configure);
    }

    /// <summary>Adds what every kind of cluster needs, except its <see cref="CurrentEpoch"/>.</summary>
    public static void AddReplicas(this IServiceCollection services, Action<PbftOptions>? configure)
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
            exceptions.SupportedNamespacePrefixes.Add(nameof(OrleansPbft))
        );
        if (Environment.GetEnvironmentVariable(CircleTask.Variable) is not null)
            throw new OptionsValidationException("", typeof(PbftOptions), ["A silo is not a circle's host."]);
        IGrainsModule.Deployed?.AddServices(services);
        services.AddSingleton<ReplicaMetrics>();
        services.AddSingleton<JournalReporter>();
        services.AddSingleton(static provider => new FailureLog(
            provider.GetRequiredService<TimeProvider>(),
            provider.GetRequiredService<ILogger<FailureLog>>()
        ));
        services.AddSingleton<SiloNodes>().AddSingleton<BackupSource>();
        services.AddSingleton<CallQuarantine>().AddSingleton<OutboxHold>();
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
                return Rehearsal.FindRequested(provider)
                    ?? (IHostedService)ActivatorUtilities.CreateInstance<OfflineTaskRunner>(provider);
            })
        );
        services.AddHostedService<PbftStarter>();
        services.AddSingleton<HealthMonitor>();
        services.AddHostedService(static provider => provider.GetRequiredService<HealthMonitor>());
        services.AddHostedService<MonitoringServer>();
    }

    /// <summary>Registers <see cref="CurrentEpoch"/>. <paramref name="create"/> returns the initial value.</summary>
    public static void AddFirstEpoch(this IServiceCollection services, Func<PbftOptions, EpochContext> create) =>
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
    public static void AddGrainTransport(this IServiceCollection services)
    {
        services.TryAddSingleton<IPeers, GrainPeers>();
        services.TryAddSingleton<IClientGateway, ClientGrainGateway>();
        services.AddSingleton<IClientConnector, GrainConnector>();
    }

    /// <summary>Sets up TLS between silos for a silo with a replica.</summary>
    /// <param name="sharedFile">The path of the <see cref="SharedClusterFile"/>.</param>
    public static ISiloBuilder UseReplicaTls(this ISiloBuilder builder, ReplicaFolder folder, string sharedFile)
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
    public static ISiloBuilder UseSiloTls(
        this ISiloBuilder builder,
        Func<IServiceProvider, X509Certificate2> own,
        Func<IServiceProvider, Membership?> members
    )
    {
        builder.Services.AddSingleton(new SiloTls.WithReplicaKeys());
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

    /// <summary>Suppresses some forty lines, including false warnings, that Orleans and Polly log at each start.</summary>
    public static ISiloBuilder FilterOrleansLogs(this ISiloBuilder builder) =>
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
