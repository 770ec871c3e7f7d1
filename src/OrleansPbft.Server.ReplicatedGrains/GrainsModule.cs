using System.Diagnostics.Metrics;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Options;
using Orleans.Serialization.Configuration;
using OrleansPbft.Node;

namespace OrleansPbft.Server;

/// <summary>Adds the application's replicated grains to the server, which finds this class by its name.</summary>
internal sealed class GrainsModule : IGrainsModule
{
    public long HeapBytes => GrainPrices.MaxBytes + DecodedStateCache.MaxBytes;

    public void AddServices(IServiceCollection services)
    {
        services.AddSingleton(new ProgramScanner(services));
        services.TryAddSingleton(CreateClasses);
        services.TryAddSingleton<WorkClock>();
        services.TryAddSingleton<GrainMonitor>();
        services.TryAddSingleton(static provider => provider.GetRequiredService<SiloClients>().Application);
        AddForwarding(services, static provider => provider.GetRequiredService<SiloNodes>().Stopped);
        services.TryAddSingleton<OutboxWorker>();
        services.AddHostedService(static provider => provider.GetRequiredService<OutboxWorker>());
        services.TryAddEnumerable(ServiceDescriptor.Singleton<IHostedService, GrainsBackgroundService>());
    }

    public void AddHttpApi(IServiceCollection server) => GrainsHttpApi.Add(server);

    public void MapHttpApi(IEndpointRouteBuilder api) => GrainsHttpApi.Map(api);

    public async Task<string?> DescribeGrainsAsync(IServiceProvider silo) =>
        silo.GetRequiredService<GrainClasses>().All is [_, ..] classes
            ? await GrainsDocument.CreateAsync(classes)
            : null;

    public ServiceRegistration? FindService(IServiceProvider silo) =>
        TypesIn(silo).Any()
            ? new(GrainCall.Service, static provider => new ReplicatedGrainService(
                provider.GetRequiredService<GrainClasses>(),
                provider.GetRequiredService<WorkClock>(),
                provider.GetRequiredService<GrainMonitor>()
            ))
            : null;

    /// <remarks>
    /// The classes are checked even if the cluster does not replicate grains, because Orleans itself would activate some
    /// invalid classes.
    /// </remarks>
    public IEnumerable<string> FindProblems(IServiceProvider silo) =>
        GrainClassCheck
            .Run(TypesIn(silo), ProgramOf(silo).GetService<IServiceProviderIsKeyedService>())
            .Problems.Select(static finding => finding.Problem);

    public void Configure(
        IReplicatedService service,
        EpochContext cluster,
        IClientList? clients,
        RemovalConsent removals
    )
    {
        if (service is not ReplicatedGrainService grains)
            return;
        var keys = cluster.Membership.Replicas;
        grains.Cluster = cluster.Id;
        grains.Options = cluster.Options;
        grains.RoleAuthority = cluster.RoleAuthority;
        grains.ListedClients = clients;
        grains.Removals = removals;
        grains.SiloKeys = cluster.SiloKeys;
        grains.Members = new([.. keys.Select((_, i) => OutboxWorker.NameOf(cluster, new(i)))], keys)
        {
            Clients = [.. cluster.Configuration?.MemberClients ?? []],
        };
    }

    public ProgramIdentity? Identify(IServiceProvider silo, IReplicatedService[] services) =>
        services.OfType<ReplicatedGrainService>().Any()
            ? silo.GetRequiredService<ProgramScanner>().Identify([.. TypesIn(silo)])
            : null;

    public IGrainImport CreateImport(
        IServiceProvider silo,
        ReplicatedState empty,
        OrderedStore store,
        string? defaultDomain
    ) =>
        new GrainImport(silo.GetRequiredService<GrainClasses>(), store, empty.Options, GrainFeatures.CreateChecked())
        {
            RoleAuthority = empty.Services.OfType<ReplicatedGrainService>().Single().RoleAuthority,
            DefaultDomain = defaultDomain,
        };

    /// <summary>
    /// Lets Orleans call replicated grains on a silo with or without a replica. The caller registers the
    /// <see cref="GrainClasses"/>, and the <see cref="GrainClient"/> that signs the calls.
    /// </summary>
    /// <param name="stopped">Gets the token that ends the notification of grain observers.</param>
    public static void AddForwarding(IServiceCollection services, Func<IServiceProvider, CancellationToken> stopped)
    {
        services.AddPbftSerializer();
        // Register this activator before Orleans' default activator, which would fail on a grain whose persistent
        // states have no storage provider.
        services.Insert(0, ServiceDescriptor.Singleton<IConfigureGrainTypeComponents, GrainForwarder.Activator>());
        services.AddSingleton<SiloKeyDirectory>();
        services.AddSingleton<ICallIdGuard>(static provider => provider.GetRequiredService<SiloKeyDirectory>());
        services.TryAddSingleton(provider => new ObserverDispatcher(
            provider.GetRequiredService<GrainClient>().Client,
            provider.GetRequiredService<ILogger<ObserverDispatcher>>(),
            provider.GetRequiredService<OrleansReferences>(),
            stopped(provider)
        )
        {
            // In a rehearsal, a notification would activate an ordinary grain, which may do anything.
            ForwardsToOrleans = provider.GetService<RehearsedProgram>() is null
                ? provider.GetRequiredService<SiloKeyDirectory>().IsOldest
                : static () => false,
        });
        services.AddHostedService<ObserverStarter>();
        services.TryAddEnumerable(ServiceDescriptor.Singleton<IOutgoingGrainCallFilter, TransactionBoundary>());
    }

    /// <summary>
    /// Finds the classes of replicated grains as Orleans does, in the program and all its references. The result
    /// includes classes that only implement a replicated grain's interface, so that validation can reject them.
    /// </summary>
    public static IEnumerable<Type> TypesIn(IServiceProvider provider) =>
        provider
            .GetRequiredService<IOptions<TypeManifestOptions>>()
            .Value.InterfaceImplementations.Where(GrainClassCheck.IsGrain);

    private static IServiceProvider ProgramOf(IServiceProvider silo) =>
        silo.GetService<RehearsedProgram>()?.Services ?? silo;

    private static GrainClasses CreateClasses(IServiceProvider provider) =>
        new(TypesIn(provider), ProgramOf(provider))
        {
            Profiler = MethodMetrics.CreateProfiler(
                provider.GetRequiredService<IMeterFactory>(),
                provider.GetRequiredService<TimeProvider>()
            ),
        };
}
