using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using OrleansPbft.Tests;

namespace OrleansPbft.Values.Tests;

/// <summary>
/// A local cluster with the new release, and its callers of both releases. One replica is enough, because all replicas
/// would agree on a changed value.
/// </summary>
/// <remarks>
/// Callers wait longer than by default. Most calls compile new code, and the replica throttles their clients for that time.
/// </remarks>
internal sealed class Cluster : IAsyncDisposable
{
    private readonly Dictionary<(Route, Release), Caller> _callers = [];
    private readonly Stack<Func<Task>> _stops = [];

    public HttpClient Http { get; } = new() { BaseAddress = new($"http://127.0.0.1:{TestPorts.Reserve()}") };

    /// <summary>The caller with which the test prepares and inspects grains.</summary>
    public Caller Control => _callers[(Route.PbftClient, Release.New)];

    public Caller CallerOf(Cell cell) => _callers[(cell.Route, cell.Peer)];

    public async Task StartAsync(Pair<GeneratedProgram> programs, Case[] cases, DirectoryInfo folder)
    {
        var (address, gateway) = (Http.BaseAddress!.OriginalString, TestPorts.Reserve());
        await StartSiloAsync(Route.SameSilo, Release.New, silo =>
        {
            silo.Configuration[TestHost.OpenAccessKey] = "All";
            silo.UseLocalhostClustering(TestPorts.Reserve(), gateway);
            silo.AddPbftLocalCluster(static pbft => (pbft.Replicas, pbft.ClientTimeout) = (1, SafetyNet.Limit))
                .AddPbftEndpoints(address);
            foreach (var client in cases.Select(programs.New.ClientOf))
                client.AddOutboxHandler(silo.Services);
        });
        foreach (var release in Enum.GetValues<Release>())
        {
            var key = Path.Combine(folder.FullName, $"{release}.pem");
            KeyFile.LoadOrCreate(key).Dispose();
            await StartSiloAsync(Route.SiloWithoutReplica, release, silo => silo.UseSingleSiloClustering()
                    .AddPbftClient(client =>
                    {
                        client.Endpoints = [new(address)];
                        client.KeyFile = key;
                        client.RequestTimeout = SafetyNet.Limit;
                    }));
            await StartHostAsync(Route.OrleansClient, release, host =>
                host.UseOrleansClient(orleans => orleans.UseLocalhostClustering(gateway).Services.AddPbftSerializer())
            );
            _callers[(Route.PbftClient, release)] = new(await ConnectAsync(new() { Endpoints = [new(address)] }));
        }

        Task StartSiloAsync(Route route, Release release, Action<ISiloBuilder> configure) =>
            StartHostAsync(route, release, host => host.UseOrleans(silo =>
                {
                    configure(silo.UseSmallDirectoryCache());
                    silo.DefaultToMemory();
                    silo.AddIncomingGrainCallFilter(async call =>
                    {
                        using (programs[release].Enter())
                            await call.Invoke();
                    });
                }));

        async Task StartHostAsync(Route route, Release release, Action<HostApplicationBuilder> configure)
        {
            using var scope = programs[release].Enter();
            var builder = Host.CreateEmptyApplicationBuilder(new());
            configure(builder);
            builder.Services.Configure<SiloMessagingOptions>(BePatient).Configure<ClientMessagingOptions>(BePatient);
            programs[release].Isolate(builder.Services);
            var host = builder.Build();
            await host.StartAsync().InTime();
            _stops.Push(host.StopAndDisposeAsync);
            var grains = host.Services.GetRequiredService<IGrainFactory>();
            _callers[(route, release)] = new(
                grains,
                host.Services.GetService<IPbftClient>()
                    ?? await ConnectAsync(
                        new PbftClientOptions().UseOrleans(host.Services.GetRequiredService<IClusterClient>())
                    )
            );
        }
    }

    public async ValueTask DisposeAsync()
    {
        Http.Dispose();
        foreach (var stop in _stops)
            await stop();
    }

    private static void BePatient(MessagingOptions options) => options.ResponseTimeout = 2 * SafetyNet.Limit;

    private async Task<PbftClient> ConnectAsync(PbftClientOptions options)
    {
        options.RequestTimeout = SafetyNet.Limit;
        var client = await PbftClient.ConnectAsync(options);
        _stops.Push(() => client.DisposeAsync().AsTask());
        return client;
    }
}
