using System.Collections.Immutable;
using System.Net;
using System.Security.Authentication;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Connections.Security;
using Orleans.Runtime.Hosting;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Cryptography;
using OrleansPbft.Instrumentation.Metrics;
using OrleansPbft.Silo;
using OrleansPbft.Silo.Clients;
using OrleansPbft.Silo.Epochs;
using OrleansPbft.Silo.Health;
using OrleansPbft.Silo.Hosts;
using OrleansPbft.Silo.Network;
using OrleansPbft.Silo.Programs;
using OrleansPbft.Silo.Replicated;
using OrleansPbft.Silo.Silos;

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
    /// Makes an Orleans cluster of this process alone. It listens on loopback, at a port that the system chooses, so
    /// any number can run side by side.
    /// </summary>
    /// <remarks>
    /// Without the filters, Orleans and Polly log some forty lines at every good start, and false warnings among them.
    /// Orleans always listens, and trusts whoever connects. So every connection is closed before anything is read.
    /// </remarks>
    public static ISiloBuilder UseOneProcess(this ISiloBuilder builder) =>
        builder
            .LogLittle()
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
            .LogLittle()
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

    /// <summary>
    /// Hosts all replicas of a cluster on this silo (shape S1). With <see cref="Durability.Sync"/> they keep keys and
    /// state from one start to the next.
    /// </summary>
    /// <param name="builder">The silo.</param>
    /// <param name="configure">Applied after the section <c>Pbft</c> of the configuration.</param>
    /// <remarks>
    /// A configuration with problems stops the start
    /// with an <see cref="OptionsValidationException"/> that lists all of them. It must be the only silo of its Orleans
    /// cluster: beside another one, the start ends with a <see cref="CannotJoinException"/>, and a running host stops.
    /// </remarks>
    public static ISiloBuilder AddPbft(this ISiloBuilder builder, Action<PbftOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        var services = builder.Services;
        var options = services.AddOptionsWithValidateOnStart<PbftOptions, PbftOptionsValidator>();
        services.TryAddEnumerable(ServiceDescriptor.Singleton<IConfigureOptions<PbftOptions>, PbftOptionsBinder>());
        if (configure is not null)
            options.Configure(configure);

        services.TryAddSingleton<AddedServices>();
        services.TryAddEnumerable(
            ServiceDescriptor.Singleton<IPostConfigureOptions<PbftOptions>, AddedServices>(static provider =>
                provider.GetRequiredService<AddedServices>()
            )
        );
        services.TryAddSingleton(TimeProvider.System);
        services.TryAddSingleton(static provider =>
        {
            var options = provider.GetRequiredService<IOptions<PbftOptions>>().Value;
            var authority = RoleAuthorityList.Parse(options.RoleAuthority);
            ImmutableArray<KeyPair>? keys =
                options.Durability == Durability.None
                    ? null
                    : LocalKeys.LoadOrCreate(options.JournalDirectory, options.Replicas, authority);
            return new CurrentEpoch(
                PbftCluster.CreateLocal(options.ToProtocolOptions(), options.Service, authority, keys),
                provider
            );
        });
        services.AddCurrentEpoch();
        services.TryAddSingleton<ReplicaJournals>();
        services.TryAddSingleton<ReplyMonitor>();
        services.TryAddSingleton(static provider => new ReplyRouter
        {
            Watch = provider.GetRequiredService<PbftCluster>().Elsewhere.IsEmpty
                ? null
                : provider.GetRequiredService<ReplyMonitor>().OnRouted,
        });
        services.TryAddSingleton(static provider => new GatewayMailboxes(
            provider.GetRequiredService<ReplyRouter>(),
            provider.GetRequiredService<TimeProvider>()
        ));
        services.AddPlacementDirector<OnItsSilo, ReplicaPlacement>();
        services.AddGrainDirectory(ReplicaDirectory.Name, static (_, _) => new ReplicaDirectory());
        services.TryAddSingleton<IPeers, GrainPeers>();
        services.TryAddTransient(static provider => SiloClient.Create(provider));
        services.AddReplicatedGrains();
        services.TryAddSingleton<ReplicaMetrics>();
        services.TryAddSingleton(static provider => new ClusterJournals(
            provider.GetRequiredService<ReplicaJournals>(),
            provider.GetRequiredService<CurrentEpoch>(),
            provider.GetRequiredService<IOptions<PbftOptions>>()
        ));
        services.TryAddSingleton(new ServiceDescriptors(services));
        services.TryAddSingleton<FailureLog>();
        services.TryAddSingleton<MachineHosts>();
        services.TryAddSingleton<FinalCheckpoint>();
        if (
            !services.Any(static one =>
                one.ServiceType == typeof(IHostedService) && one.ImplementationType == typeof(OfflineTaskRunner)
            )
        )
            services.Insert(0, ServiceDescriptor.Singleton<IHostedService, OfflineTaskRunner>());
        services.TryAddEnumerable(ServiceDescriptor.Singleton<IHostedService, PbftStarter>());
        services.TryAddEnumerable(
            ServiceDescriptor.Singleton<ILifecycleParticipant<ISiloLifecycle>, SingleSiloCheck>()
        );
        services.TryAddSingleton<HealthMonitor>();
        services.AddHostedService(static provider => provider.GetRequiredService<HealthMonitor>());
        services.TryAddEnumerable(ServiceDescriptor.Singleton<IHostedService, MonitoringServer>());
        return builder;
    }

    /// <summary>
    /// Hosts one replica on this silo, beside the application's own grains. The other replicas are on other silos of
    /// the same Orleans cluster (shape S2).
    /// </summary>
    /// <param name="builder">
    /// The silo. It gets the member's name, as in <c>pbft-alice-1f0c88ab</c>, by which the others find it.
    /// </param>
    /// <param name="folder">The folder of the replica. <c>pbft keys init --access Open</c> makes one for each.</param>
    /// <param name="usesTls">
    /// True if every silo of the Orleans cluster has a replica. Then they talk over TLS 1.3 with the keys of their
    /// replicas, and let nobody else in. By default, whoever reaches the silo's port can end the process.
    /// </param>
    /// <exception cref="OptionsValidationException">
    /// Something is wrong with the folder. The message lists all problems.
    /// </exception>
    public static ISiloBuilder AddPbft(this ISiloBuilder builder, string folder, bool usesTls = false)
    {
        var loaded = builder.LoadFolder(folder);
        return (usesTls ? builder.UseReplicaTls(loaded, loaded.PathOf(ConfigFolder.Cluster)) : builder).AddPbft(loaded);
    }

    /// <summary>Reads a replica's folder for an application's own silo, and applies its settings.</summary>
    internal static ReplicaFolder LoadFolder(this ISiloBuilder builder, string folder)
    {
        ArgumentNullException.ThrowIfNull(builder);
        var problems = new List<string>();
        var loaded = ReplicaFolder.Load(folder, problems);
        if (builder.Configuration is not ConfigurationManager configuration)
            problems.Add("A replica's folder needs a host that is made with Host.CreateApplicationBuilder.");
        else
            loaded?.Configure(configuration, problems, withUrls: false);
        return problems.Count == 0
            ? loaded!
            : throw new OptionsValidationException(PbftOptions.Section, typeof(PbftOptions), problems);
    }

    /// <summary>The same with a folder that is loaded, and whose settings are applied.</summary>
    /// <param name="builder">The silo.</param>
    /// <param name="folder">The folder of the replica.</param>
    /// <param name="isFederation">
    /// True if each silo is an Orleans cluster by itself (shape S3). The <see cref="IPeers"/> added before then reach
    /// the other replicas.
    /// </param>
    internal static ISiloBuilder AddPbft(this ISiloBuilder builder, ReplicaFolder folder, bool isFederation = false)
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentNullException.ThrowIfNull(folder);
        if (!isFederation && folder.File.Current.Access == AccessMode.Listed)
        {
            throw new OptionsValidationException(
                PbftOptions.Section,
                typeof(PbftOptions),
                [
                    $"The cluster of {folder.Path} serves listed clients only, which needs a federation. "
                        + $"Make new folders with: {LaunchCommands.Console} keys init --access Open",
                ]
            );
        }

        builder.Services.AddSingleton(folder).AddSingleton(new CallerKey(folder.ClientKeys));
        builder.Services.AddSingleton(provider =>
        {
            var own = provider.GetRequiredService<IOptions<PbftOptions>>().Value.Protocol;
            return new CurrentEpoch(
                PbftCluster.CreateMember(
                    folder.File,
                    folder.Member,
                    own,
                    isOneOrleansCluster: !isFederation,
                    votingKey: null,
                    "It is starting."
                ),
                provider
            );
        });
        builder
            .Services.AddOptions<PbftOptions>()
            .Validate(
                options => RoleAuthorityList.Matches(options.RoleAuthority, folder.File.Current.RoleAuthority),
                $"RoleAuthority must be the same for all replicas, and the cluster file has '{RoleAuthorityList.Format(folder.File.Current.RoleAuthority.AsSpan())}'. "
                    + "Do not set it for a replica with a folder. 'keys init --role-authority' and 'members propose' set it."
            )
            .Validate(
                static options => options.Durability == Durability.Sync,
                "Durability must be Sync for a member, because only its journal keeps it from voting twice. Remove this setting."
            );
        builder.Services.PostConfigure<PbftOptions>(options =>
            options.JournalDirectory = folder.PathOf(
                options.JournalDirectory.Trim().Length > 0 ? options.JournalDirectory : ConfigFolder.Journals
            )
        );
        if (!isFederation)
            builder.Services.PostConfigure<Orleans.Configuration.SiloOptions>(silo =>
                silo.SiloName = ReplicaPlacement.NameOf(folder.Member, folder.File.Id)
            );
        builder.Services.AddSingleton<PrimaryMonitor>();
        builder.Configure<SiloConnectionOptions>(static connections =>
        {
            connections.ConfigureSiloInboundConnection(PrimaryMonitor.Watch);
            connections.ConfigureSiloOutboundConnection(PrimaryMonitor.Watch);
        });
        builder
            .Services.AddSingleton<MemberHost>()
            .AddSingleton<MemberAgent>()
            .AddSingleton<BackupSource>()
            .AddHostedService<MemberCheck>()
            .AddHostedService(static provider => provider.GetRequiredService<MemberHost>());
        // After the replica, so that they stop before it.
        builder
            .AddPbft()
            .Services.AddHostedService(static provider => provider.GetRequiredService<MemberAgent>())
            .AddHostedService<EpochWatcher>();
        return builder;
    }

    /// <summary>Lets a container hand out the parts of the epoch that is current when it is asked.</summary>
    internal static void AddCurrentEpoch(this IServiceCollection services)
    {
        services.TryAddTransient(static provider => provider.GetRequiredService<CurrentEpoch>().Cluster);
        services.TryAddTransient(static provider => provider.GetRequiredService<CurrentEpoch>().Value.History);
    }

    /// <summary>Lets in only silos that prove to have a replica of the cluster, over TLS 1.3.</summary>
    /// <param name="builder">The silo.</param>
    /// <param name="folder">The member's folder.</param>
    /// <param name="sharedFile">The path of the <see cref="SharedClusterFile"/>.</param>
    internal static ISiloBuilder UseReplicaTls(this ISiloBuilder builder, ReplicaFolder folder, string sharedFile)
    {
        ArgumentNullException.ThrowIfNull(folder);
        builder.Services.AddSingleton(provider =>
            ActivatorUtilities.CreateInstance<SharedClusterFile>(provider, sharedFile)
        );
        return builder.Configure<SiloConnectionOptions>(connections =>
        {
            connections.ConfigureSiloInboundConnection(inbound => inbound.UseServerTls(TlsOf(inbound)));
            connections.ConfigureSiloOutboundConnection(outbound => outbound.UseClientTls(TlsOf(outbound)));
        });

        // Keys and members are those of the newest epoch that this silo has heard of.
        TlsOptions TlsOf(IConnectionBuilder connections) =>
            new()
            {
                LocalCertificate = folder.Certificate, // Orleans requires one even beside the selectors, which decide
                LocalServerCertificateSelector = (_, _) => folder.Certificate,
                LocalClientCertificateSelector = (_, _, _, _, _) => folder.Certificate,
                SslProtocols = SslProtocols.Tls13,
                RemoteCertificateMode = RemoteCertificateMode.RequireCertificate,
                ClientCertificateMode = RemoteCertificateMode.RequireCertificate,
                RemoteCertificateValidation = (certificate, _, _) =>
                    TlsCertificate.TryReadKey(certificate, out var key)
                    && connections
                        .ApplicationServices.GetRequiredService<MemberHost>()
                        .Newest.Current.Membership.TryFind(key, out _),
                // The key decides, not the name.
                OnAuthenticateAsClient = static (_, authentication) => authentication.TargetHost = "silo",
            };
    }

    private static ISiloBuilder LogLittle(this ISiloBuilder builder) =>
        builder.ConfigureLogging(static logging =>
            logging
                .AddFilter("Orleans.", LogLevel.Warning) // not "OrleansPbft"
                // A failed start is reported by whoever started it.
                .AddFilter("Orleans.Runtime.Silo", LogLevel.Critical)
                .AddFilter("Orleans.Runtime.SiloLifecycleSubject", LogLevel.Critical)
                .AddFilter("Orleans.Runtime.Watchdog", LogLevel.Error)
                // ReplicaGrains says once that a silo cannot be reached.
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
    /// <param name="builder">The silo, to which <c>AddPbft</c> adds the replicas.</param>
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
