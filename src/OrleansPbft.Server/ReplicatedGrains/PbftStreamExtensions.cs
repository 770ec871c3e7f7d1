using Orleans.Streams;
using OrleansPbft.Client;
using OrleansPbft.ReplicatedGrains;

namespace OrleansPbft;

/// <summary>Lets ordinary grains and Orleans clients subscribe to the streams of replicated grains (docs/guides/streams.md).</summary>
public static class PbftStreamExtensions
{
    /// <summary>Adds a provider for Orleans' <c>GetStreamProvider(name)</c>, which reads with the silo's key.</summary>
    /// <param name="silo">A silo that has replicas.</param>
    /// <param name="name">Any name. Replicated grains find the same streams under every name.</param>
    public static ISiloBuilder AddPbftStreams(this ISiloBuilder silo, string name)
    {
        ArgumentNullException.ThrowIfNull(silo);
        silo.Services.AddKeyedSingleton<IStreamProvider>(name, static (services, _) =>
            new ClientStreamProvider(() => Task.FromResult(services.GetRequiredService<GrainClient>().Client), services)
        );
        return silo;
    }
}
