using System.Diagnostics;
using System.Runtime.CompilerServices;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using OrleansPbft.Admin;
using OrleansPbft.Node;
using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests.Support;

/// <summary>A silo in this process, with a local cluster or with one member of a federation.</summary>
internal sealed class TestSilo : IAsyncDisposable
{
    /// <summary>Lets the operating system choose a free port.</summary>
    public const string AnyPort = "http://127.0.0.1:0";

    private readonly IHost _host;
    private readonly List<TestClient> _clients = [];

    private TestSilo(IHost host) => _host = host;

    public IServiceProvider Services => _host.Services;

    /// <summary>The web server of a silo that was started with endpoints.</summary>
    public EndpointServer Server => Services.GetServices<IHostedService>().OfType<EndpointServer>().Single();

    /// <summary>The address of the HTTP API of a silo that was started with endpoints.</summary>
    public string Address => Server.Urls.First();

    public EpochContext Cluster => Services.GetRequiredService<CurrentEpoch>().Cluster;

    public IGrainFactory Grains => Services.GetRequiredService<IGrainFactory>();

    public SilencedPeers Peers => (SilencedPeers)Services.GetRequiredService<IPeers>();

    public SiloNodes Nodes => Services.GetRequiredService<SiloNodes>();

    public ReplyRouter Replies => Services.GetRequiredService<ReplyRouter>();

    public ProtocolHistory History => Services.GetRequiredService<CurrentEpoch>().Value.History;

    public ReplicaMetrics Metrics => Services.GetRequiredService<ReplicaMetrics>();

    public int Replicas => Cluster.Options.Cluster.Replicas;

    /// <summary>
    /// Starts a local cluster with <see cref="RegisterService"/> as a built-in service, without endpoints.
    /// </summary>
    public static Task<TestSilo> StartAsync(
        int replicas = 4,
        Action<PbftOptions>? configure = null,
        Action<IServiceCollection>? services = null,
        string[]? args = null
    ) =>
        StartWithAsync(
            silo =>
            {
                silo.Services.AddSingleton<IPeers, SilencedPeers>();
                silo.Services.AddSingleton(
                    new ServiceRegistration(RegisterService.ServiceName, static _ => new RegisterService())
                );
                silo.AddPbftLocalCluster(options =>
                {
                    options.Replicas = replicas;
                    options.ClientTimeout = SafetyNet.Limit;
                    options.Service = RegisterService.ServiceName;
                    // So that the view does not depend on the machine's speed.
                    options.Protocol = options.Protocol with { PrimaryTerm = TimeSpan.FromDays(1) };
                    configure?.Invoke(options);
                });
                services?.Invoke(silo.Services);
            },
            args ?? []
        );

    /// <summary>Starts a member of a federation from its folder, with endpoints.</summary>
    public static Task<TestSilo> StartMemberAsync(
        string folder,
        Action<ISiloBuilder>? configure = null,
        params string[] args
    ) =>
        StartWithAsync(
            silo =>
            {
                silo.AddPbftFederationMember(folder).AddPbftEndpoints(AnyPort);
                configure?.Invoke(silo);
            },
            args
        );

    /// <summary>Starts a silo that has only what <paramref name="configure"/> adds.</summary>
    /// <param name="args">Settings, as on a command line.</param>
    public static async Task<TestSilo> StartWithAsync(Action<ISiloBuilder> configure, params string[] args) =>
        new(await TestHost.StartSiloAsync(silo => configure(silo.UseSingleSiloClustering()), args));

    /// <summary>Keeps the view, however long a test or the machine holds up the primary.</summary>
    public static void BePatient(PbftOptions options)
    {
        options.ClientTimeout = SafetyNet.Limit;
        options.Protocol = options.Protocol with
        {
            PrimaryTerm = TimeSpan.FromDays(1),
            SilenceTimeout = SafetyNet.Limit,
            RequestTimeout = SafetyNet.Limit,
            ViewChangeTimeout = options.Protocol.MaxViewChangeTimeout,
        };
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

    /// <summary>Waits until a condition holds. If it never holds, the test fails instead of hanging.</summary>
    public static async Task Eventually(
        Func<Task<bool>> condition,
        [CallerArgumentExpression(nameof(condition))] string? expression = null
    )
    {
        var hangs = Stopwatch.StartNew();
        while (!await condition())
        {
            if (hangs.Elapsed > SafetyNet.Limit)
                Assert.Fail($"It hangs: this never came to hold: {expression}");
            await Task.Delay(1, TestContext.Current.CancellationToken); // a busy loop would take a core from the silo
        }
    }

    /// <summary>Waits until these replicas have executed the same, and returns their status.</summary>
    /// <remarks>A replica reports no digest while it computes a checkpoint, so this also waits for the digests.</remarks>
    public async Task<ReplicaStatusDocument[]> Converge(ReplicaSet replicas)
    {
        ReplicaStatusDocument[] all = [];
        await Eventually(async () =>
        {
            all = [.. (await StatusOfAll()).Where(status => replicas.Contains(new(status.Id)))];
            return all.All(status =>
                status.LastExecuted == all[0].LastExecuted && status is { Pending: 0, InFlight: 0, StateDigest: not "" }
            );
        });
        return all;
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var client in _clients)
            client.Dispose();
        await _host.StopAndDisposeAsync();
    }
}
