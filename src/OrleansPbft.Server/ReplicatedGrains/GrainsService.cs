using System.Diagnostics.Metrics;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Options;
using Orleans.Serialization.Configuration;
using OrleansPbft.Client;
using OrleansPbft.ReplicatedGrains;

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

/// <summary>Registers the services for the application's replicated grains.</summary>
internal static class GrainsService
{
    public static void AddReplicatedGrains(this IServiceCollection services)
    {
        services.AddMetrics();
        services.TryAddSingleton(CreateClasses);
        services.TryAddSingleton<ReminderClock>();
        services.TryAddSingleton<GrainMonitor>();
        services.TryAddSingleton(static provider => provider.GetRequiredService<SiloClients>().Application);
        services.AddGrainForwarding(static provider => provider.GetRequiredService<SiloNodes>().Stopped);
        services.TryAddSingleton<OutboxWorker>();
        services.AddHostedService(static provider => provider.GetRequiredService<OutboxWorker>());
        services.TryAddEnumerable(ServiceDescriptor.Singleton<IHostedService, GrainsBackgroundService>());
    }

    /// <summary>
    /// Lets Orleans call replicated grains on a silo with or without a replica. The caller registers the
    /// <see cref="GrainClasses"/>, and the <see cref="GrainClient"/> that signs the calls.
    /// </summary>
    /// <param name="stopped">Gets the token that ends the notification of grain observers.</param>
    public static void AddGrainForwarding(
        this IServiceCollection services,
        Func<IServiceProvider, CancellationToken> stopped
    )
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
            ForwardsToOrleans = provider.GetRequiredService<SiloKeyDirectory>().IsOldest,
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

    private static GrainClasses CreateClasses(IServiceProvider provider) =>
        new(TypesIn(provider), provider)
        {
            Profiler = MethodMetrics.CreateProfiler(
                provider.GetRequiredService<IMeterFactory>(),
                provider.GetRequiredService<TimeProvider>()
            ),
        };
}
