using Orleans.Serialization.Configuration;

namespace OrleansPbft.Server;

/// <summary>
/// Runs a throwaway copy of a backup in place of the application's host, if the console has started this program for
/// that purpose, and then ends the process.
/// </summary>
/// <remarks>
/// The copy has a host of its own, which takes only the replicated grains and the services that they inject. So nothing
/// else of the application starts: no outbox handler, projection or hosted service, and neither its clustering nor its
/// member's replica. Switching those off one by one would miss whatever the application adds.
/// </remarks>
internal sealed class Rehearsal(IServiceProvider application, string directory) : LifecycleService
{
    /// <summary>Returns null unless this process is meant to run a rehearsal.</summary>
    public static Rehearsal? FindRequested(IServiceProvider application) =>
        Environment.GetEnvironmentVariable(OfflineTask.Variable) is { Length: > 0 } directory
        && OfflineTask.Load(directory).RehearsalUrl is not null
            ? new(application, directory)
            : null;

    /// <summary>Builds the copy's host, which reads neither settings files nor the environment.</summary>
    /// <param name="journals">The directory that a <see cref="LocalRestore"/> has written.</param>
    public static IHost BuildHost(IServiceProvider application, string journals, string url)
    {
        var own = application.GetRequiredService<IOptions<PbftOptions>>().Value;
        var origin = LocalOrigin.Load(new DirectoryStorage(journals))!;
        var builder = Host.CreateEmptyApplicationBuilder(new() { ContentRootPath = AppContext.BaseDirectory });
        builder
            .Logging.SetMinimumLevel(LogLevel.Warning)
            .AddFilter("Microsoft.Extensions.Hosting.Internal.Host", LogLevel.Critical) // the result has a failed start
            .AddConsole(static options => options.FormatterName = nameof(LogFormatter))
            .AddConsoleFormatter<LogFormatter, ConsoleFormatterOptions>();
        builder.Services.AddSingleton(new RehearsedProgram(application));
        builder.Services.PostConfigure<TypeManifestOptions>(types =>
        {
            var chosen = application.GetRequiredService<IOptions<TypeManifestOptions>>().Value;
            types.InterfaceImplementations.Clear();
            types.InterfaceImplementations.UnionWith(chosen.InterfaceImplementations);
        });
        return builder
            .UseOrleans(silo => silo.UseSingleSiloClustering().AddPbftLocalCluster(Configure).AddPbftEndpoints(url))
            .Build();

        void Configure(PbftOptions options)
        {
            options.JournalDirectory = journals;
            options.Replicas = origin.Rehearsal!.Replicas;
            options.Service = origin.Setup?.Service ?? own.Service;
            options.RoleAuthority = origin.Setup?.RoleAuthority ?? own.RoleAuthority;
            options.AllowedRemovals = [.. own.AllowedRemovals, .. origin.Rehearsal.Removals];
            options.Protocol = (origin.Setup?.ApplyTo(own.Protocol) ?? own.Protocol) with
            {
                FormatVersion = origin.FormatVersion,
            };
        }
    }

    public override async Task StartingAsync(CancellationToken cancellationToken)
    {
        var url = OfflineTask.Load(directory).RehearsalUrl!;
        Environment.SetEnvironmentVariable(OfflineTask.Variable, null); // the copy's host is an ordinary one
        try
        {
            using var host = BuildHost(application, Path.Combine(directory, OfflineTask.RehearsalFolder), url);
            await host.StartAsync(cancellationToken);
            await host.Services.GetRequiredService<HealthMonitor>().WaitForLocalClusterAsync();
            var server = host.Services.GetServices<IHostedService>().OfType<EndpointServer>().Single();
            new OfflineResult([], [], []) { Endpoint = server.Urls.First() }.Save(directory);
            await host.WaitForShutdownAsync(cancellationToken);
        }
        catch (Exception refused) when (refused is OptionsValidationException or JournalException or IOException)
        {
            new OfflineResult([], [], [refused.Message]).Save(directory);
        }

        Environment.Exit(0); // the application's host must never start
    }
}
