using System.Diagnostics;
using System.Net;
using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Testing;
using Orleans.Configuration;
using Orleans.Runtime.Placement;
using OrleansPbft.Security;
using OrleansPbft.Server;
using OrleansPbft.Services;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests.ScaleOut;

/// <summary>How one silo of the application is set up.</summary>
/// <param name="Member">The folder of the silo's replica; null for a silo without a replica.</param>
internal sealed record ScaleOutSilo(int RedisPort, int Port, string Client, string? Member, bool UsesFederation)
{
    public const string Argument = "--silo";

    public static Action<PbftClientOptions> ClientOf(string folder, bool usesOrleans = false) =>
        client =>
        {
            client.Folder = folder;
            client.RequestTimeout = SafetyNet.Limit;
            if (usesOrleans)
                client.UseOrleans();
        };

    /// <summary>Runs the silo until this process's standard input is closed.</summary>
    public async Task RunAsync()
    {
        using var silo = await TestHost.StartSiloAsync(builder =>
        {
            builder.ConfigureLogging(static logging =>
                logging.SetMinimumLevel(LogLevel.Error).AddSimpleConsole(static console => console.SingleLine = true)
            );
            Configure(builder);
        });
        await Console.OpenStandardInput().CopyToAsync(Stream.Null);
        await silo.StopAsync();
    }

    /// <summary>The primary does not rotate, so a replica that lies stays a backup, and costs no time-outs.</summary>
    public static void ConfigureReplica(PbftOptions pbft)
    {
        pbft.FaultInjection.Enabled = true;
        pbft.Protocol = pbft.Protocol with { PrimaryTerm = TimeSpan.FromDays(1) };
    }

    public void Configure(ISiloBuilder silo)
    {
        silo.UseRedisClustering($"127.0.0.1:{RedisPort}")
            .UseSmallDirectoryCache()
            .Configure<ClusterOptions>(static cluster => cluster.ClusterId = cluster.ServiceId = "theatre")
            .ConfigureEndpoints(IPAddress.Loopback, Port, gatewayPort: 0);
        if (Member is not null)
        {
            silo.AddPbftOrleansClusterMember(Member, ConfigureReplica);
            silo.Services.AddSingleton<TicketRoll>();
        }

        silo.AddPbftClient(ClientOf(Client, usesOrleans: !UsesFederation));
        HostTests.AddGrain(silo.UseReplicaTls().AddPbftStreams(BoxOffice.Sales), typeof(BoxOffice));
    }
}

/// <summary>An application whose silos meet in a real Redis and use TLS, with four replicas.</summary>
/// <remarks>
/// The replicas begin a new epoch at once, to record their program. So each client folder has an outdated cluster file.
/// </remarks>
internal sealed class ScaleOutCluster : IAsyncDisposable
{
    private readonly RedisServer _redis = RedisServer.Start();
    private readonly DirectoryInfo _folders = Directory.CreateTempSubdirectory("orleanspbft-scale-");
    private readonly FakeLogCollector _log = new();
    private readonly List<IHost> _hosts = [];
    private readonly List<Process> _processes = [];
    private readonly bool _usesFederation;
    private readonly ClusterFile _file;

    public ScaleOutCluster(bool usesFederation)
    {
        _usesFederation = usesFederation;
        var members = Array.ConvertAll(TestMembers.Founders, static name =>
            TestMembers.FileOf(name, new ReplicaAddress("127.0.0.1", TestPorts.Reserve()))
        );
        ListedClient[] clients = [.. members.Select(static member => member.ToClient()), new(Key.PublicKey, "theatre")];
        var founding = ClusterConfiguration.Found(
            [.. members.Select(static member => member.ToMember())],
            "Grains",
            new() { Cluster = new(members.Length) },
            usesFederation ? clients : [],
            RoleAuthorityList.Parse($"domain=theatre member=a keys={Key.ClientId}").Settings
        );
        _file = TestMembers.Founders.Aggregate(ClusterFile.Of(founding), (file, name) =>
            file.WithSignature(name, SigningInput.Founding(founding).Sign(TestMembers.Key($"{name}/admin")))
        );
        Members = Array.ConvertAll(TestMembers.Founders, name => MemberFolder.Make(_folders, _file, name));
    }

    /// <summary>The application's key, which may also assign roles.</summary>
    public static KeyPair Key => TestMembers.Key("theatre");

    /// <summary>The key that is about to replace <see cref="Key"/>.</summary>
    public static KeyPair NextKey => TestMembers.Key("theatre/next");

    /// <summary>The folders of the replicas.</summary>
    public string[] Members { get; }

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    public static string MakeClientFolder(DirectoryInfo parent, ClusterFile file, KeyPair key)
    {
        var folder = parent.CreateSubdirectory($"client-{Guid.NewGuid():N}").FullName;
        var path = Path.Combine(folder, ConfigFolder.ClientKey);
        file.Save(Path.Combine(folder, ConfigFolder.Cluster));
        KeyFile.Save(path, key);
        KeyFile.Save(ConfigFolder.NextOf(path), ReferenceEquals(key, Key) ? NextKey : Key);
        return folder;
    }

    /// <summary>Calls a new ordinary grain on the given silo.</summary>
    public static async Task<T> AskAgentAsync<T>(IHost caller, SiloAddress silo, Func<ITicketAgent, Task<T>> ask)
    {
        RequestContext.Set(IPlacementDirector.PlacementHintKey, silo); // lasts until this method returns
        return await ask(caller.Get<IGrainFactory>().GetGrain<ITicketAgent>($"{Guid.NewGuid()}"));
    }

    public string MakeClientFolder(KeyPair? key = null) => MakeClientFolder(_folders, _file, key ?? Key);

    public ScaleOutSilo Plan(string? member = null, KeyPair? key = null) =>
        new(_redis.Port, TestPorts.Reserve(), MakeClientFolder(key), member, _usesFederation);

    /// <summary>Starts all replicas in this process, and waits for their second epoch.</summary>
    public async Task<IHost[]> StartReplicasAsync()
    {
        var hosts = await Task.WhenAll(
            Members.Select(member => _usesFederation ? StartMemberAsync(member) : StartSiloAsync(Plan(member)))
        );
        await HostTests.EventuallyAsync(() =>
            Task.FromResult(hosts.All(static host => host.Get<CurrentEpoch>().Cluster.Info.Epoch == 1))
        );
        return hosts;
    }

    public Task<IHost> StartSiloAsync(ScaleOutSilo plan) => StartAsync(host => host.UseOrleans(plan.Configure));

    public async Task<IHost> StartAsync(Action<HostApplicationBuilder> configure)
    {
        var builder = Host.CreateEmptyApplicationBuilder(new());
        builder.ConfigureContainer(new DefaultServiceProviderFactory(new() { ValidateOnBuild = true }));
        builder.Logging.SetMinimumLevel(LogLevel.Warning).AddProvider(new FakeLoggerProvider(_log));
        configure(builder);
        builder.Services.AddSingleton<IFatalErrorHandler, StopInsteadOfAbort>();
        var host = builder.Build();
        _hosts.Add(host);
        await host.StartAsync(Cancelled).InTime();
        return host;
    }

    /// <summary>Starts this test program again, as a silo that leaves when its standard input is closed.</summary>
    public Process StartProcess(ScaleOutSilo plan)
    {
        string[] arguments =
        [
            typeof(ScaleOutCluster).Assembly.Location,
            ScaleOutSilo.Argument,
            JsonSerializer.Serialize(plan),
        ];
        var start = new ProcessStartInfo("dotnet", arguments)
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            Environment = { ["DOTNET_TC_CallCounting"] = "0" }, // a short-lived silo gains nothing from recompiling
        };
        var (process, log) = (Process.Start(start)!, new FakeLogger(_log, $"silo {plan.Port}"));
        _processes.Add(process);
        process.OutputDataReceived += OnLine;
        process.ErrorDataReceived += OnLine;
        process.BeginOutputReadLine();
        process.BeginErrorReadLine();
        return process;

        void OnLine(object sender, DataReceivedEventArgs line) =>
            log.Log(LogLevel.Warning, default, line.Data ?? "ended", null, static (text, _) => text);
    }

    /// <param name="isKilled">True to give the host no time, as Orleans' test cluster does to kill a silo.</param>
    public async Task EndAsync(IHost host, bool isKilled)
    {
        _hosts.Remove(host);
        await host.StopAsync(new CancellationToken(isKilled))
            .InTime()
            .ConfigureAwait(isKilled ? ConfigureAwaitOptions.SuppressThrowing : ConfigureAwaitOptions.None);
        await ((IAsyncDisposable)host).DisposeAsync();
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var entry in _log.GetSnapshot().DistinctBy(static entry => entry.Message).TakeLast(80))
            TestContext.Current.TestOutputHelper?.WriteLine($"{entry} {entry.Category} {entry.Exception?.Message}");
        foreach (var process in _processes)
        {
            process.Kill();
            await process.WaitForExitAsync();
            process.Dispose();
        }

        await Task.WhenAll(_hosts.ToArray().Select(host => EndAsync(host, isKilled: true)));
        _redis.Dispose();
        _folders.Delete(recursive: true);
    }

    private Task<IHost> StartMemberAsync(string member) =>
        StartAsync(host =>
            host.UseOrleans(silo =>
            {
                silo.UseSingleSiloClustering().AddPbftFederationMember(member, ScaleOutSilo.ConfigureReplica);
                silo.AddPbftEndpoints($"http://127.0.0.1:{TestPorts.Reserve()}").Services.AddSingleton<TicketRoll>();
                HostTests.AddGrain(silo, typeof(BoxOffice));
            })
        );

    /// <summary>Orleans would end the whole test process when a killed silo hears that it is dead.</summary>
    private sealed class StopInsteadOfAbort(IHostApplicationLifetime lifetime) : IFatalErrorHandler
    {
        public bool IsUnexpected(Exception exception) => true;

        public void OnFatalException(object? sender = null, string? context = null, Exception? exception = null) =>
            lifetime.StopApplication();
    }
}

internal static class ScaleOutHosts
{
    public static T Get<T>(this IHost host)
        where T : notnull => host.Services.GetRequiredService<T>();

    public static SiloAddress Address(this IHost silo) => silo.Get<ILocalSiloDetails>().SiloAddress;

    public static IBoxOffice Office(this IHost silo) => silo.Get<IGrainFactory>().GetGrain<IBoxOffice>(BoxOffice.Main);
}
