using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans.Runtime.Placement;
using Orleans.TestingHost;
using OrleansPbft.Admin;
using OrleansPbft.Server.Tests.Support;
using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests;

/// <summary>
/// Four silos are one Orleans cluster, and each has one replica. All messages between replicas are
/// serialized.
/// </summary>
[Trait("Category", "Long")]
public sealed class SilosTests : IAsyncLifetime
{
    private const int Replicas = 4;

    private readonly MemberFolders _folders = new();
    private InProcessTestCluster _orleans = null!; // set by InitializeAsync
    private int? _misplaced; // the replica to activate wrongly, on whichever silo calls it

    public async ValueTask InitializeAsync()
    {
        var builder = new InProcessTestClusterBuilder(Replicas);
        builder.ConfigureSilo(static (_, silo) => silo.UseSmallDirectoryCache());
        var started = -1; // the test cluster configures its silos in parallel
        builder.ConfigureSiloHost((_, host) => host.Logging.SetMinimumLevel(LogLevel.Critical));
        builder.ConfigureSilo(
            (_, silo) =>
            {
                var folder = _folders[Interlocked.Increment(ref started) % Replicas];
                silo.AddPbftOrleansClusterMember(folder, static options =>
                {
                    options.FaultInjection.Enabled = true;
                    options.Protocol = options.Protocol with { PrimaryTerm = TimeSpan.FromDays(1) };
                });
                silo.Services.AddPlacementDirector<MemberSiloPlacement>(services => new FaultyPlacement(
                    ActivatorUtilities.CreateInstance<ReplicaPlacement>(services),
                    this
                ));
            }
        );
        _orleans = builder.Build();
        await _orleans.DeployAsync();
        await WaitUntilAllAreFoundAsync();
    }

    [Fact]
    public async Task Each_silo_has_its_own_replica_and_all_serve_clients()
    {
        for (var i = 0; i < _orleans.Silos.Count; i++)
        {
            var silo = _orleans.Silos[i].ServiceProvider;
            var hosted = Assert.Single(silo.GetRequiredService<CurrentEpoch>().Cluster.Hosted);
            var store = new KeyValueClient(silo.GetRequiredService<IGrainFactory>().ClientOfGrain($"caller {i}"));

            var written = await store.PutAsync(
                $"key {i}",
                "value"u8.ToArray(),
                cancellationToken: TestContext.Current.CancellationToken
            );

            Assert.True(written.Replicas.Count >= 2);
            for (var other = 0; other < Replicas; other++)
            {
                var status = await silo.GetRequiredService<IGrainFactory>().GetGrain<IReplicaGrain>(other).GetStatus();
                Assert.Equal((other, "Normal"), (status.Id, status.State));
            }

            // Check the other calls that a silo makes to another silo's replica.
            var next = silo.GetRequiredService<IGrainFactory>().GetGrain<IReplicaGrain>((hosted.Index + 1) % Replicas);
            Assert.Equal("lie", (await next.SetFault("lie")).Mode);
            Assert.Equal("lie", (await next.GetFault()).Mode);
            Assert.Null((await next.SetFault(null)).Mode);
            var id = $"n{written.Sequence.Value}";
            var there = _orleans
                .Silos.Single(silo =>
                    silo.ServiceProvider.GetRequiredService<CurrentEpoch>()
                        .Cluster.Hosted.Contains(new((hosted.Index + 1) % Replicas))
                )
                .ServiceProvider;

            // A trace must be the same when it is read from another silo. Late votes still extend a complete trace, so
            // the two copies agree only eventually.
            var history = there.GetRequiredService<CurrentEpoch>().Value.History;
            await TestSilo.Eventually(async () =>
                await next.GetTrace(id) is { Complete: true } trace && ToJson(trace) == ToJson(history.Find(id))
            );
            await Assert.ThrowsAsync<ArgumentException>(() => next.SetFault("nonsense"));

            Assert.Throws<ArgumentOutOfRangeException>(() =>
                silo.GetRequiredService<SiloNodes>().Replica((hosted.Index + 1) % Replicas)
            );
        }
    }

    /// <summary>
    /// A replica's grain is activated only on the silo that owns the replica, even if that silo has just stopped.
    /// </summary>
    [Fact]
    [Trait("Category", "Nightly")]
    public async Task A_replica_whose_silo_is_gone_is_not_activated_on_another_silo()
    {
        var gone = _orleans.Silos.Single(static silo =>
            silo.ServiceProvider.GetRequiredService<CurrentEpoch>().Cluster.Hosted.Contains(new(3))
        );
        await _orleans.StopSiloAsync(gone, TestContext.Current.CancellationToken);
        var grains = _orleans.Silos[0].ServiceProvider.GetRequiredService<IGrainFactory>();

        var refused = await Assert.ThrowsAnyAsync<Exception>(() => grains.GetGrain<IReplicaGrain>(3).GetStatus());

        Assert.Contains("The silo of r3 is not running", refused.ToString(), StringComparison.Ordinal);
        await new KeyValueClient(grains.ClientOfGrain("caller")).PutAsync(
            "key",
            "value"u8.ToArray(),
            cancellationToken: TestContext.Current.CancellationToken
        );
    }

    /// <summary>
    /// Only placement decides where a replica is activated, because its grain directory accepts every registration. If
    /// placement is wrong, the second activation has no state machine, so it cannot vote.
    /// </summary>
    [Fact]
    [Trait("Category", "Nightly")]
    public async Task A_second_activation_of_a_replica_cannot_vote()
    {
        var others = _orleans
            .Silos.Where(static silo =>
                !silo.ServiceProvider.GetRequiredService<CurrentEpoch>().Cluster.Hosted.Contains(new(0))
            )
            .ToArray();
        // So that no silo remembers where the replica was.
        await _orleans.StopSiloAsync(_orleans.Silos.Except(others).Single(), TestContext.Current.CancellationToken);
        _misplaced = 0;
        await _orleans.StartAdditionalSiloAsync();
        await WaitUntilAllAreFoundAsync();

        foreach (var silo in others)
        {
            var replica = silo.ServiceProvider.GetRequiredService<IGrainFactory>().GetGrain<IReplicaGrain>(0);

            var refused = await Assert.ThrowsAnyAsync<Exception>(replica.GetStatus);

            Assert.Contains("There is no replica 0 in this process", refused.ToString(), StringComparison.Ordinal);
        }

        _misplaced = null;
        foreach (var silo in others)
            Assert.Equal(
                0,
                (
                    await silo
                        .ServiceProvider.GetRequiredService<IGrainFactory>()
                        .GetGrain<IReplicaGrain>(0)
                        .GetStatus()
                ).Id
            );
    }

    /// <summary>
    /// A program with an Orleans client is served through any silo. When that one dies, its calls in progress are
    /// answered through another one, and executed once.
    /// </summary>
    [Fact]
    public async Task An_orleans_client_survives_the_loss_of_a_silo()
    {
        using var key = KeyPair.Create();
        await using var client = await PbftClient.ConnectAsync(
            new PbftClientOptions { Key = key }.UseOrleans(_orleans.Client),
            TestContext.Current.CancellationToken
        );
        var store = new KeyValueClient(client);
        await store.IncrementAsync("visits", cancellationToken: TestContext.Current.CancellationToken);

        var calls = Enumerable
            .Range(0, 40)
            .Select(async i =>
            {
                await Task.Delay(10 * i, TestContext.Current.CancellationToken);
                await store.IncrementAsync("visits", cancellationToken: TestContext.Current.CancellationToken);
            })
            .ToArray();
        var used = _orleans.Silos.First(static silo =>
            silo.ServiceProvider.GetRequiredService<GatewayMailboxes>().Count > 0
        );
        await _orleans.KillSiloAsync(used, TestContext.Current.CancellationToken);
        await Task.WhenAll(calls);

        var visits = await store.GetAsync("visits", ordered: true, TestContext.Current.CancellationToken);
        Assert.Equal("41"u8, visits.Result.Value.Span);
    }

    private Task WaitUntilAllAreFoundAsync() =>
        TestSilo.Eventually(() =>
            Task.FromResult(
                _orleans
                    .GetActiveSilos()
                    .All(static silo =>
                        silo.ServiceProvider.GetRequiredService<ReplicaSilos>().Active.Length == Replicas
                    )
            )
        );

    private static string ToJson(TraceDocument? trace) =>
        JsonSerializer.Serialize(trace, TraceJson.Default.TraceDocument!);

    public async ValueTask DisposeAsync()
    {
        await _orleans.DisposeAsync();
        _folders.Dispose();
    }

    /// <summary>A placement director with a deliberate defect: it puts one replica on the wrong silo.</summary>
    private sealed class FaultyPlacement(ReplicaPlacement right, SilosTests test) : IPlacementDirector
    {
        public Task<SiloAddress> OnAddActivation(
            PlacementStrategy strategy,
            PlacementTarget target,
            IPlacementContext context
        ) =>
            test._misplaced is { } replica && target.GrainIdentity.GetIntegerKey() == replica
                ? Task.FromResult(context.LocalSilo)
                : right.OnAddActivation(strategy, target, context);
    }
}
