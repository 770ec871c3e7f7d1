using Microsoft.Extensions.Hosting;
using OrleansPbft.Admin;
using OrleansPbft.Server.Tests.Support;
using OrleansPbft.Tests;
using StackExchange.Redis;
using static OrleansPbft.Server.Tests.Support.ClusteredSilos;

namespace OrleansPbft.Server.Tests;

/// <summary>Silos find each other through the clustering that the application uses: here a real Redis.</summary>
[Trait("Category", "Long")]
public sealed class RedisTests
{
    [Fact]
    [Trait("Category", "Nightly")]
    public async Task Four_silos_serve_clients_despite_the_loss_of_their_table_and_of_one_silo()
    {
        using var redis = RedisServer.Start();
        await using var silos = new ClusteredSilos(silo => silo.UseRedisClustering($"127.0.0.1:{redis.Port}"));
        var hosts = await silos.StartAllAsync();
        await using var admin = await ConnectionMultiplexer.ConnectAsync($"127.0.0.1:{redis.Port},allowAdmin=true");

        await admin.GetServers()[0].SwapDatabasesAsync(0, 1);
        var without = await WaitForStatusAsync(hosts[0], static status =>
            status.Replicas.All(static replica => replica.Health is { IsReady: true, MembershipTableProblem: not null })
        );
        Assert.Equal(1, await IncrementAsync(hosts[1]));
        await admin.GetServers()[0].SwapDatabasesAsync(0, 1);

        Assert.Empty(without.SafeToStop);
        Assert.Contains(Doctor.Examine(without), static finding =>
            finding.Cause.Contains("may have expired or been deleted", StringComparison.Ordinal)
        );
        await WaitForStatusAsync(hosts[0], static status => status.SafeToStop.Count == 4);
        await silos.StopAsync(hosts[3]);
        Assert.Equal(2, await IncrementAsync(hosts[2]));
        Assert.Empty(silos.Aborts);
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task A_store_that_cannot_be_reached_is_reported()
    {
        await using var silos = new ClusteredSilos(static silo =>
            silo.UseRedisClustering($"127.0.0.1:{TestPorts.Reserve()}")
        );

        var refused = await Assert.ThrowsAsync<CannotJoinException>(() => silos.StartAsync(silos.Folders[0]));

        Assert.Contains("The list of this cluster's silos cannot be read", refused.Message, StringComparison.Ordinal);
    }
}
