using System.ComponentModel.Design;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Orleans.Metadata;
using Orleans.Runtime.GrainDirectory;
using Orleans.Runtime.Placement;
using OrleansPbft;
using OrleansPbft.Client;
using OrleansPbft.ReplicatedGrains;
using OrleansPbft.Security;
using OrleansPbft.Server;
using OrleansPbft.Services;

namespace Orleans.Hosting;

/// <summary>Lets any number of silos use the replicas (docs/guides/scale-out.md).</summary>
/// <remarks>
/// All silos of an application sign with one key, so a call id holds at each of them. Their grains call replicated
/// grains through <see cref="IGrainFactory"/>, and can inject an <see cref="IPbftClient"/>. The silo accepts a result
/// when f + 1 replicas agree on it. The host also gets a <see cref="PbftClient"/> and the health check
/// <c>pbft-client</c>.
/// </remarks>
public static class PbftClientSiloExtensions
{
    /// <summary>Makes a silo without a replica a client of replicas outside its Orleans cluster.</summary>
    /// <param name="builder">The silo's builder.</param>
    /// <param name="where">
    /// The client folder of a federation (independent silos with one replica each), or the comma-separated addresses of
    /// silos, as for <see cref="PbftClient.ConnectAsync"/>. With addresses, one must answer when the host starts.
    /// </param>
    /// <param name="options">The client's options. An address needs a <see cref="PbftClientOptions.KeyFile"/>.</param>
    /// <returns>The same builder, for chaining.</returns>
    /// <exception cref="ArgumentException">The folder, the address or an option is missing or invalid.</exception>
    /// <exception cref="InvalidOperationException">The silo has a replica or a client already.</exception>
    /// <exception cref="IOException">The key file cannot be read or created.</exception>
    /// <exception cref="System.Security.Cryptography.CryptographicException">
    /// Users other than the owner can read the key file, or the file contains no key.
    /// </exception>
    /// <example><code>silo.UseRedisClustering("redis:6379").AddPbftClient("cluster/client");</code></example>
    public static ISiloBuilder AddPbftClient(this ISiloBuilder builder, string where, PbftClientOptions? options = null)
    {
        if (builder.FindRegistered<ClusterKind>() is { } replicas)
            throw NotAfter(nameof(AddPbftClient), replicas);
        var client = ClientRegistration.Load(where, options);
        builder.Services.AddApplication(new(client, HasReplicasInOrleansCluster: false), _ => client.Connect());
        builder.Services.AddSiloWithoutReplica();
        return builder;
    }

    /// <summary>
    /// Makes a silo a client of the replicas in its own Orleans cluster. Call this on every silo. On a silo with a
    /// replica, call it after <c>AddPbftReplica</c>.
    /// </summary>
    /// <param name="builder">The silo's builder.</param>
    /// <param name="folder">
    /// A client folder from <c>pbft keys init</c> or <c>pbft keys client</c>. All silos need copies of the same folder.
    /// </param>
    /// <param name="options">The client's options; null for the defaults.</param>
    /// <returns>The same builder, for chaining.</returns>
    /// <exception cref="ArgumentException">
    /// An option is invalid, or the folder is missing, belongs to a federation, or is not of this silo's cluster.
    /// </exception>
    /// <exception cref="InvalidOperationException">
    /// The silo has a client already, runs a local cluster, or is a member of a federation.
    /// </exception>
    /// <exception cref="InvalidDataException">The cluster file in the folder is invalid.</exception>
    /// <exception cref="IOException">A file cannot be read.</exception>
    /// <exception cref="System.Security.Cryptography.CryptographicException">
    /// Users other than the owner can read the key file, or the file contains no key.
    /// </exception>
    /// <example><code>silo.UseRedisClustering("redis:6379").AddPbftOrleansClient("cluster/client");</code></example>
    public static ISiloBuilder AddPbftOrleansClient(
        this ISiloBuilder builder,
        string folder,
        PbftClientOptions? options = null
    )
    {
        var replicas = builder.FindRegistered<ClusterKind>();
        if (replicas is { Method: not nameof(PbftSiloBuilderExtensions.AddPbftReplica) })
            throw NotAfter(nameof(AddPbftOrleansClient), replicas);
        var path = Path.Combine(folder, ConfigFolder.Cluster);
        var file = LoadClusterFile(folder, path, replicas?.Folder);
        var started = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        builder.Services.AddApplication(
            new(ClientRegistration.Load(folder, options), HasReplicasInOrleansCluster: true),
            provider => ConnectThroughGateways(provider, file, path, started.Task)
        );
        builder.AddStartupTask((_, _) => Task.FromResult(started.TrySetResult()));
        if (replicas is not null)
            return builder;

        builder.Services.AddSiloWithoutReplica();
        builder.Services.TryAddSingleton<ReplicaSilos>();
        builder.Services.AddHostedService<PredecessorCleanup>();
        builder.Services.AddSingleton<IPlacementStrategyResolver, GatewayPlacement.Resolver>();
        builder.Services.AddPlacementDirector<GatewayPlacement, GatewayPlacement.Director>();

        // A client follows changes of the members even while it is idle. UseReplicaTls needs their keys.
        return builder.AddStartupTask(
            static (provider, _) => Task.FromResult(provider.GetRequiredService<PbftClient>())
        );
    }

    /// <summary>Finds a service that an earlier line of the silo's set-up has registered as an instance.</summary>
    internal static T? FindRegistered<T>(this ISiloBuilder builder)
        where T : class
    {
        ArgumentNullException.ThrowIfNull(builder);
        var registration = builder.Services.FirstOrDefault(static service => service.ServiceType == typeof(T));
        return (T?)registration?.ImplementationInstance;
    }

    /// <summary>Registers the <see cref="IPbftClient"/> that grains inject. It signs with a lasting key.</summary>
    internal static void AddInjectedClient(this IServiceCollection services, Func<IServiceProvider, KeyPair> key) =>
        services.TryAddSingleton<IPbftClient>(provider => new ClientGrainProxy(
            ClientGrainProxy.NewGrain(provider.GetRequiredService<IGrainFactory>(), "injected"),
            new(key(provider))
        ));

    private static void AddApplication(
        this IServiceCollection services,
        SiloApplication application,
        Func<IServiceProvider, EpochFollower> connect
    )
    {
        services.AddApplicationClient(application.Client, connect);
        services.AddInjectedClient(_ => application.Client.Key);
        services.AddSingleton(application).AddSingleton<IGrainPropertiesProvider>(application);
    }

    private static void AddSiloWithoutReplica(this IServiceCollection services)
    {
        services.TryAddSingleton(TimeProvider.System);
        services.AddSingleton<IClientConnector, ClientSiloConnector>();
        services.AddSingleton<IGrainDirectoryResolver, ReplicaDirectory>();
        services.AddSingleton(static provider => new GrainClient(
            provider.GetRequiredService<IClientConnector>().OpenSession("application")
        ));
        // The container is empty, because this silo never constructs the classes, and may lack what they inject.
        services.AddSingleton(static provider => new GrainClasses(
            GrainsService.TypesIn(provider),
            new ServiceContainer()
        ));
        services.AddGrainForwarding(static provider =>
            provider.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping
        );
    }

    private static ClusterFile LoadClusterFile(string folder, string path, ReplicaFolder? member)
    {
        if (!File.Exists(path))
            throw Invalid(
                $"has no {ConfigFolder.Cluster}. '{LaunchCommands.Console} keys client' makes such a folder."
            );
        var file = ClusterFile.LoadOwn(path);
        if (file.Current.Access == AccessMode.Listed)
            throw Invalid("belongs to a federation. Use AddPbftClient instead.");
        if (member is not null && member.File.Id != file.Id)
            throw Invalid($"belongs to the cluster {file.Id}, but this silo's replica to {member.File.Id}.");
        return file;

        ArgumentException Invalid(string problem) => new($"The client folder '{folder}' {problem}", nameof(folder));
    }

    private static EpochFollower ConnectThroughGateways(
        IServiceProvider provider,
        ClusterFile file,
        string path,
        Task started
    )
    {
        var grains = provider.GetRequiredService<IGrainFactory>();
        var silos = provider.GetRequiredService<ReplicaSilos>();
        var connection = new EpochFollower(
            new(file),
            (follower, epoch) =>
                new GatewayTransport(grains, epoch.Cluster.All, TimeProvider.System, follower)
                {
                    Started = started,
                    HasGateway = () => !silos.Active.IsEmpty,
                },
            new(new()),
            time: null
        )
        {
            // If the file cannot be saved, the next start fetches and verifies the new configurations again.
            OnFollowed = epoch => epoch.History?.TryUpdate(path),
        };
        provider.GetService<CurrentEpoch>()?.Subscribe(connection);
        return connection;
    }

    private static InvalidOperationException NotAfter(string method, ClusterKind replicas) =>
        new(
            $"{method} cannot follow {replicas.Method}. After AddPbftReplica, call AddPbftOrleansClient. "
                + "A local cluster or a federation's member is alone in its Orleans cluster, and needs neither line."
        );
}
