using Microsoft.Extensions.Hosting;
using Orleans.Configuration;

namespace OrleansPbft.Tests;

/// <summary>Builds, starts and stops the hosts of silos in the test's process.</summary>
/// <remarks>A host reads neither files nor environment variables, and logs nothing unless the test adds a logger.</remarks>
internal static class TestHost
{
    /// <summary>Builds a silo without starting it.</summary>
    /// <param name="settings">Settings, as on a command line.</param>
    public static IHost BuildSilo(Action<ISiloBuilder> configure, params string[] settings) =>
        Host.CreateEmptyApplicationBuilder(new() { Args = settings })
            .UseOrleans(silo => configure(silo.UseSmallDirectoryCache()))
            .Build();

    /// <param name="settings">Settings, as on a command line.</param>
    public static async Task<IHost> StartSiloAsync(Action<ISiloBuilder> configure, params string[] settings)
    {
        var host = BuildSilo(configure, settings);
        try
        {
            await host.StartAsync(TestContext.Current.CancellationToken);
            return host;
        }
        catch
        {
            await ((IAsyncDisposable)host).DisposeAsync(); // the next start needs the files that this host had open
            throw;
        }
    }

    /// <summary>
    /// By default each silo allocates a table for a million grains. Each start of a silo forces full garbage collections,
    /// which scan the tables of all silos in the process.
    /// </summary>
    public static ISiloBuilder UseSmallDirectoryCache(this ISiloBuilder silo) =>
        silo.Configure<GrainDirectoryOptions>(static directory => directory.CacheSize = 10_000);

    public static async Task StopAndDisposeAsync(this IHost host)
    {
        await host.StopAsync(CancellationToken.None).InTime();
        await ((IAsyncDisposable)host).DisposeAsync();
    }
}
