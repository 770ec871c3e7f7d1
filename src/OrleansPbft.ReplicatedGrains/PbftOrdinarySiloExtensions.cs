using OrleansPbft;

namespace Orleans.Hosting;

/// <summary>Sets up a silo that hosts only ordinary grains.</summary>
public static class PbftOrdinarySiloExtensions
{
    /// <summary>
    /// Lets a silo start without a replica, although its program refers to replicated grains or to OrleansPbft.Server.
    /// Otherwise its start fails with an <see cref="OrleansConfigurationException"/>.
    /// </summary>
    /// <remarks>
    /// On this silo, calls of replicated grains through <see cref="IGrainFactory"/>
    /// fail with an <see cref="OrleansException"/>, and are not executed. So do those of Orleans
    /// clients that use its gateway. A <see cref="PbftClient"/> with its own connection works as in any program.
    /// On a silo that has a replica or is a client of replicas, this method changes nothing.
    /// </remarks>
    /// <returns><paramref name="builder"/>, for chaining.</returns>
    /// <exception cref="ArgumentNullException"><paramref name="builder"/> is null.</exception>
    public static ISiloBuilder WithoutPbftReplica(this ISiloBuilder builder)
    {
        ArgumentNullException.ThrowIfNull(builder);
        builder.Services.AddPbftSerializer().AddSingleton<RefusingGrainActivator>();
        OrleansPortCheck.AddTo(builder.Services); // Orleans forwards a stranger's calls to the replicas' silos
        // Registered before Orleans' own activator, which would fail with a misleading error about the constructor's
        // parameters.
        builder.Services.Insert(
            0,
            ServiceDescriptor.Singleton<IConfigureGrainTypeComponents>(static provider =>
                provider.GetRequiredService<RefusingGrainActivator>()
            )
        );
        return builder;
    }
}
