using System.Collections.Concurrent;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using OrleansPbft.Client;
using OrleansPbft.Security;
using OrleansPbft.Server;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests.ScaleOut;

/// <summary>Silos without a replica and web servers use the replicas, as docs/guides/clients.md#scale-out says.</summary>
[Trait("Category", "Long")]
public sealed class ScaleOutTests : IDisposable
{
    private readonly DirectoryInfo _folders = Directory.CreateTempSubdirectory("orleanspbft-clients-");

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_web_server_with_a_misspelt_setting_does_not_start()
    {
        var builder = Host.CreateEmptyApplicationBuilder(new() { Args = ["--Pbft:Client:KeyFiel=web.pem"] });
        builder.Services.AddPbftClient().Configure<PbftClientOptions>(builder.Configuration.GetSection("Pbft:Client"));
        using var web = builder.Build();

        var refusal = await Assert.ThrowsAsync<Microsoft.Extensions.Options.OptionsValidationException>(() =>
            web.StartAsync(Cancelled)
        );

        Assert.Contains("Did you mean KeyFile?", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Silos_with_and_without_a_replica_are_one_client_and_admit_no_stranger()
    {
        await using var cluster = new ScaleOutCluster(usesFederation: false);
        var first = await cluster.StartSiloAsync(cluster.Plan());
        var replicas = await cluster.StartReplicasAsync();
        await HostTests.EventuallyAsync(() => Task.FromResult(first.Get<PbftClient>().Cluster.Epoch == 1)); // while idle

        await UseEverythingAsync(cluster, [first, .. replicas], liar: replicas[3]);

        var viaHttp = replicas[1].Get<SiloClients>().Application.Client;
        Assert.Equal(1, await viaHttp.GetGrain<IBoxOffice>(BoxOffice.Main).WithCallId("first").Sell("first"));
        var late = await cluster.StartSiloAsync(cluster.Plan(key: ScaleOutCluster.NextKey));
        Assert.Equal("nobody", await late.Get<IPbftClient>().GetGrain<IBoxOffice>("a").Buyer());
        foreach (var silo in new[] { replicas[1], late })
        {
            Assert.True(await AdmitsAsync(silo, TestMembers.Key("b/identity")));
            Assert.False(await AdmitsAsync(silo, TestMembers.Key("stranger")));
            await HostTests.EventuallyAsync(() =>
                Task.FromResult(silo.Get<SiloKeyDirectory>().FindWithOtherKey() is not null)
            );
            IPbftClient[] clients = [silo.Get<IPbftClient>(), silo.Get<PbftClient>(), viaHttp];
            foreach (
                var office in clients
                    .Select(static client => client.GetGrain<IBoxOffice>(BoxOffice.Main))
                    .Append(silo.Office())
            )
            {
                var refusal = await Assert.ThrowsAsync<PbftOutcomeUnknownException>(() =>
                    office.WithCallId("first").Sell("first")
                );
                Assert.Contains("the same client key", refusal.Message, StringComparison.Ordinal);
            }
        }
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task Silos_and_more_web_servers_than_a_replica_has_listeners_are_one_client_of_a_federation()
    {
        await using var cluster = new ScaleOutCluster(usesFederation: true);
        var replicas = await cluster.StartReplicasAsync();
        IHost[] silos = [await cluster.StartSiloAsync(cluster.Plan()), await cluster.StartSiloAsync(cluster.Plan())];

        // These clients never retransmit, so they would wait for ever for a reply that went to another server.
        var never = TimeSpan.FromHours(1);
        List<IBoxOffice> offices = [];
        for (var i = 0; i < ReplyRouter.MaxSinks + 2; i++)
        {
            var folder = ScaleOutCluster.MakeClientFolder(
                _folders,
                replicas[0].Get<SiloEnvironment>().Epochs.Newest,
                ScaleOutCluster.Key
            );
            var web = await cluster.StartAsync(host =>
                host.Services.AddPbftClient(ScaleOutSilo.ClientOf(folder))
                    .Configure<PbftClientOptions>(client => client.RetransmitAfter = client.MaxRetransmitAfter = never)
            );
            await BecomesHealthyAsync(web);
            offices.Add(web.Get<PbftClient>().GetGrain<IBoxOffice>("web"));
        }

        for (var ticket = 1; ticket <= 2; ticket++)
        {
            foreach (var office in offices)
                Assert.Equal(ticket, await office.WithCallId($"web {ticket}").Sell("web"));
        }

        var stranger = cluster.MakeClientFolder(TestMembers.Key("stranger"));
        var unlisted = await HealthOfAsync(
            await cluster.StartAsync(host => host.Services.AddPbftClient(ScaleOutSilo.ClientOf(stranger)))
        );
        Assert.IsType<PbftNotListedException>(unlisted.Exception);

        await UseEverythingAsync(cluster, silos, liar: replicas[3]);

        Assert.True(await AdmitsAsync(silos[1], ScaleOutCluster.Key));
        Assert.False(await AdmitsAsync(silos[1], TestMembers.Key("b/identity")));
        Assert.Equal("office@theatre", await silos[1].Get<IPbftClient>().GetGrain<IBoxOffice>("a").Buyer());
    }

    [Fact]
    public async Task The_same_code_runs_with_a_local_cluster_and_the_health_check_notices_its_end()
    {
        var address = $"http://127.0.0.1:{TestPorts.Reserve()}";
        using var silo = await HostTests.StartAsync(typeof(CounterGrain), add: local =>
            local.AddPbftEndpoints(address)
        );
        var builder = Host.CreateEmptyApplicationBuilder(new());
        builder.Configuration["Pbft:Client:Endpoints:0"] = address;
        var key = Path.Combine(_folders.FullName, "web.pem");
        KeyFile.LoadOrCreate(key).Dispose();
        builder.Services.AddPbftClient(client => client.KeyFile = key);
        builder.Services.Configure<PbftClientOptions>(builder.Configuration.GetSection("Pbft:Client"));
        using var web = builder.Build();
        await web.StartAsync(Cancelled);

        Assert.Equal(1, await web.Get<IPbftClient>().GetGrain<ICounterGrain>("a").Add(1));
        Assert.Equal(2, await silo.Get<IPbftClient>().GetGrain<ICounterGrain>("a").WithCallId("id").Add(1));
        await BecomesHealthyAsync(web);
        await silo.StopAsync(Cancelled);
        Assert.Equal(HealthStatus.Unhealthy, (await HealthOfAsync(web)).Status);
    }

    [Fact]
    public async Task A_silo_that_finds_no_replica_starts_and_reports_the_problem()
    {
        var folder = ScaleOutCluster.MakeClientFolder(
            _folders,
            TestMembers.Found(service: "Grains"),
            ScaleOutCluster.Key
        );
        using var host = await TestHost.StartSiloAsync(silo =>
        {
            HostTests.AddGrain(
                silo.UseFileClustering(Path.Combine(folder, "silos.json"), "alone", TestPorts.Reserve(), gatewayPort: 0)
                    .AddPbftClient(ScaleOutSilo.ClientOf(folder, usesOrleans: true))
                    .Configure<PbftClientOptions>(static client =>
                        client.RequestTimeout = TimeSpan.FromMilliseconds(200)
                    ),
                typeof(CounterGrain)
            );
            silo.Services.AddHealthChecks().AddPbft();
        });

        await HostTests.EventuallyAsync(async () =>
            await HealthOfAsync(host) is { Status: HealthStatus.Unhealthy, Description: { } problem }
            && problem.Contains("Start the silos that call AddPbftOrleansClusterMember", StringComparison.Ordinal)
        );
        await host.StopAsync(Cancelled);
    }

    [Fact]
    public void An_invalid_setup_is_refused_with_the_reason()
    {
        var file = TestMembers.Found();
        var member = MemberFolder.Make(_folders, file, "a");
        var client = ScaleOutCluster.MakeClientFolder(_folders, file, ScaleOutCluster.Key);
        var foreign = ScaleOutCluster.MakeClientFolder(
            _folders,
            TestMembers.Found(service: "Grains"),
            ScaleOutCluster.Key
        );
        var listed = ScaleOutCluster.MakeClientFolder(_folders, TestMembers.Found(isListed: true), ScaleOutCluster.Key);

        Refuses("has no cluster.json", silo => silo.AddPbftClient(Inside(_folders.FullName)));
        Refuses("leave UseOrleans out", silo => silo.AddPbftClient(Inside(listed)));
        Refuses("belongs to the cluster", silo =>
            silo.AddPbftOrleansClusterMember(member).AddPbftClient(Inside(foreign))
        );
        Refuses("call UseOrleans()", silo =>
            silo.AddPbftOrleansClusterMember(member).AddPbftClient(ScaleOutSilo.ClientOf(client))
        );
        Refuses("must set PbftClientOptions.Folder", static silo =>
            silo.AddPbftClient(static options => options.UseOrleans().Key = ScaleOutCluster.Key)
        );
        Refuses("Call AddPbftOrleansClusterMember first", silo =>
            silo.AddPbftClient().AddPbftOrleansClusterMember(member)
        );
        Refuses("without that line", static silo => silo.AddPbftLocalCluster().AddPbftClient());
        Refuses("has a PBFT client already", static silo => silo.AddPbftClient().Services.AddPbftClient());
        Refuses("or else KeyFile", static silo =>
            silo.AddPbftClient(static options => options.Endpoints = [new("http://127.0.0.1:5080")])
        );

        static Action<PbftClientOptions> Inside(string folder) => ScaleOutSilo.ClientOf(folder, usesOrleans: true);

        static void Refuses(string advice, Action<ISiloBuilder> configure)
        {
            var refusal = Assert.ThrowsAny<SystemException>(() =>
            {
                using var host = TestHost.BuildSilo(configure);
                host.Get<SiloApplication>();
                host.Get<EpochFollower>();
            });
            Assert.Contains(advice, refusal.Message, StringComparison.Ordinal);
        }
    }

    public void Dispose() => _folders.Delete(recursive: true);

    internal static Task BecomesHealthyAsync(IHost host) =>
        HostTests.EventuallyAsync(async () => (await HealthOfAsync(host)).Status == HealthStatus.Healthy);

    private static async Task<HealthReportEntry> HealthOfAsync(IHost host) =>
        (await host.Get<HealthCheckService>().CheckHealthAsync(Cancelled)).Entries["pbft-client"];

    /// <summary>Uses call ids, users, streams and an observer at each silo. Then the first silo, the oldest, leaves.</summary>
    private static async Task UseEverythingAsync(ScaleOutCluster cluster, IHost[] silos, IHost liar)
    {
        await liar.Get<IGrainFactory>().GetGrain<IReplicaGrain>(3).SetFault("lie");
        var client = silos[0].Get<PbftClient>();
        await client.EnrollClientAsync(
            KeyConsent.Create(ScaleOutCluster.Key, "office@theatre"),
            "office@theatre",
            [],
            Cancelled
        );
        await client.AllowUsersAsync(client.Id, new UserGrant("theatre", []), Cancelled);
        var board = new SalesBoard();
        var reference = silos[1].Get<IGrainFactory>().CreateObjectReference<ISalesBoard>(board);
        List<ITicketAgent> agents = [];
        foreach (var silo in silos)
        {
            await KnowsSilosAsync(silo, silos.Length);
            await silo.Office().Watch(reference);
            agents.Add(await ScaleOutCluster.AskAgentAsync(silo, silo.Address(), SubscribeAsync));
        }

        foreach (var (silo, agent) in silos.Zip(agents))
        {
            Assert.Equal((1, silo.Address().Endpoint.Port), await agent.Buy("first"));
            Assert.Equal("ada@theatre", await agent.AskAs("ada"));
            await BecomesHealthyAsync(silo);
            await HostTests.EventuallyAsync(async () => await agent.Heard() is ["first"]);
        }

        await HostTests.EventuallyAsync(() => Task.FromResult(board.Tickets.Contains(1)));
        Assert.Single(board.Tickets); // a call may be repeated only while the oldest silo changes
        await cluster.EndAsync(silos[0], isKilled: false);
        await Task.WhenAll(silos[1..].Select(silo => KnowsSilosAsync(silo, silos.Length - 1)));
        Assert.Equal(2, await silos[1].Office().Sell("second"));
        await HostTests.EventuallyAsync(() => Task.FromResult(board.Tickets.Contains(2)));

        static async Task<ITicketAgent> SubscribeAsync(ITicketAgent agent)
        {
            await agent.Subscribe();
            return agent;
        }
    }

    private static Task KnowsSilosAsync(IHost silo, int count) =>
        HostTests.EventuallyAsync(() =>
            Task.FromResult(silo.Get<IClusterManifestProvider>().Current.Silos.Count == count)
        );

    /// <summary>Makes a TLS handshake, and sends nothing. Orleans greets a silo that it has admitted.</summary>
    private static async Task<bool> AdmitsAsync(IHost silo, KeyPair key)
    {
        using var certificate = TlsCertificate.Create(key);
        using var socket = new TcpClient();
        await socket.ConnectAsync(silo.Address().Endpoint, Cancelled);
        await using var tls = new SslStream(socket.GetStream());
        try
        {
            await tls.AuthenticateAsClientAsync(
                new PinnedTls(pin: null, "silo", certificate).CreateOptions("silo"),
                Cancelled
            );
            return await tls.ReadAsync(new byte[1], Cancelled).InTime() == 1;
        }
        catch (Exception refused) when (refused is IOException or AuthenticationException)
        {
            return false;
        }
    }

    [Trusted]
    private sealed class SalesBoard : ISalesBoard
    {
        public ConcurrentQueue<int> Tickets { get; } = [];

        public Task OnSold(int ticket)
        {
            Tickets.Enqueue(ticket);
            return Task.CompletedTask;
        }
    }
}
