using System.ComponentModel.Design;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Orleans.Runtime.GrainDirectory;
using Orleans.Runtime.Placement;
using OrleansPbft;
using OrleansPbft.Gateway;
using OrleansPbft.Server;

namespace Orleans.Hosting;

/// <summary>Lets any number of silos use the replicas.</summary>
/// <remarks>
/// All silos of an application sign with one key, so a call id is valid at all of them. Their grains call replicated
/// grains through <see cref="IGrainFactory"/>, and can inject an <see cref="IPbftClient"/>. The silo accepts a result
/// when f + 1 replicas agree on it. The methods also register a <see cref="PbftClient"/> and the health check
/// <c>pbft-client</c>.
/// </remarks>
public static class PbftClientSiloExtensions
{
    /// <summary>
    /// Makes a silo a client of the replicas. If they run in the silo's own Orleans cluster, call this on every silo,
    /// with <see cref="PbftClientOptionsExtensions.UseOrleans"/>, and after any <c>AddPbftOrleansClusterMember</c>.
    /// </summary>
    /// <remarks>Invalid options or files fail the host's start with the exceptions of <see cref="PbftClient.ConnectAsync"/>.</remarks>
    /// <param name="builder">The silo's builder.</param>
    /// <param name="configure">
    /// Sets the options, which must name the same key on all silos. <c>Configure&lt;PbftClientOptions&gt;</c> sets them too.
    /// </param>
    /// <returns>The same builder, for chaining.</returns>
    /// <exception cref="InvalidOperationException">
    /// The silo has a client already, runs a local cluster, or is a member of a federation.
    /// </exception>
    /// <example>
    /// <code>silo.UseRedisClustering("redis:6379").AddPbftClient(client => client.Folder = "cluster/client");</code>
    /// </example>
    public static ISiloBuilder AddPbftClient(this ISiloBuilder builder, Action<PbftClientOptions>? configure = null)
    {
        var replicas = builder.FindRegistered<ClusterKind>();
        if (replicas is { Method: not nameof(PbftSiloBuilderExtensions.AddPbftOrleansClusterMember) })
            throw new InvalidOperationException(
                $"AddPbftClient cannot follow {replicas.Method}. Such a silo is alone in its Orleans cluster, and its grains can inject an IPbftClient without that line."
            );
        builder.Services.AddApplicationClient(configure);
        builder.Services.AddPbftSilo();
        builder.Services.AddSingleton(provider =>
            LoadApplication(provider.GetRequiredService<ClusterTarget>(), replicas?.Folder)
        );
        builder.Services.AddSingleton<IGrainPropertiesProvider>(static provider =>
            provider.GetRequiredService<SiloApplication>()
        );
        builder.Services.AddSingleton(static provider =>
        {
            var silos = provider.GetRequiredService<ReplicaSilos>();
            return new GatewaySilo(
                provider.GetRequiredService<SiloApplication>().Started.Task,
                () => !silos.Active.IsEmpty,
                connection => provider.GetService<CurrentEpoch>()?.Subscribe(connection)
            );
        });
        if (replicas is null)
            builder.Services.AddSiloWithoutReplica();
        return builder.AddStartupTask(
            (provider, _) =>
            {
                provider.GetRequiredService<SiloApplication>().Started.SetResult();
                // A client follows changes of the members even while it is idle. UseReplicaTls needs their keys.
                return replicas is null
                    ? Task.FromResult(provider.GetRequiredService<PbftClient>())
                    : Task.CompletedTask;
            }
        );
    }

    private static void AddSiloWithoutReplica(this IServiceCollection services)
    {
        services.TryAddSingleton(TimeProvider.System);
        services.TryAddSingleton<ReplicaSilos>();
        services.AddHostedService<PredecessorCleanup>();
        services.AddSingleton<IPlacementStrategyResolver, GatewayPlacement.Resolver>();
        services.AddPlacementDirector<GatewayPlacement, GatewayPlacement.Director>();
        services.AddSingleton<IClientConnector, ClientSiloConnector>();
        services.AddSingleton<IGrainDirectoryResolver, ReplicaDirectory>();
        services.AddSingleton(static provider => new GrainClient(
            provider.GetRequiredService<IClientConnector>().OpenSession("application")
        ));
        // The container is empty, because this silo never constructs the classes, and may lack what they inject.
        services.AddSingleton(static provider => new GrainClasses(
            GrainsModule.TypesIn(provider),
            new ServiceContainer()
        ));
        GrainsModule.AddForwarding(services, static provider =>
            provider.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping
        );
    }

    /// <param name="member">The folder of this silo's replica; null if it has none.</param>
    private static SiloApplication LoadApplication(ClusterTarget client, ReplicaFolder? member)
    {
        var application = new SiloApplication(client);
        if (!application.HasReplicasInOrleansCluster)
        {
            return member is null
                ? application
                : throw new ArgumentException("This silo has a replica, so call UseOrleans() on its client's options.");
        }

        var cluster = client.Cluster
            ?? throw new ArgumentException("A silo that calls UseOrleans() must set PbftClientOptions.Folder.");
        return member is null || member.File.Id == cluster.Id
            ? application
            : throw new ArgumentException(
                $"The client belongs to the cluster {cluster.Id}, but this silo's replica to {member.File.Id}."
            );
    }
}
