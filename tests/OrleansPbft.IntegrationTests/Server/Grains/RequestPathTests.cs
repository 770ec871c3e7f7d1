using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.GrainDirectory;
using Orleans.Runtime.Hosting;
using Orleans.TestingHost;
using OrleansPbft.ClientConsole.Tests.Support;
using OrleansPbft.Server.Tests.Support;
using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests;

/// <summary>A request passes the client grain, the replica grains and the leader grain, wherever it comes from.</summary>
[Trait("Category", "Long")]
public sealed class RequestPathTests
{
    private readonly GrainCalls _calls = new();

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Fact]
    public async Task In_a_local_cluster_every_request_passes_the_three_grains()
    {
        await using var silo = await StartLocalAsync();

        await AssertPathsAsync(silo.Services);
    }

    [Fact]
    public async Task No_request_depends_on_the_default_grain_directory_which_other_silos_can_block()
    {
        await using var silo = await TestSilo.StartWithAsync(builder =>
            Observe(
                builder
                    .AddPbftLocalCluster(TestSilo.BePatient)
                    .AddGrainDirectory(GrainDirectoryAttribute.DEFAULT_GRAIN_DIRECTORY, static (_, _) =>
                        new UnreachableDirectory()
                    )
            )
        );

        await AssertPathsAsync(silo.Services);
    }

    [Fact]
    public async Task In_an_orleans_cluster_every_request_passes_the_three_grains_and_strangers_cannot_use_their_internals()
    {
        using var folders = new MemberFolders();
        var (builder, started) = (new InProcessTestClusterBuilder(4), -1);
        builder.ConfigureSilo(static (_, silo) => silo.UseSmallDirectoryCache());
        builder.ConfigureSiloHost(static (_, host) => host.Logging.ClearProviders());
        builder.ConfigureSiloHost(static (_, host) => host.OpenAccess());
        builder.ConfigureSilo(
            (_, silo) =>
                Observe(
                    silo.AddPbftOrleansClusterMember(folders[Interlocked.Increment(ref started)], TestSilo.BePatient)
                )
        );
        await using var orleans = builder.Build();
        await orleans.DeployAsync(Cancelled);

        await AssertPathsAsync(orleans.Silos[0].ServiceProvider);

        using var key = KeyPair.Create();
        var withKey = new ClientCall(null, [KeyValueOperation.Delete("a")], SiloKey: key);
        var round = new Node.LeaderRound(new(default, new() { Cluster = new(4) }), default, []);
        Task[] calls =
        [
            orleans.Client.GetGrain<IClientGrain>("a").Submit(new(withKey)),
            orleans.Client.GetGrain<ILeaderGrain>(0).Order(new(round)),
        ];
        foreach (var call in calls)
        {
            var refusal = await Assert.ThrowsAsync<SiloUnavailableException>(() => call);
            Assert.Contains("only within one silo", refusal.Message, StringComparison.Ordinal);
        }

        var replica = orleans.Client.GetGrain<IReplicaGrain>(2);
        await TestSilo.Eventually(async () =>
            await replica.GetLog() is { Replica: 2, Slots: [_, ..] } log && log.View == await replica.GetView()
        );
    }

    [Fact]
    public async Task The_console_prints_a_replicas_view_and_message_log()
    {
        await using var silo = await StartLocalAsync();
        await ConsoleRun.OfAsync("put", "a", "1", "--endpoint", silo.Address);
        silo.Nodes.Replica(0).Resign();
        await TestSilo.Eventually(async () => await silo.Grains.GetGrain<IReplicaGrain>(2).GetView() == 1);
        await ConsoleRun.OfAsync("put", "a", "2", "--endpoint", silo.Address);
        await silo.Converge(silo.Cluster.Options.Cluster.All);

        var log = await ConsoleRun.OfAsync("status", "log", "2", "--limit", "1", "--endpoint", silo.Address);
        var missing = await ConsoleRun.OfAsync("status", "log", "4", "--endpoint", silo.Address);

        Assert.StartsWith("replica 2, view 1, stable checkpoint 0", log.Output, StringComparison.Ordinal);
        Assert.Matches(@"2\W+1\W+[0-9a-f]{8}\W+executed\W+[023]( [023])*\W+\d( \d){2,3}", log.Output);
        Assert.Contains("--limit 2", log.Output, StringComparison.Ordinal);
        Assert.Contains("The replicas are 0 to 3", missing.Errors, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_connection_survives_the_deactivation_of_its_client_grain_and_closes_that_grain_at_its_end()
    {
        await using var silo = await StartLocalAsync();
        IGrainContext? activation = null;
        _calls.Handle = (name, call) =>
        {
            if (name == "ClientGrain.Relay")
                activation = call.TargetContext;
            return call.Invoke();
        };

        await using (var client = await PbftClient.ConnectAsync(new() { Endpoints = [new(silo.Address)] }, Cancelled))
        {
            await client.SubmitAsync(KeyValueOperation.Increment("a"), Cancelled);
            var first = activation!;
            var meanwhile = client.SubmitAsync(KeyValueOperation.Increment("a"), Cancelled);
            first.Deactivate(new(DeactivationReasonCode.ApplicationRequested, "A test."), Cancelled);
            await Task.WhenAll(meanwhile, first.Deactivated).InTime();

            var read = await new KeyValueClient(client).GetAsync("a", ordered: true, Cancelled);
            Assert.Equal("2"u8, read.Result.Value.Span);
        }

        await activation!.Deactivated.InTime();
    }

    [Fact]
    public async Task A_reply_reaches_its_connection_after_the_client_grain_was_deactivated()
    {
        await using var silo = await StartLocalAsync();
        var relayed = new TaskCompletionSource<IGrainContext>(TaskCreationOptions.RunContinuationsAsynchronously);
        _calls.Handle = (name, call) =>
        {
            if (name == "ClientGrain.Relay")
                relayed.TrySetResult(call.TargetContext);
            return call.Invoke();
        };
        var socket = new CountingReceiver();
        var link = silo.Services.GetRequiredService<IClientGateway>().Attach(socket);
        link.Deliver(new(0), new byte[1], default, null);
        var activation = await relayed.Task.InTime();
        activation.Deactivate(new(DeactivationReasonCode.ApplicationRequested, "A test."), Cancelled);
        await activation.Deactivated.InTime();

        ((IReplySink)link).Send(new(0), new Envelope(new byte[1], origin: 0));

        await TestSilo.Eventually(() => Task.FromResult(socket.Replies == 1));
    }

    [Fact]
    public async Task A_session_of_the_silo_reports_the_exception_of_a_call_filter_as_a_failed_connection()
    {
        await using var silo = await StartLocalAsync();
        var session = silo.Services.GetRequiredService<IClientConnector>().OpenSession("test").For("KeyValueStore");
        _calls.Handle = static (name, call) =>
            name == "ClientGrain.Submit" ? throw new NotSupportedException("A test.") : call.Invoke();

        var failure = await Assert.ThrowsAsync<PbftConnectionException>(() =>
            session.SubmitAsync([KeyValueOperation.Delete("a")], Cancelled)
        );

        Assert.IsType<NotSupportedException>(failure.InnerException);
    }

    [Fact]
    public async Task Requests_that_wait_for_client_grains_are_limited_and_a_flood_leaves_room_for_other_connections()
    {
        await using var silo = await StartLocalAsync();
        var gateway = silo.Services.GetRequiredService<IClientGateway>();
        var (flooding, other) = (gateway.Attach(null!), gateway.Attach(null!));
        var (released, envelope) = (new TaskCompletionSource(), new byte[RelayLimits.MaxWaitingBytes / 8]);
        _calls.Handle = (name, call) => name == "ClientGrain.Relay" ? released.Task : call.Invoke();

        for (var i = 0; i < 20; i++)
            flooding.Deliver(new(0), envelope, default, null);
        other.Deliver(new(0), envelope, default, null);
        flooding.Close();
        other.Close();
        released.SetResult();
        await TestSilo.Eventually(() =>
            Task.FromResult(_calls.Seen.Count(static name => name == "ClientGrain.Close") == 2)
        );

        Assert.Equal(8 + 1, _calls.Seen.Count(static name => name == "ClientGrain.Relay"));
    }

    private Task<TestSilo> StartLocalAsync() =>
        TestSilo.StartWithAsync(silo => Observe(silo.AddPbftLocalCluster(TestSilo.BePatient)));

    private void Observe(ISiloBuilder silo) => _calls.AddTo(silo.AddPbftEndpoints(TestSilo.AnyPort).Services);

    private async Task AssertPathsAsync(IServiceProvider silo)
    {
        var address = silo.GetServices<IHostedService>().OfType<EndpointServer>().Single().Urls.First();
        var ofGrain = silo.GetRequiredService<IGrainFactory>().ClientOfGrain("a grain");
        using var http = new HttpClient();
        await ofGrain.SubmitAsync([KeyValueOperation.Delete("a")], Cancelled); // the cluster has started

        await AssertPathAsync("ClientGrain.Relay", async () =>
            Assert.Equal(0, (await ConsoleRun.OfAsync("put", "a", "1", "--endpoint", address)).ExitCode)
        );
        await AssertPathAsync("ClientGrain.Submit", async () =>
        {
            using var response = await http.PutAsJsonAsync($"{address}/v1/kv/a", new { value = "2" }, Cancelled);
            response.EnsureSuccessStatusCode();
        });
        await AssertPathAsync("ClientGrain.Submit", () =>
            ofGrain.SubmitAsync([KeyValueOperation.Delete("a")], Cancelled)
        );
    }

    /// <summary>Holds a request at the leader grain, checks that it gets no further, and then lets it go on.</summary>
    private async Task AssertPathAsync(string entry, Func<Task> write)
    {
        var (released, held) = (new TaskCompletionSource(), 0);
        _calls.Seen.Clear();
        _calls.Handle = async (name, call) =>
        {
            if (
                name == "LeaderGrain.Order"
                && ((InProcess<Node.LeaderRound>)call.Request.GetArgument(0)!).Value.Inputs.Any(static input =>
                    input.Subject is Core.Request
                )
            )
            {
                Interlocked.Increment(ref held);
                await released.Task;
            }

            await call.Invoke();
        };

        var writing = write();
        await TestSilo.Eventually(() => Task.FromResult(writing.IsCompleted || Volatile.Read(ref held) > 0));
        var (before, wasAnswered) = (_calls.Seen.ToArray(), writing.IsCompleted);
        released.SetResult();
        await writing;

        Assert.False(wasAnswered);
        Assert.DoesNotContain("LeaderGrain.Broadcast", before);
        Assert.Contains(before.SkipWhile(name => name != entry), static name =>
            name.StartsWith("ReplicaGrain.Deliver", StringComparison.Ordinal)
        );
        Assert.Contains("LeaderGrain.Broadcast", _calls.Seen);
    }

    private sealed class CountingReceiver : IReplyReceiver
    {
        public int Replies { get; private set; }

        public void Send(ReplicaId from, ReadOnlyMemory<byte> envelope) => Replies++;
    }

    private sealed class UnreachableDirectory : IGrainDirectory
    {
        public Task<GrainAddress?> Lookup(GrainId grainId) => throw new IOException($"{grainId} was looked up.");

        public Task<GrainAddress?> Register(GrainAddress address) => Lookup(address.GrainId);

        public Task Unregister(GrainAddress address) => Task.CompletedTask;

        public Task UnregisterSilos(List<SiloAddress> siloAddresses) => Task.CompletedTask;
    }
}
