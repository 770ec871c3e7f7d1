using Microsoft.Extensions.Hosting;
using OrleansPbft;
using OrleansPbft.Client;
using OrleansPbft.ReplicatedGrains;

namespace Microsoft.Extensions.DependencyInjection;

/// <summary>Makes a web server or another host a client of a cluster (docs/guides/scale-out.md).</summary>
public static class PbftClientServiceCollectionExtensions
{
    /// <summary>
    /// Registers a <see cref="PbftClient"/>, an <see cref="IPbftClient"/>, and the health check <c>pbft-client</c> with
    /// the tag <c>ready</c>. Any number of processes may use the same key, and then share their call ids.
    /// </summary>
    /// <remarks>
    /// With a folder, the host starts even if the cluster is down. With an address, the host's start fails with a
    /// <see cref="PbftConnectionException"/> unless a silo answers. That silo is trusted to name the replicas' keys.
    /// </remarks>
    /// <param name="services">The host's services. In a silo, call <c>silo.AddPbftClient</c> instead.</param>
    /// <param name="where">
    /// The client folder of a federation (independent silos with one replica each), or the comma-separated addresses of
    /// silos, as for <see cref="PbftClient.ConnectAsync"/>.
    /// </param>
    /// <param name="options">The client's options. An address needs a <see cref="PbftClientOptions.KeyFile"/>.</param>
    /// <returns>The first argument, for chaining.</returns>
    /// <exception cref="ArgumentException">The folder, the address or an option is missing or invalid.</exception>
    /// <exception cref="InvalidOperationException">A client is registered already.</exception>
    /// <exception cref="IOException">The key file cannot be read or created.</exception>
    /// <exception cref="System.Security.Cryptography.CryptographicException">
    /// Users other than the owner can read the key file, or the file contains no key.
    /// </exception>
    /// <example>
    /// <code>
    /// builder.Services.AddPbftClient("cluster/client");
    /// var app = builder.Build();
    /// app.MapGet("/balance", (PbftClient client) => client.GetGrain&lt;IAccount&gt;("alice").GetBalance());
    /// app.MapHealthChecks("/ready");
    /// </code>
    /// </example>
    public static IServiceCollection AddPbftClient(
        this IServiceCollection services,
        string where,
        PbftClientOptions? options = null
    )
    {
        ArgumentNullException.ThrowIfNull(services);
        var registration = ClientRegistration.Load(where, options);
        services.AddApplicationClient(registration, _ => registration.Connect());
        return services.AddSingleton<IPbftClient>(static provider => provider.GetRequiredService<PbftClient>());
    }

    /// <summary>Adds what web servers and silos have in common. The caller adds an <see cref="IPbftClient"/>.</summary>
    internal static void AddApplicationClient(
        this IServiceCollection services,
        ClientRegistration registration,
        Func<IServiceProvider, EpochFollower> connect
    )
    {
        if (services.Any(static service => service.ServiceType == typeof(ClientRegistration)))
        {
            throw new InvalidOperationException(
                "This host has a PBFT client already. For another key or cluster, use PbftClient.ConnectAsync."
            );
        }

        services.AddSingleton(registration).AddHostedService<ConnectOnStart>();
        services.AddSingleton(provider => new ApplicationConnection(
            registration,
            connect(provider),
            provider.GetService<ICallIdGuard>()
        ));
        services.AddSingleton(static provider => provider.GetRequiredService<ApplicationConnection>().CreateClient());
        services.AddHealthChecks().AddCheck<ClientHealthCheck>("pbft-client", failureStatus: null, tags: ["ready"]);
    }

    /// <summary>Makes a wrong address or cluster file fail the host's start instead of the first request.</summary>
    private sealed class ConnectOnStart(IServiceProvider services) : IHostedService
    {
        public Task StartAsync(CancellationToken cancellationToken) =>
            Task.FromResult(services.GetRequiredService<ApplicationConnection>());

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
