using System.Reflection;
using System.Text.Json;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Configuration.Memory;
using Microsoft.Extensions.Logging.Console;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using OrleansPbft.Core;
using OrleansPbft.Exporters;
using OrleansPbft.Journal;
using OrleansPbft.Links;
using OrleansPbft.Silo.Api;
using OrleansPbft.Silo.Epochs;
using OrleansPbft.Silo.Federation;
using OrleansPbft.Silo.Health;
using OrleansPbft.Silo.Silos;

namespace OrleansPbft.Silo;

/// <summary>Runs a silo from its start to its end. If it cannot start, prints all reasons in one message.</summary>
internal static class SiloHost
{
    /// <summary>The exit code of a silo that ran and was asked to stop.</summary>
    public const int Done = 0;

    /// <summary>
    /// The exit code if the silo could not run for another reason than the configuration, such as a port in use or a
    /// replica that has halted.
    /// </summary>
    public const int Failure = 1;

    /// <summary>The exit code for a wrong configuration.</summary>
    public const int BadConfiguration = 2;

    /// <summary>Runs a silo until it is asked to stop.</summary>
    /// <returns>The exit code.</returns>
    public static async Task<int> RunAsync(
        string[] arguments,
        Action<ISiloBuilder>? configure,
        TextWriter output,
        TextWriter errors
    )
    {
        if (arguments is ["--help"] or ["-h"] or ["-?"])
        {
            await output.WriteAsync(Help);
            return Done;
        }

        try
        {
            using var watchdog = new ShutdownWatchdog(); // it also covers the disposal of the application
            await using var app = Build(arguments, configure);
            watchdog.Watch(app, errors);
            if (!await TryStartAsync(app))
                return Done;
            var hasHalted = false;
            var health = app.Services.GetRequiredService<HealthMonitor>();
            health.OnHalted = () =>
            {
                hasHalted = true;
                app.Logger.StopsAfterHalt(Failure);
                app.Lifetime.StopApplication();
            };
            await health.WaitForLocalClusterAsync();
            await output.WriteAsync(Announcement.Of(app.Services, AddressesOf(app)));
            await output.FlushAsync();
            await app.WaitForShutdownAsync();
            return Environment.ExitCode == MemberHost.UpgradeExitCode ? MemberHost.UpgradeExitCode
                : hasHalted ? Failure
                : Done;
        }
        catch (OptionsValidationException refused)
        {
            var problems = refused.Failures.Distinct(StringComparer.Ordinal).ToArray();
            await errors.WriteLineAsync(
                $"The configuration has {(problems.Length == 1 ? "a problem" : $"{problems.Length} problems")}. Nothing was started:"
            );
            foreach (var problem in problems)
                await errors.WriteLineAsync($"  * {problem}");
            return BadConfiguration;
        }
        catch (InvalidDataException unreadable) when (unreadable.InnerException is FormatException or JsonException)
        {
            await errors.WriteLineAsync(
                $"The configuration cannot be read. Nothing was started. {unreadable.Message} {unreadable.GetBaseException().Message}"
            );
            return BadConfiguration;
        }
        catch (Exception refused) when (refused is JournalException or CannotJoinException)
        {
            await errors.WriteLineAsync(refused.Message);
            return Failure;
        }
        catch (IOException taken) when (taken.InnerException is AddressInUseException)
        {
            await errors.WriteLineAsync(
                $"{taken.Message.TrimEnd('.')}. Another program uses that port. Is a silo already running? Stop it, or give this one another address: --Urls=http://127.0.0.1:5081"
            );
            return Failure;
        }
    }

    /// <summary>What applies if a program has no appsettings.json.</summary>
    private static readonly Dictionary<string, string?> Defaults = new()
    {
        ["Urls"] = PbftEndpoints.DefaultUrls,
        [Settings.ShutdownTimeoutKey] = "20", // Kubernetes kills after 30 s
        ["Logging:LogLevel:Microsoft.Extensions.Diagnostics.HealthChecks"] = "None", // else an error for each probe that fails
        ["Logging:LogLevel:Microsoft.AspNetCore"] = "Warning",
        ["Logging:LogLevel:Microsoft.AspNetCore.Server.Kestrel.Connections"] = "Error",
        ["Logging:LogLevel:Microsoft.Hosting.Lifetime"] = "Warning",
    };

    /// <summary>How people start this program.</summary>
    private static string Command =>
        Path.GetFileNameWithoutExtension(Environment.GetCommandLineArgs()[0])
            is var program
                and not "OrleansPbft.SiloProgram"
            ? $"dotnet run --project {program} --"
            : "dotnet run --project silo --";

    private static string Help =>
        $"""
            Runs a local cluster: all replicas of one PBFT cluster in this process, with a client port and an HTTP API.
            With --config it runs the silo of one organisation in a federation: one replica, and links to its peers.
            With --Pbft:Silos:File as well, the silos are one Orleans cluster.

            usage: {Command} [--SETTING=VALUE ...]
                   {Command} --config cluster/replica-2 [--SETTING=VALUE ...]

              --config FOLDER    the folder of the organisation, which the console's 'keys init' or 'keys member' makes

            Settings are in appsettings.json, and docs/reference/options.md explains each. The appsettings.json in the --config folder overrides
            that file, the environment (Pbft__Replicas=7) overrides both, and the command line overrides everything:

              --Pbft:Replicas=7                     n: 4 to {ClusterSize.MaxReplicas}, or 1 for development
              --Pbft:Service=Grains,KeyValueStore   the services to run, with commas
              --Urls=http://127.0.0.1:5081          the address to listen on
              --Pbft:Durability=Sync                keep the state on disk, in --Pbft:JournalDirectory=FOLDER (always with --config)
              --Pbft:Monitoring:Urls=URL            serve health and Prometheus metrics there, such as {MonitoringServer.ExampleUrl}
              --Pbft:Telemetry:Console=true         print each traced span (in Development)
              --Pbft:Telemetry:SampleRatio=1        trace every request

            exit codes: 0 stopped on request, 1 could not run or has halted, 2 wrong configuration, {MemberHost.UpgradeExitCode} the cluster has switched to another program

            """;

    private static WebApplication Build(string[] arguments, Action<ISiloBuilder>? configure)
    {
        var found = new List<string>();
        var federation = FederationArguments.Parse(arguments, found);
        var folder = federation.Folder is null ? null : ReplicaFolder.Load(federation.Folder, found);
        if (federation.Folder is not null && folder is null)
            throw new OptionsValidationException(PbftOptions.Section, typeof(PbftOptions), found);

        // The silo reads the appsettings.json that was built with it, wherever it is started.
        var builder = WebApplication.CreateBuilder(
            new WebApplicationOptions { Args = federation.Settings, ContentRootPath = AppContext.BaseDirectory }
        );
        builder.Configuration.Sources.Insert(0, new MemoryConfigurationSource { InitialData = Defaults });
        folder?.Configure(builder.Configuration, found);
        var otlp = new OtlpSettings(builder.Configuration);
        var settings = new Settings(builder.Configuration, federation.Settings, [.. found, .. otlp.Problems]);
        builder
            .Logging.AddConsole(static options => options.FormatterName = nameof(LogFormatter))
            .AddConsoleFormatter<LogFormatter, ConsoleFormatterOptions>();
        // RunAsync reports a failed start.
        builder.Logging.AddFilter("Microsoft.Extensions.Hosting.Internal.Host", LogLevel.Critical);
        SiloTelemetry.AddTo(
            builder.Services,
            otlp,
            folder is null
                ? new(TelemetryResource.Silo)
                : TelemetryResource.OfSilo($"{folder.File.Id}", folder.Member) with
                {
                    Replica = folder.File.Current.ReplicaOf(folder.Member)?.Index ?? folder.File.Current.Members.Length,
                }
        );
        var isFederation = folder is not null && settings.Silos.File.Length == 0;
        if (folder is null && settings.Silos.File.Length > 0)
        {
            settings.Problems.Add(
                "Pbft:Silos:File is for silos with a replica each. Give --config and the folder of the replica too."
            );
        }

        if (isFederation)
            builder.Services.AddFederation(folder!, settings);
        builder.Services.AddSingleton(ShiftedClock.Of(settings.ClockOffset));
        builder.UseOrleans(silo =>
        {
            silo = folder switch
            {
                null => silo.UseOneProcess().AddPbft(),
                _ when isFederation => silo.UseOneProcess().AddPbft(folder, isFederation: true),
                _ => silo.UseMembershipFile(
                        folder.PathOf(settings.Silos.File),
                        folder.File.Id.ToString(),
                        folder.Address.Port,
                        folder.Address.Port + settings.Silos.GatewayPortOffset
                    )
                    .UseReplicaTls(folder, Path.ChangeExtension(folder.PathOf(settings.Silos.File), ".epochs.json"))
                    .AddPbft(folder),
            };
            configure?.Invoke(silo);
        });
        builder
            .Services.AddSingleton<IClientGateway, ClientGateway>()
            .AddSingleton(provider => new OrderingClients(provider, settings.Http.Sessions));
        builder.AddEndpoints(settings, isFederation ? folder : null);

        var app = builder.Build();
        RequireValid(app.Services, settings);
        app.MapEndpoints(isFederation ? folder : null);
        return app;
    }

    /// <summary>Collects all problems of the configuration before anything starts.</summary>
    /// <exception cref="OptionsValidationException">There is a problem.</exception>
    private static void RequireValid(IServiceProvider services, Settings settings)
    {
        var problems = new List<string>();
        try
        {
            services.GetRequiredService<IStartupValidator>().Validate();
        }
        catch (OptionsValidationException refused)
        {
            problems.AddRange(refused.Failures);
        }
        catch (AggregateException all) when (all.InnerExceptions.All(static one => one is OptionsValidationException))
        {
            problems.AddRange(all.InnerExceptions.SelectMany(static one => ((OptionsValidationException)one).Failures));
        }

        problems.InsertRange(0, settings.Problems);
        if (problems.Count > 0)
            throw new OptionsValidationException(PbftOptions.Section, typeof(PbftOptions), problems);
    }

    /// <returns>False if the silo was asked to stop meanwhile.</returns>
    private static async Task<bool> TryStartAsync(WebApplication app)
    {
        try
        {
            await app.StartAsync();
            return true;
        }
        catch (OperationCanceledException) when (app.Lifetime.ApplicationStopping.IsCancellationRequested)
        {
            return false;
        }
        catch (AddressInUseException taken)
        {
            var ports = app.Services.GetRequiredService<IOptions<EndpointOptions>>().Value;
            throw new CannotJoinException(
                $"Another program uses port {ports.SiloPort}, where this silo listens for others, or port {ports.GatewayPort}, where it listens for Orleans clients. "
                    + "Stop that program.",
                taken
            );
        }
    }

    private static string[] AddressesOf(WebApplication app) => [.. app.Urls];

    /// <summary>This program's version.</summary>
    internal static string Version =>
        typeof(SiloHost)
            .Assembly.GetCustomAttribute<AssemblyInformationalVersionAttribute>()!
            .InformationalVersion.Split('+')[0];
}
