using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using OrleansPbft.Frozen;
using OrleansPbft.Gateway;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>
/// A replicated grain never runs outside a replica. A silo without a replica names the configuration call that is
/// missing.
/// </summary>
public sealed class SiloWithoutReplicaTests
{
    private const string MissingLine = "silo.AddPbftOrleansClusterMember(folder)";

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Fact]
    public void Only_a_replica_can_construct_a_replicated_grain() =>
        Assert.StartsWith(
            "Only a replica can create",
            Assert.Throws<InvalidOperationException>(static () => new Archive(null!, null!)).Message,
            StringComparison.Ordinal
        );

    [Fact]
    public async Task A_silo_without_the_required_setup_does_not_start()
    {
        var refusal = await Assert.ThrowsAsync<OrleansConfigurationException>(static async () =>
        {
            using var host = Build(static _ => { });
            await host.StartAsync(Cancelled);
        });

        Assert.Contains(MissingLine, refusal.Message, StringComparison.Ordinal);
        Assert.Contains("silo.AddPbftClient(...)", refusal.Message, StringComparison.Ordinal);
        Assert.Contains("silo.WithoutPbftReplica()", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_silo_that_has_grains_but_not_the_assembly_that_hosts_them_does_not_start()
    {
        var refusal = await Assert.ThrowsAsync<OrleansConfigurationException>(static async () =>
        {
            using var host = Build(static silo => silo.Services.AddSingleton(new PbftSilo(CanHostGrains: false)));
            await host.StartAsync(Cancelled);
        });

        Assert.Contains(
            "lacks the assembly OrleansPbft.Server.ReplicatedGrains",
            refusal.Message,
            StringComparison.Ordinal
        );
    }

    [Fact, Trait("Category", "Long")]
    public async Task A_silo_for_ordinary_grains_serves_those_and_refuses_each_call_that_needs_a_replica()
    {
        using var host = Build(static silo => silo.WithoutPbftReplica());
        await host.StartAsync(Cancelled);
        var grains = host.Services.GetRequiredService<IGrainFactory>();
        Func<Task>[] calls =
        [
            () => grains.GetGrain<IArchive>("a").Shred(), // needs a role, and collections in its constructor
            () => grains.GetGrain<IGatewayGrain>(0).Describe(),
        ];

        foreach (var call in calls)
            Assert.Contains(
                MissingLine,
                (await Assert.ThrowsAsync<OrleansException>(call)).Message,
                StringComparison.Ordinal
            );

        Assert.Single(await grains.GetGrain<IManagementGrain>(0).GetHosts(onlyActive: true, Cancelled));
        await host.StopAsync(Cancelled);
    }

    private static IHost Build(Action<ISiloBuilder> configure) =>
        TestHost.BuildSilo(silo =>
        {
            HostTests.AddGrain(silo.UseSingleSiloClustering(), typeof(Archive));
            configure(silo);
        });
}
