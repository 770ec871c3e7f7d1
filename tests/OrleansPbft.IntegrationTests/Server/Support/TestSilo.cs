using System.Diagnostics;
using System.Runtime.CompilerServices;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.TestingHost;
using OrleansPbft.Admin;
using OrleansPbft.Node;

namespace OrleansPbft.Server.Tests.Support;

/// <summary>A whole cluster in a silo of Orleans' testing host, in this process and without a network.</summary>
internal sealed class TestSilo : IAsyncDisposable
{
    private static readonly TimeSpan HangsAfter = TimeSpan.FromMinutes(1);

    private readonly InProcessTestCluster _orleans;
    private readonly List<TestClient> _clients = [];

    private TestSilo(InProcessTestCluster orleans) => _orleans = orleans;

    private IServiceProvider Services => _orleans.Silos[0].ServiceProvider;

    public PbftCluster Cluster => Services.GetRequiredService<PbftCluster>();

    public IGrainFactory Grains => Services.GetRequiredService<IGrainFactory>();

    public SilencedPeers Peers => (SilencedPeers)Services.GetRequiredService<IPeers>();

    public SiloNodes Nodes => Services.GetRequiredService<SiloNodes>();

    public ReplyRouter Replies => Services.GetRequiredService<ReplyRouter>();

    public ProtocolHistory History => Services.GetRequiredService<ProtocolHistory>();

    public ReplicaMetrics Metrics => Services.GetRequiredService<ReplicaMetrics>();

    public int Replicas => Cluster.Options.Cluster.Replicas;

    public static async Task<TestSilo> StartAsync(
        int replicas = 4,
        Action<PbftOptions>? configure = null,
        Action<IServiceCollection>? services = null,
        string[]? args = null
    )
    {
        var builder = new InProcessTestClusterBuilder(1);
        builder.Options.InitializeClientOnDeploy = false;
        builder.ConfigureSiloHost(
            (_, host) =>
            {
                host.Environment.EnvironmentName = Environments.Production;
                host.Logging.SetMinimumLevel(LogLevel.Warning);
                host.Configuration.AddCommandLine(args ?? []);
            }
        );
        builder.ConfigureSilo(
            (_, silo) =>
            {
                silo.Services.AddSingleton<IPeers, SilencedPeers>();
                silo.AddService(RegisterService.ServiceName, static _ => new RegisterService());
                silo.AddPbftLocalCluster(options =>
                {
                    options.Replicas = replicas;
                    options.Service = RegisterService.ServiceName;
                    // So that the view does not depend on the machine's speed.
                    options.Protocol = options.Protocol with { PrimaryTerm = TimeSpan.FromDays(1) };
                    configure?.Invoke(options);
                });
                services?.Invoke(silo.Services);
            }
        );
        var orleans = builder.Build();
        try
        {
            await orleans.DeployAsync(TestContext.Current.CancellationToken);
            return new(orleans);
        }
        catch
        {
            await orleans.DisposeAsync(); // the next start needs the files that it had open
            throw;
        }
    }

    public TestClient Connect(TimeSpan? retransmitAfter = null)
    {
        var client = new TestClient(this, retransmitAfter ?? TimeSpan.FromMilliseconds(200));
        _clients.Add(client);
        return client;
    }

    public Task<ReplicaStatusDocument> StatusOf(int replica) => Grains.GetGrain<IReplicaGrain>(replica).GetStatus();

    public async Task<ReplicaStatusDocument[]> StatusOfAll()
    {
        var all = new List<ReplicaStatusDocument>();
        for (var i = 0; i < Replicas; i++)
            all.Add(await StatusOf(i));
        return [.. all];
    }

    /// <summary>
    /// Waits until a condition holds, and yields the thread between checks. If it never holds, the test fails instead
    /// of hanging.
    /// </summary>
    public static async Task Eventually(
        Func<Task<bool>> condition,
        [CallerArgumentExpression(nameof(condition))] string? expression = null
    )
    {
        var hangs = Stopwatch.StartNew();
        while (!await condition())
        {
            TestContext.Current.CancellationToken.ThrowIfCancellationRequested();
            if (hangs.Elapsed > HangsAfter)
                Assert.Fail($"It hangs: this never came to hold: {expression}");
            await Task.Yield();
        }
    }

    /// <summary>Waits until these replicas have executed the same, and returns their status.</summary>
    public async Task<ReplicaStatusDocument[]> Converge(ReplicaSet replicas)
    {
        ReplicaStatusDocument[] all = [];
        await Eventually(async () =>
        {
            all = [.. (await StatusOfAll()).Where(status => replicas.Contains(new(status.Id)))];
            return all.All(status =>
                status.LastExecuted == all[0].LastExecuted && status is { Pending: 0, InFlight: 0 }
            );
        });
        return all;
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var client in _clients)
            client.Dispose();
        await _orleans.StopAllSilosAsync(CancellationToken.None);
        await _orleans.DisposeAsync();
    }
}
