using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.TestingHost;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>Replicated grains in an Orleans cluster of four silos, each with one replica.</summary>
[Trait("Category", "Long")]
public sealed class SilosTests : IDisposable
{
    private readonly DirectoryInfo _folders = Directory.CreateTempSubdirectory("orleanspbft-members-");

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task When_the_silo_that_polls_is_gone_another_silo_polls_without_delay()
    {
        await using var cluster = await StartAsync();
        await cluster.StopSiloAsync(
            cluster.Silos.Single(static silo => Hosts(silo, 0)),
            TestContext.Current.CancellationToken
        );
        var counter = cluster
            .Silos.Single(static silo => Hosts(silo, 1))
            .ServiceProvider.GetRequiredService<IGrainFactory>()
            .GetGrain<ICounterGrain>("shared");

        await counter.ScheduleReminder();

        await HostTests.EventuallyAsync(counter.WasReminded);
        var pollers = cluster
            .GetActiveSilos()
            .SelectMany(static silo => silo.ServiceProvider.GetServices<IHostedService>())
            .OfType<Server.GrainsBackgroundService>()
            .ToArray();
        await HostTests.EventuallyAsync(() => Task.FromResult(pollers.Count(static poller => poller.Rank == 0) == 1));

        static bool Hosts(InProcessSiloHandle silo, int replica) =>
            silo.ServiceProvider.GetRequiredService<Server.CurrentEpoch>().Cluster.Hosted.Contains(new(replica));
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task A_call_id_is_refused_where_a_repeated_call_may_reach_another_silo()
    {
        await using var cluster = await StartAsync();
        var counter = cluster.Client.GetGrain<ICounterGrain>("shared");

        // The refusal says nothing about an earlier attempt with this id.
        var unknown = await Assert.ThrowsAsync<PbftOutcomeUnknownException>(() => counter.WithCallId("a").Add(1));

        var refusal = Assert.IsType<PbftOperationException>(unknown.InnerException);
        Assert.Contains("Add silo.AddPbftClient(...)", refusal.Message, StringComparison.Ordinal);
        Assert.Equal(1, await counter.Add(1));
    }

    public void Dispose() => _folders.Delete(recursive: true);

    private async Task<InProcessTestCluster> StartAsync()
    {
        var file = TestMembers.Found(service: "Grains", hasProgram: false);
        var builder = HostTests.Builder((short)TestMembers.Founders.Length);
        var started = 0;
        builder.ConfigureSiloHost(static (_, host) => host.Logging.ClearProviders());
        builder.ConfigureSilo(
            (_, silo) =>
                HostTests.AddGrain(
                    silo.AddPbftOrleansClusterMember(
                        MemberFolder.Make(_folders, file, TestMembers.Founders[Interlocked.Increment(ref started) - 1])
                    ),
                    typeof(CounterGrain)
                )
        );
        var cluster = builder.Build();
        await cluster.DeployAsync(TestContext.Current.CancellationToken);
        return cluster;
    }
}
