using Microsoft.Extensions.Configuration.Memory;

namespace OrleansPbft.Server;

/// <summary>Runs a silo from its start to its end. If it cannot start, prints all reasons in one message.</summary>
internal static class SiloRunner
{
    /// <summary>Runs a silo until it is asked to stop.</summary>
    /// <returns>A <see cref="SiloExitCode"/>.</returns>
    public static async Task<int> RunAsync(
        string[] arguments,
        Action<ISiloBuilder>? configure,
        TextWriter output,
        TextWriter errors,
        Action<PbftOptions>? localDefaults = null,
        bool isTerminal = false
    )
    {
        if (arguments.Any(static argument => argument is "--help" or "-h" or "-?"))
        {
            await output.WriteAsync(Help);
            return SiloExitCode.Done;
        }

        var hasStarted = false;
        try
        {
            using var watchdog = new ShutdownWatchdog(); // it also covers the disposal of the application
            await using var app = await BuildAsync(arguments, configure, localDefaults);
            watchdog.Watch(app, errors);
            if (!await TryStartAsync(app))
                return SiloExitCode.Done;
            var hasHalted = false;
            var health = app.Services.GetRequiredService<HealthMonitor>();
            health.OnHalted = () =>
            {
                hasHalted = true;
                app.Logger.StopsAfterHalt(SiloExitCode.Failure);
                app.Lifetime.StopApplication();
            };
            await health.WaitForLocalClusterAsync();
            var banner = ActivatorUtilities
                .CreateInstance<StartupBanner>(app.Services)
                .Describe([.. app.Urls], isTerminal);
            StandardStreams.WriteWithoutBlocking(output, banner);
            hasStarted = true;
            await app.WaitForShutdownAsync(); // this throws the failure of a BackgroundService
            return Environment.ExitCode == SiloExitCode.Upgrade ? SiloExitCode.Upgrade
                : hasHalted || Environment.ExitCode == SiloExitCode.Failure ? SiloExitCode.Failure
                : SiloExitCode.Done;
        }
        catch (OptionsValidationException refused) when (!hasStarted)
        {
            var problems = refused.Failures.Distinct(StringComparer.Ordinal).ToArray();
            await errors.WriteLineAsync(
                $"The configuration has {(problems.Length == 1 ? "a problem" : $"{problems.Length} problems")}. Nothing was started:"
            );
            foreach (var problem in problems)
                await errors.WriteLineAsync($"  * {problem}");
            return SiloExitCode.BadConfiguration;
        }
        catch (InvalidDataException unreadable)
            when (!hasStarted && unreadable.InnerException is FormatException or JsonException)
        {
            await errors.WriteLineAsync(
                $"The configuration cannot be read. Nothing was started. {unreadable.Message} {unreadable.GetBaseException().Message}"
            );
            return SiloExitCode.BadConfiguration;
        }
        catch (Exception refused) when (refused is JournalException or CannotJoinException)
        {
            await errors.WriteLineAsync(refused.Message);
            return SiloExitCode.Failure;
        }
        catch (IOException taken) when (taken.InnerException is AddressInUseException)
        {
            await errors.WriteLineAsync(
                $"{taken.Message.TrimEnd('.')}. Another program uses that port. Is a silo already running? Stop it, or give this one another address: --Urls=http://127.0.0.1:5081"
            );
            return SiloExitCode.Failure;
        }
        catch (Exception failure) // otherwise the process would abort, and could leave its keys in a core dump
        {
            await errors.WriteLineAsync($"The silo {(hasStarted ? "has failed" : "could not start")}: {failure}");
            return Environment.ExitCode == SiloExitCode.Upgrade ? SiloExitCode.Upgrade : SiloExitCode.Failure;
        }
    }

    /// <summary>The default settings, which every other source of configuration overrides.</summary>
    private static readonly Dictionary<string, string?> Defaults = new()
    {
        ["Urls"] = PbftEndpoints.DefaultUrls,
        [EndpointSettings.ShutdownTimeoutKey] = $"{EndpointSettings.DefaultShutdownSeconds}",
        ["Logging:LogLevel:Microsoft.Extensions.Diagnostics.HealthChecks"] = "None", // else an error for each probe that fails
        ["Logging:LogLevel:Microsoft.AspNetCore"] = "Warning",
        ["Logging:LogLevel:Microsoft.AspNetCore.Server.Kestrel.Connections"] = "Error",
        ["Logging:LogLevel:Microsoft.Hosting.Lifetime"] = "Warning",
        [$"Logging:Console:LogLevel:{typeof(PbftStarter).FullName}"] = "Warning", // the banner describes the cluster
    };

    /// <summary>The command that starts this program, for the help text.</summary>
    private static string Command =>
        Path.GetFileNameWithoutExtension(Environment.GetCommandLineArgs()[0]) switch
        {
            "OrleansPbft.SiloProgram" => "dotnet run --project silo --",
            var program => $"dotnet run --project {program} --",
        };

    private static string Help =>
        $"""
            Runs a local cluster: all replicas of one PBFT cluster in this process, with a client port and an HTTP API.
            With --config it runs the silo of one organisation in a federation: one replica, and links to its peers.
            With --Pbft:Silos:File as well, the silos are one Orleans cluster.

            usage: {Command} [--SETTING=VALUE ...]
                   {Command} --config cluster/replica-2 [--SETTING=VALUE ...]

              --config FOLDER    the folder of the organisation, which the console's 'keys init' or 'keys member' makes
              --new-cluster      found a local cluster if its directory has none; needed once, except in Development

            'pbft docs options' explains all settings. The appsettings.json in the --config folder overrides the
            program's, the environment (Pbft__Replicas=7) overrides both, and the command line overrides everything:

              --Pbft:Replicas=7                     n: 4 to {ClusterSize.MaxReplicas}, or 1 for development
              --Pbft:Service=Grains,KeyValueStore   the services to run, with commas
              --Urls=http://127.0.0.1:5081          the address to listen on
              --Pbft:JournalDirectory=FOLDER        keep the data there instead of in {LocalStorage.DefaultDirectory}; {PbftOptions.InMemory} keeps nothing
              --Pbft:Monitoring:Urls=URL            serve health and Prometheus metrics there, such as {MonitoringServer.ExampleUrl}
              --Pbft:Telemetry:Console=true         print each traced span (in Development)
              --Pbft:Telemetry:SampleRatio=1        trace every request

            exit codes: 0 stopped on request, 1 could not run, has failed or has halted, 2 wrong configuration, {SiloExitCode.Upgrade} the cluster has switched to another program

            """;

    private static async Task<WebApplication> BuildAsync(
        string[] arguments,
        Action<ISiloBuilder>? configure,
        Action<PbftOptions>? localDefaults
    )
    {
        var found = new List<string>();
        var (path, isNewCluster, settingArguments) = SiloArguments.Parse(arguments, found);
        var folder = path is null ? null : ReplicaFolder.Load(path, found);
        if (path is not null && folder is null)
            throw PbftOptions.Invalid(found);

        // The silo reads the appsettings.json that was built with it, wherever it is started. The builder would take a
        // file of any length, and replace invalid bytes.
        var environment = new ConfigurationBuilder()
            .AddEnvironmentVariables("ASPNETCORE_")
            .AddEnvironmentVariables("DOTNET_")
            .AddCommandLine(settingArguments)
            .Build()[HostDefaults.EnvironmentKey]
            ?? Environments.Production;
        foreach (var name in (string[])[ConfigFolder.Settings, $"appsettings.{environment}.json"])
            StrictConfiguration.Load(Path.Combine(AppContext.BaseDirectory, name));
        var builder = WebApplication.CreateBuilder(
            new WebApplicationOptions { Args = settingArguments, ContentRootPath = AppContext.BaseDirectory }
        );
        builder.Configuration.Sources.Insert(0, new MemoryConfigurationSource { InitialData = Defaults });
        folder?.Configure(builder.Configuration, found);
        var otlp = new OtlpSettings(builder.Configuration);
        var settings = new EndpointSettings(builder.Configuration, settingArguments);
        settings.Problems.InsertRange(0, [.. found, .. otlp.Problems]);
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

        if (folder is null && localDefaults is not null)
            builder.Services.AddSingleton(new LocalDefaults(localDefaults));
        builder.Services.AddSingleton(ShiftedClock.Of(settings.FaultInjection.ClockOffset));
        builder.UseOrleans(silo =>
        {
            silo = folder switch
            {
                null => silo.UseSingleSiloClustering()
                    .AddPbftLocalCluster(options =>
                    {
                        LocalStorage.UseDefault(options);
                        options.AllowNewCluster |= isNewCluster;
                    }),
                _ when isFederation => silo.UseSingleSiloClustering().AddFederationMember(folder),
                _ => silo.UseFileClustering(
                        folder.PathOf(settings.Silos.File),
                        folder.File.Id.ToString(),
                        folder.Address.Port,
                        folder.Address.Port + settings.Silos.GatewayPortOffset
                    )
                    .UseReplicaTls(folder, Path.ChangeExtension(folder.PathOf(settings.Silos.File), ".epochs.json"))
                    .AddReplica(folder),
            };
            if (folder is not null && !isFederation && !settings.Open.HasFlag(OpenAccess.OrleansPorts))
                GatewayGuard.AddTo(silo.Services);
            configure?.Invoke(silo);
        });
        builder.AddEndpoints(settings, isFederation ? folder : null);

        var app = builder.Build();
        await RequireValidAsync(app.Services, settings);
        app.MapEndpoints(app.Services.GetRequiredService<SiloServices>());
        return app;
    }

    /// <summary>Collects all problems of the configuration before anything starts.</summary>
    /// <exception cref="OptionsValidationException">There is a problem.</exception>
    private static async Task RequireValidAsync(IServiceProvider services, EndpointSettings settings)
    {
        var problems = new List<string>();
        try
        {
            await services.GetRequiredService<IAsyncStartupValidator>().ValidateAsync();
        }
        catch (OptionsValidationException refused)
        {
            problems.AddRange(refused.Failures);
        }
        catch (AggregateException all)
            when (all.InnerExceptions.All(static inner => inner is OptionsValidationException))
        {
            problems.AddRange(
                all.InnerExceptions.SelectMany(static inner => ((OptionsValidationException)inner).Failures)
            );
        }

        problems.InsertRange(0, settings.Problems);
        if (problems.Count > 0)
            throw PbftOptions.Invalid(problems);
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
            // A BackgroundService that fails also cancels the start.
            await Task.WhenAll(
                app.Services.GetServices<IHostedService>()
                    .OfType<BackgroundService>()
                    .Select(static worker =>
                        worker.ExecuteTask is { IsFaulted: true } failed ? failed : Task.CompletedTask
                    )
            );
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
}

/// <summary>The options that the caller of <see cref="PbftHost.Run"/> has chosen for a local cluster.</summary>
internal sealed record LocalDefaults(Action<PbftOptions> Apply);
