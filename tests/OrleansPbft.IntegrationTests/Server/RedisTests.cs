using System.Diagnostics;
using System.Net;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Configuration;
using OrleansPbft.Server.Tests.Support;
using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests;

/// <summary>Silos find each other through the clustering that the application uses: here a real Redis.</summary>
[Trait("Category", "Long")]
public sealed class RedisTests : IDisposable
{
    private const string Missing =
        "There is no redis-server here. Install it (Debian: apt-get install redis-server). CI sets PBFT_REQUIRE_REDIS=1 and needs one.";

    private readonly MemberFolders _folders = new();
    private readonly int _port = TestPorts.Reserve();

    [Fact]
    public async Task Four_silos_serve_clients_and_one_may_end()
    {
        using var redis = StartRedis();
        var hosts = Enumerable.Range(0, 4).Select(Build).ToArray();
        try
        {
            await Task.WhenAll(hosts.Select(static host => host.StartAsync(TestContext.Current.CancellationToken)));
            await PutAsync(hosts[1], "one");
            await hosts[3].StopAsync(TestContext.Current.CancellationToken);
            await PutAsync(hosts[2], "two");
        }
        finally
        {
            foreach (var host in hosts)
                await ((IAsyncDisposable)host).DisposeAsync();
            redis.Kill();
        }
    }

    [Fact]
    public async Task A_store_that_cannot_be_reached_is_reported()
    {
        var host = Build(0);
        var refused = await Assert.ThrowsAsync<CannotJoinException>(() =>
            host.StartAsync(TestContext.Current.CancellationToken)
        );
        Assert.Contains("The list of this cluster's silos cannot be read", refused.Message, StringComparison.Ordinal);
        await ((IAsyncDisposable)host).DisposeAsync();
    }

    public void Dispose() => _folders.Dispose();

    private static async Task PutAsync(IHost host, string key) =>
        await new KeyValueClient(host.Services.GetRequiredService<IGrainFactory>().GetPbftClient("caller")).PutAsync(
            key,
            "value"u8.ToArray(),
            cancellationToken: TestContext.Current.CancellationToken
        );

    private IHost Build(int replica)
    {
        var builder = Host.CreateApplicationBuilder(new HostApplicationBuilderSettings { DisableDefaults = true });
        builder.Logging.ClearProviders();
        builder.UseOrleans(silo =>
        {
            silo.UseRedisClustering($"127.0.0.1:{_port}")
                .Configure<ClusterOptions>(static cluster => cluster.ClusterId = cluster.ServiceId = "pbft")
                .ConfigureEndpoints(IPAddress.Loopback, TestPorts.Reserve(), TestPorts.Reserve());
            silo.AddPbftReplica(_folders[replica]);
        });
        return builder.Build();
    }

    private Process StartRedis()
    {
        try
        {
            string[] arguments = ["--port", $"{_port}", "--bind", "127.0.0.1", "--save", "", "--appendonly", "no"];
            return Process.Start(new ProcessStartInfo("redis-server", arguments) { RedirectStandardOutput = true })!;
        }
        catch (System.ComponentModel.Win32Exception)
        {
            Assert.SkipUnless(Environment.GetEnvironmentVariable("PBFT_REQUIRE_REDIS") == "1", Missing);
            throw;
        }
    }
}
