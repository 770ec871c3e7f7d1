using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using OrleansPbft.Admin;
using OrleansPbft.Server.Tests.Support;
using OrleansPbft.Server.Tests.Transport;
using OrleansPbft.Services;
using OrleansPbft.Simulator.Storage;
using OrleansPbft.Storage;
using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests;

/// <summary>A flush blocks the node's thread, which also reads the links and the clients' connections.</summary>
[Trait("Category", "Long")]
public sealed class HungDiskTests : IDisposable
{
    private readonly DirectoryInfo _folders = Directory.CreateTempSubdirectory("orleanspbft-hung-");

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    public void Dispose() => _folders.Delete(recursive: true);

    [Fact]
    public async Task The_probes_and_the_status_on_the_tls_port_report_a_flush_that_hangs()
    {
        var founded = TestMembers.Found(["a"], addresses: LinkedCluster.FreeAddresses(1));
        var (folder, disk) = (MemberFolder.Make(_folders, founded, "a"), new SimulatedStorage());
        MemberDirectory.Create(disk, TestMembers.Key("a/voting"));
        using var repaired = new ManualResetEventSlim();
        await using var silo = await TestSilo.StartMemberAsync(folder, builder =>
        {
            builder.AddService<KeyValueStore>();
            builder.Services.AddSingleton<Func<string, IJournalStorage>>(_ => disk).AddHealthChecks().AddPbft();
        });
        var checks = silo.Services.GetRequiredService<HealthCheckService>();
        await using var client = await PbftClient.ConnectAsync(
            new() { Folder = folder, RequestTimeout = SafetyNet.Limit },
            Cancelled
        );
        await WhenAsync(HealthStatus.Healthy);

        disk.FailsFlushOf = _ => !repaired.Wait(SafetyNet.Limit);
        var put = new KeyValueClient(client).PutAsync("key", new byte[1], cancellationToken: Cancelled);
        await WhenAsync(HealthStatus.Unhealthy);
        var report = await checks.CheckHealthAsync(Cancelled);
        var status = await FederationStatus.FetchAsync(
            founded.Current,
            TestMembers.Key("a/client"),
            dial: null,
            Cancelled
        );

        Assert.False(put.IsCompleted);
        Assert.Contains("has waited for its disk", report.Entries["pbft-ready"].Description, StringComparison.Ordinal);
        Assert.Equal(HealthStatus.Healthy, report.Entries["pbft-live"].Status); // a restart would not help
        var health = Assert.Single(status.Replicas).Health!;
        Assert.False(health.IsReady);
        Assert.True(health.Disk!.FlushWaitSeconds > Doctor.HungFlush.TotalSeconds);

        repaired.Set();
        await put;
        await WhenAsync(HealthStatus.Healthy);

        Task WhenAsync(HealthStatus expected) =>
            TestSilo.Eventually(async () =>
            {
                await Task.Delay(50, Cancelled);
                return (await checks.CheckHealthAsync(Cancelled)).Status == expected;
            });
    }
}
