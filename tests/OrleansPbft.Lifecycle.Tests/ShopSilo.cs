using System.Reflection;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Serialization.Configuration;
using Orleans.Serialization.TypeSystem;
using OrleansPbft.Server;
using OrleansPbft.Tests;
using Shops;

namespace OrleansPbft.Lifecycle.Tests;

/// <summary>A silo in this process that runs version 1 or 2 of the shops.</summary>
internal sealed class ShopSilo(IHost host) : IAsyncDisposable
{
    // The assemblies have the same name. LoadFile gives version 1 a load context of its own.
    public static readonly Assembly[] Versions =
    [
        Assembly.LoadFile(Path.GetFullPath(ProgramProcess.PathOf("Shops.V1"))),
        typeof(Shop).Assembly,
    ];

    private bool _isPaused;

    /// <summary>The epoch in which the replica works; otherwise null.</summary>
    public long? WorkingEpoch
    {
        get
        {
            var epoch = host.Services.GetRequiredService<CurrentEpoch>().Value;
            return epoch.Replica?.Gauges.State == "Normal" ? epoch.Cluster.Info.Epoch : null;
        }
    }

    public bool ChecksUpgrade => host.Services.GetRequiredService<SiloEnvironment>().Epochs.ChecksUpgrade;

    public bool HasNotedUpgradeCheck =>
        File.Exists(
            Path.Combine(
                host.Services.GetRequiredService<IOptions<PbftOptions>>().Value.JournalDirectory,
                "upgrade-checked"
            )
        );

    public bool WantsToExit =>
        host.Services.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping.IsCancellationRequested;

    private GrainsBackgroundService Poller =>
        host.Services.GetServices<IHostedService>().OfType<GrainsBackgroundService>().Single();

    /// <param name="folder">The folder of a federation's member; null for a local cluster.</param>
    /// <param name="runsScheduledWork">False for a silo that is as if paused from its start, and cannot be resumed.</param>
    public static async Task<ShopSilo> StartAsync(
        string? folder,
        int version,
        Bank bank,
        Action<string> log,
        bool runsScheduledWork
    )
    {
        var started = await TestHost.StartSiloAsync(silo =>
        {
            silo.ConfigureLogging(logging => AddLog(logging, $"{Path.GetFileName(folder)}", log));
            silo.UseSingleSiloClustering();
            if (folder is null)
                silo.AddPbftLocalCluster();
            else
                silo.AddPbftFederationMember(folder);
            UseOnly(Versions[version - 1], silo.Services, bank.PayAsync);
            if (!runsScheduledWork)
                silo.Services.Remove(
                    silo.Services.Single(static service =>
                        service.ImplementationType == typeof(GrainsBackgroundService)
                    )
                );
        });
        return new(started);
    }

    /// <summary>Creates the builder of a host whose log lines begin with a name.</summary>
    public static HostApplicationBuilder CreateBuilder(string name, Action<string> log)
    {
        var builder = Host.CreateEmptyApplicationBuilder(new());
        AddLog(builder.Logging, name, log);
        return builder;
    }

    private static void AddLog(ILoggingBuilder logging, string name, Action<string> log) =>
        logging
            .SetMinimumLevel(LogLevel.Warning)
            .AddFilter("OrleansPbft", LogLevel.Information)
            .AddFakeLogging(options =>
            {
                options.OutputFormatter = record => $"{name} {record.Level}: {record.Message} {record.Exception}";
                options.OutputSink = log;
            });

    /// <summary>
    /// Stops asking the cluster to run reminders, deliveries to subscribing grains, and callbacks of the outbox. If no
    /// silo asks, that work stays in the replicated state, as it does behind a long backlog.
    /// </summary>
    public async Task PauseScheduledWorkAsync()
    {
        _isPaused = true;
        await Poller.StopAsync(CancellationToken.None);
    }

    public async Task ResumeScheduledWorkAsync()
    {
        if (_isPaused)
            await Poller.StartAsync(CancellationToken.None);
        _isPaused = false;
    }

    public async ValueTask DisposeAsync() => await host.StopAndDisposeAsync();

    /// <summary>Orleans has registered the types of all loaded assemblies. This keeps those of one version.</summary>
    private static void UseOnly(
        Assembly version,
        IServiceCollection services,
        Func<string, string, OutboxContext, Task> bank
    )
    {
        HashSet<Assembly?> ours = [.. Versions, typeof(ShopSilo).Assembly];
        foreach (var found in services.Where(service => ours.Contains(service.ImplementationType?.Assembly)).ToArray())
            services.Remove(found);
        foreach (var manifest in version.GetCustomAttributes<TypeManifestProviderAttribute>())
            services.AddSingleton(typeof(IConfigureOptions<TypeManifestOptions>), manifest.ProviderType);
        services.AddSingleton<TypeResolver>(new VersionResolver(version));
        version
            .GetType(typeof(PaymentHandler).FullName!)!
            .GetMethod(nameof(PaymentHandler.Register))!
            .Invoke(null, [services, bank]);
    }

    /// <summary>Orleans also finds types by name, which would give those of version 2 to every silo.</summary>
    private sealed class VersionResolver(Assembly version) : TypeResolver
    {
        private readonly CachedTypeResolver _default = new();

        public override Type ResolveType(string name) => InVersion(_default.ResolveType(name));

        public override bool TryResolveType(string name, out Type type)
        {
            type = _default.TryResolveType(name, out var found) ? InVersion(found) : null!;
            return found is not null;
        }

        private Type InVersion(Type type) => Versions.Contains(type.Assembly) ? version.GetType(type.FullName!)! : type;
    }
}
