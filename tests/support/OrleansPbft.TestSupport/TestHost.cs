using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace OrleansPbft.Tests;

/// <summary>Builds, starts and stops the hosts of silos in the test's process.</summary>
/// <remarks>A host reads neither files nor environment variables, and logs nothing unless the test adds a logger.
/// It asks for no token, unless its settings have <see cref="DefaultAccess"/>.</remarks>
internal static class TestHost
{
    public const string OpenAccessKey = "Pbft:Client:OpenAccess";
    public const string DefaultAccess = $"--{OpenAccessKey}=";

    /// <summary>Builds a silo without starting it.</summary>
    /// <param name="settings">Settings, as on a command line.</param>
    public static IHost BuildSilo(Action<ISiloBuilder> configure, params string[] settings) =>
        new DirectoryStoppingHost(
            Host.CreateEmptyApplicationBuilder(new() { Args = [$"--{OpenAccessKey}=All", .. settings] })
                .UseOrleans(silo =>
                {
                    configure(silo.UseSmallDirectoryCache());
                    AllowNewCluster(silo.DefaultToMemory());
                })
                .Build()
        );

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

    /// <summary>Chooses memory for a local cluster, unless the test or a member's folder has named a directory before.</summary>
    public static ISiloBuilder DefaultToMemory(this ISiloBuilder silo)
    {
        silo.Configuration["Pbft:JournalDirectory"] ??= ":memory:";
        return silo;
    }

    /// <summary>Lets a host that <see cref="BuildSilo"/> has not made ask for no token.</summary>
    public static void OpenAccess(this IHostApplicationBuilder host) =>
        host.Configuration.AddInMemoryCollection([new(OpenAccessKey, "All")]);

    public static async Task StopAndDisposeAsync(this IHost host)
    {
        await host.StopAsync(CancellationToken.None).InTime();
        await ((IAsyncDisposable)host).DisposeAsync();
    }

    /// <summary>Lets a local cluster be founded. This project does not reference the server, and so its options.</summary>
    private static void AllowNewCluster(ISiloBuilder silo)
    {
        if (Type.GetType("OrleansPbft.PbftOptions, OrleansPbft.Server") is not { } type)
            return;
        Action<object> allow = options => type.GetProperty(nameof(AllowNewCluster))!.SetValue(options, true);
        silo.Services.AddSingleton(
            typeof(IConfigureOptions<>).MakeGenericType(type),
            Activator.CreateInstance(typeof(ConfigureOptions<>).MakeGenericType(type), allow)!
        );
    }

    /// <summary>
    /// Stops Orleans' grain directory before the services are disposed of, unless the test has stopped the silo. In
    /// Orleans 10.4.2 its background work would otherwise go on, and take processor time from all later tests. There is
    /// no public way to stop a silo whose start has failed.
    /// </summary>
    private sealed class DirectoryStoppingHost(IHost host) : IHost, IAsyncDisposable
    {
        private static readonly Type Directory = typeof(Silo).Assembly.GetType(
            "Orleans.Runtime.GrainDirectory.ILocalGrainDirectory",
            throwOnError: true
        )!;

        private bool _mustStop;

        public IServiceProvider Services => host.Services;

        private int CompletedStage => Services.GetRequiredService<ISiloLifecycleSubject>().HighestCompletedStage;

        public Task StartAsync(CancellationToken cancellationToken = default)
        {
            _mustStop = true;
            return host.StartAsync(cancellationToken);
        }

        public Task StopAsync(CancellationToken cancellationToken = default)
        {
            _mustStop = false;
            return host.StopAsync(cancellationToken);
        }

        public async ValueTask DisposeAsync()
        {
            if (Interlocked.Exchange(ref _mustStop, false) && CompletedStage >= ServiceLifecycleStage.RuntimeInitialize)
            {
                var stop = Directory.GetMethod("StopAsync")!;
                await ((Task)stop.Invoke(Services.GetRequiredService(Directory), [])!).InTime();
            }

            await ((IAsyncDisposable)host).DisposeAsync().AsTask().InTime();
        }

        public void Dispose() => DisposeAsync().AsTask().GetAwaiter().GetResult();
    }
}
