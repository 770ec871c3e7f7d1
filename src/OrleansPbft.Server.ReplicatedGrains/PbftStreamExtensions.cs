using Orleans.Streams;

namespace OrleansPbft;

/// <summary>Lets ordinary grains and Orleans clients subscribe to the streams of replicated grains (see <c>pbft docs events</c>).</summary>
public static class PbftStreamExtensions
{
    /// <summary>
    /// Adds a stream provider for Orleans' <c>GetStreamProvider(name)</c>. The provider reads the streams of replicated
    /// grains with the key that signs the silo's calls.
    /// </summary>
    /// <param name="silo">The builder of a silo that has replicas or is their client.</param>
    /// <param name="name">
    /// The provider's name. Any name will do, because replicated grains have the same streams under every provider
    /// name.
    /// </param>
    /// <returns>The same builder, for chaining.</returns>
    /// <exception cref="ArgumentNullException"><paramref name="silo"/> is null.</exception>
    /// <example><code>silo.AddPbftLocalCluster().AddPbftStreams("replicated");</code></example>
    public static ISiloBuilder AddPbftStreams(this ISiloBuilder silo, string name)
    {
        ArgumentNullException.ThrowIfNull(silo);
        silo.Services.AddKeyedSingleton<IStreamProvider>(name, static (services, _) =>
            new ClientStreamProvider(() => Task.FromResult(services.GetRequiredService<GrainClient>().Client), services)
        );
        return silo;
    }
}
