using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.Metrics.Testing;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Serialization.Configuration;
using Orleans.TestingHost;
using OrleansPbft.Admin;
using OrleansPbft.Client;
using OrleansPbft.Server;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>Replicated grains in a silo with four replicas: who can call them, and how reminders come.</summary>
public sealed class HostTests
{
    [Fact]
    public async Task Grains_and_clients_call_a_replicated_grain_like_any_other()
    {
        using var silo = await StartAsync(typeof(CounterGrain));
        var grains = silo.Services.GetRequiredService<IGrainFactory>();
        var counter = grains.GetGrain<ICounterGrain>("shared");

        Assert.Equal(2, await counter.Add(2));
        Assert.Equal(5, await silo.Services.GetRequiredService<IPbftClient>().GetGrain<ICounterGrain>("shared").Add(3));
        Assert.Equal(5, await counter.Count());
        Assert.Equal(
            "The count would exceed 10.",
            (await Assert.ThrowsAsync<PbftOperationException>(() => counter.Add(9))).Message
        );
        Assert.Equal(5, await grains.GetGrain<IOrdinaryGrain>("Bob").ReadCounter());
        Assert.Equal("shared", await counter.Name()); // of a base interface
        await counter.ScheduleReminder(); // does not use the state
        Assert.Equal(5, await counter.Count());
        await silo.StopAsync(TestContext.Current.CancellationToken);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_call_through_orleans_can_have_an_id_which_later_calls_do_not_inherit()
    {
        using var silo = await StartAsync(typeof(CounterGrain));
        var counter = silo.Services.GetRequiredService<IGrainFactory>().GetGrain<ICounterGrain>("shared");

        Assert.Equal(1, await counter.WithCallId("a").Add(1));
        Assert.Equal(2, await counter.Add(1));
        Assert.Equal(1, await counter.WithCallId("a").Add(1));
        Assert.Equal(3, await counter.WithCallId("a").WithCallId("b").Add(1));
        // The HTTP API calls with the same key, the silo's own, so the call id is recognized on that path too.
        Assert.Equal(
            1,
            (
                await silo
                    .Services.GetRequiredService<GrainClient>()
                    .AskAsync(
                        new("CounterGrain", "shared", "Add", [System.Text.Json.JsonElement.Parse("1")], "a"),
                        isReadOnly: false,
                        TestContext.Current.CancellationToken
                    )
            ).Value.GetInt32()
        );
        await silo.StopAsync(TestContext.Current.CancellationToken);
    }

    /// <summary>
    /// One of four replicas computes another state for NondeterministicGrain/b. It is outvoted, and stores the agreed
    /// state. One replica also has a wrong row for NondeterministicGrain/a, as after a fault of its memory. The next
    /// checkpoint finds and names only that.
    /// </summary>
    [Fact]
    public async Task A_grain_that_differs_at_one_replica_is_named()
    {
        using var silo = await StartAsync(typeof(NondeterministicGrain), static options =>
            options.Protocol = options.Protocol with { CheckpointInterval = 8, LogWindow = 16 }
        );
        var client = silo.Services.GetRequiredService<GrainClient>();
        var history = silo.Services.GetRequiredService<Server.CurrentEpoch>().Value.History;
        using var divergences = new MetricCollector<long>(
            silo.Services.GetRequiredService<Node.ReplicaMetrics>().Meter,
            "pbft.divergences"
        );

        silo.Services.GetRequiredService<SiloNodes>()
            .TryInspect<ReplicatedGrainService, object>(static grains =>
            {
                grains.State.Set("NondeterministicGrain/a"u8, """{"state":{"differs":true}}"""u8);
                return grains;
            });

        var sequence = 0L;
        while (sequence < 8)
            sequence = (
                await client.AskAsync(
                    new("NondeterministicGrain", "b", "Run", []),
                    isReadOnly: false,
                    TestContext.Current.CancellationToken
                )
            )
                .Sequence
                .Value;

        await EventuallyAsync(() => Task.FromResult(Events("DifferenceFound").Any()));
        Assert.Equal(8, Assert.Single(Events("StateDiverged")).Sequence);
        divergences.RecordObservableInstruments();
        Assert.Equal(1, divergences.GetMeasurementSnapshot().Sum(static counted => counted.Value));
        Assert.Contains(
            "NondeterministicGrain/a",
            Assert.Single(Events("DifferenceFound")).Text,
            StringComparison.Ordinal
        );
        Assert.DoesNotContain(
            "NondeterministicGrain/b",
            Assert.Single(Events("DifferenceFound")).Text,
            StringComparison.Ordinal
        );
        var damaged = silo
            .Services.GetRequiredService<IGrainFactory>()
            .GetGrain<IReplicaGrain>(Events("DifferenceFound").Single().Replica);
        Assert.Contains(
            "NondeterministicGrain/a",
            (await damaged.GetStatus()).Health!.Divergence!.Names,
            StringComparison.Ordinal
        );
        await silo.StopAsync(TestContext.Current.CancellationToken);

        IEnumerable<EventDocument> Events(string kind) => history.NewestEvents(1000).Where(what => what.Kind == kind);
    }

    /// <summary>The replicas are held inside the grain's method when the caller cancels.</summary>
    [Theory]
    [Trait("Category", "Long")]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Cancellation_ends_the_wait_but_not_the_call(bool isThroughOrleans)
    {
        var entered = new TaskCompletionSource<CancellationToken>(TaskCreationOptions.RunContinuationsAsynchronously);
        var released = new TaskCompletionSource();
        using var silo = await StartAsync(typeof(BlockingGrain), hold: token =>
        {
            entered.TrySetResult(token);
            released.Task.Wait(SafetyNet.Limit, CancellationToken.None);
        });
        var grains = silo.Services.GetRequiredService<IGrainFactory>();
        var grain = isThroughOrleans
            ? grains.GetGrain<IBlockingGrain>("shared")
            : silo.Services.GetRequiredService<IPbftClient>().GetGrain<IBlockingGrain>("shared");
        using var cancel = new CancellationTokenSource();

        var call = grain.Increment(cancel.Token);
        Assert.Equal(CancellationToken.None, await entered.Task.InTime());
        await cancel.CancelAsync();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(call.InTime);
        released.SetResult();
        Assert.Equal(2, await grain.Increment(CancellationToken.None));
        await silo.StopAsync(TestContext.Current.CancellationToken);
    }

    /// <summary>
    /// The cluster is idle when the reminder is due, so the silo itself must submit the request that runs it.
    /// </summary>
    [Fact]
    [Trait("Category", "Long")]
    public async Task A_reminder_fires_in_an_idle_cluster()
    {
        using var silo = await StartAsync(typeof(CounterGrain));
        var counter = silo.Services.GetRequiredService<IGrainFactory>().GetGrain<ICounterGrain>("shared");

        await counter.ScheduleReminder();

        await EventuallyAsync(counter.WasReminded);
        await silo.StopAsync(TestContext.Current.CancellationToken);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_replica_reports_a_reminder_that_keeps_failing_and_a_request_without_a_handler()
    {
        var began = DateTimeOffset.UtcNow;
        using var silo = await StartAsync(typeof(Logbook), add: static builder =>
        {
            new MachineClock { IsStopped = true }.AddTo(builder.Services);
            builder.Services.PostConfigure<TypeManifestOptions>(static types =>
                types.InterfaceImplementations.Add(typeof(Buyer))
            );
        });
        var grains = silo.Services.GetRequiredService<IGrainFactory>();
        var replica = silo.Services.GetRequiredService<SiloNodes>().Replica(0);

        await grains.GetGrain<ILogbook>("a").NoteLater("reminder", "throw");
        await grains.GetGrain<IBuyer>("ada").Ask("replica-2", 1);

        await EventuallyAsync(() => Task.FromResult(replica.Health.OldestRequest is not null));
        var health = (await grains.GetGrain<IReplicaGrain>(0).GetStatus()).Health!;
        Assert.Equal("Logbook.ReceiveReminder", health.OldestWork!.Name);
        Assert.EndsWith(" for replica-2", health.OldestRequest!.Name, StringComparison.Ordinal);
        Assert.InRange(health.OldestWork.AgeSeconds, 0, (DateTimeOffset.UtcNow - began).TotalSeconds);
        await silo.StopAsync(TestContext.Current.CancellationToken);
    }

    [Fact]
    public async Task A_grain_that_replicas_could_disagree_about_fails_the_startup()
    {
        var failure = await Assert.ThrowsAsync<OptionsValidationException>(() =>
            StartAsync(typeof(ContractTests.Grain<ContractTests.Deep>))
        );

        Assert.StartsWith(
            "Box.state.inner[].any is of the type Object, ",
            Assert.Single(failure.Failures),
            StringComparison.Ordinal
        );
    }

    /// <summary>Begins a cluster whose client can call replicated grains.</summary>
    internal static InProcessTestClusterBuilder Builder(short silos) =>
        new InProcessTestClusterBuilder(silos)
            .ConfigureHost(static host => host.Services.AddPbftSerializer())
            .ConfigureSiloHost(static (_, host) => host.OpenAccess())
            .ConfigureSilo(
                static (_, silo) =>
                    silo.UseSmallDirectoryCache()
                        .Services.PostConfigure<PbftOptions>(static pbft =>
                            pbft.JournalDirectory = pbft.HasChosenStorage ? pbft.JournalDirectory : PbftOptions.InMemory
                        )
            );

    internal static Task EventuallyAsync(Func<Task<bool>> condition)
    {
        return AskAsync().InTime();

        async Task AskAsync()
        {
            while (!await condition())
                await Task.Delay(50, TestContext.Current.CancellationToken);
        }
    }

    internal static Task<IHost> StartAsync(
        Type grain,
        Action<PbftOptions>? configure = null,
        Action<CancellationToken>? hold = null,
        Action<ISiloBuilder>? add = null
    )
    {
        return TestHost.StartSiloAsync(silo =>
        {
            silo.ConfigureLogging(static logging => logging.SetMinimumLevel(LogLevel.Warning).AddConsole());
            if (hold is not null)
                silo.Services.AddSingleton(hold);
            AddGrain(silo.UseSingleSiloClustering().AddPbftLocalCluster(Configure), grain);
            add?.Invoke(silo);
        });

        void Configure(PbftOptions options)
        {
            options.ClientTimeout = SafetyNet.Limit;
            configure?.Invoke(options);
        }
    }

    internal static void AddGrain(ISiloBuilder silo, Type grain) =>
        silo.Services.PostConfigure<TypeManifestOptions>(types =>
        {
            // Some grain classes in this project are invalid on purpose.
            types.InterfaceImplementations.RemoveWhere(static type =>
                type.IsSubclassOf(typeof(ReplicatedGrain)) || type.IsAssignableTo(typeof(IReplicatedGrain))
            );
            types.InterfaceImplementations.Add(grain);
        });
}
