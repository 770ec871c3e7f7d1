using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;
using OrleansPbft;

namespace Microsoft.Extensions.DependencyInjection;

/// <summary>Makes a web server or another host a client of a cluster.</summary>
public static class PbftClientServiceCollectionExtensions
{
    /// <summary>
    /// Registers a <see cref="PbftClient"/>, an <see cref="IPbftClient"/>, and the health check <c>pbft-client</c> with
    /// the tag <c>ready</c>. Any number of processes may use the same key, and then share their call ids.
    /// </summary>
    /// <remarks>
    /// With a folder, the host starts even if the cluster is down. With an address, the host's start fails with a
    /// <see cref="PbftConnectionException"/> unless a silo answers. That silo is trusted to name the replicas' keys.
    /// Invalid options or files fail the start with the exceptions of <see cref="PbftClient.ConnectAsync"/>.
    /// An unknown name in the section <c>Pbft:Client</c> fails it with an <see cref="OptionsValidationException"/>.
    /// </remarks>
    /// <param name="services">The host's services. In a silo, call <c>silo.AddPbftClient</c> instead.</param>
    /// <param name="configure">
    /// Sets the options, which must name a key or a folder. <c>Configure&lt;PbftClientOptions&gt;</c> sets them too.
    /// </param>
    /// <returns>The first argument, for chaining.</returns>
    /// <exception cref="InvalidOperationException">A client is registered already.</exception>
    /// <example>
    /// <code>
    /// builder.Services.AddPbftClient(client => client.Folder = "cluster/client");
    /// var app = builder.Build();
    /// app.MapGet("/balance", (PbftClient client) => client.GetGrain&lt;IAccount&gt;("alice").GetBalance());
    /// app.MapHealthChecks("/ready");
    /// </code>
    /// </example>
    public static IServiceCollection AddPbftClient(
        this IServiceCollection services,
        Action<PbftClientOptions>? configure = null
    )
    {
        ArgumentNullException.ThrowIfNull(services);
        services.AddApplicationClient(configure);
        return services.AddSingleton<IPbftClient>(static provider => provider.GetRequiredService<PbftClient>());
    }

    /// <summary>Adds what web servers and silos have in common. The caller adds an <see cref="IPbftClient"/>.</summary>
    internal static void AddApplicationClient(this IServiceCollection services, Action<PbftClientOptions>? configure)
    {
        if (services.Any(static service => service.ServiceType == typeof(ClusterTarget)))
        {
            throw new InvalidOperationException(
                "This host has a PBFT client already. For another key or cluster, use PbftClient.ConnectAsync."
            );
        }

        if (configure is not null)
            services.Configure(configure);
        OrleansClientSockets.AddTo(services);
        EscapingLogger.AddTo(services);
        services.TryAddSingleton<SkippedMembers>();
        services.AddOptions().AddSingleton(LoadTarget).AddSingleton(Connect).AddHostedService<ConnectOnStart>();
        services.AddSingleton(static provider => CreateClient(provider, isInClientGrain: false));
        services.AddHealthChecks().AddCheck<ClientHealthCheck>("pbft-client", failureStatus: null, tags: ["ready"]);
    }

    /// <summary>Makes a client on the connection that all clients of the host share.</summary>
    internal static PbftClient CreateClient(IServiceProvider host, bool isInClientGrain)
    {
        var target = host.GetRequiredService<ClusterTarget>();
        var options = target.Options with
        {
            IsInClientGrain = isInClientGrain,
            CallIds = host.GetService<ICallIdGuard>(),
        };
        var client = host.GetRequiredService<EpochFollower>().CreateClient(target.Key, options);
        client.Skipped = host.GetRequiredService<SkippedMembers>();
        return client;
    }

    private static ClusterTarget LoadTarget(IServiceProvider host)
    {
        var settings = host.GetService<IConfiguration>()?.AsEnumerable() ?? [];
        if (ClientSettings.FindProblems(settings).ToArray() is [_, ..] problems)
            throw new OptionsValidationException(ClientSettings.Section, typeof(PbftClientOptions), problems);
        var options = host.GetRequiredService<IOptions<PbftClientOptions>>().Value;
        return options is { Key: null, KeyFile: null, Folder: null }
            ? throw new ArgumentException(
                "Set PbftClientOptions.Folder, or else KeyFile or Key, and give all processes of the application that key. "
                    + "Otherwise each would have a new key, and a call that is repeated with its id would execute again."
            )
            : ClusterTarget.Load(options with { SharesKey = true }, host);
    }

    private static EpochFollower Connect(IServiceProvider host)
    {
        var target = host.GetRequiredService<ClusterTarget>();
        // Dependency injection cannot await, so asking a silo blocks once, while the host starts. Task.Run leaves the
        // caller's scheduler. A silo whose TLS handshakes need this service knows its cluster, and never blocks here.
        return target.Connect(
            target.Cluster ?? Task.Run(() => target.AskSiloAsync(CancellationToken.None)).GetAwaiter().GetResult()
        );
    }

    /// <summary>Makes a wrong address or cluster file fail the host's start instead of the first request.</summary>
    private sealed class ConnectOnStart(IServiceProvider services) : IHostedService
    {
        public Task StartAsync(CancellationToken cancellationToken) =>
            Task.FromResult(services.GetRequiredService<EpochFollower>());

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
