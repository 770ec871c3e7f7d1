using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Testing;
using Orleans.Configuration;
using Orleans.Hosting.Kubernetes;
using OrleansPbft.Admin;
using OrleansPbft.Security;
using OrleansPbft.Server.Tests.Support;
using static OrleansPbft.Server.Tests.Support.ClusteredSilos;

namespace OrleansPbft.Server.Tests;

/// <summary>Replicas live with the names, the rows and the membership table that Orleans' hosting gives them.</summary>
[Trait("Category", "Long")]
public sealed class OrleansHostingTests : IAsyncDisposable
{
    private readonly List<TcpListener> _strangers = [];
    private readonly ClusteredSilos _silos;

    public OrleansHostingTests() => _silos = new(silo => silo.Services.AddSingleton<IMembershipTable>(Table));

    private string TablePath => Path.GetFullPath(Path.Combine(_silos.Folders[0], "..", "silos.json"));

    private MembershipFile Table => new(TablePath, ClusterName);

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task A_silo_keeps_its_name_and_starts_although_a_stranger_listens_at_its_old_address()
    {
        await AddStaleRowAsync("shop-0");

        var host = await _silos.StartAsync(_silos.Folders[0], static silo =>
            silo.Configure<Orleans.Configuration.SiloOptions>(static options => options.SiloName = "shop-0")
                .Configure<ClusterMembershipOptions>(static options =>
                    options.ProbeTimeout = TimeSpan.FromMilliseconds(100)
                )
        );

        var row = Assert.Single((await Table.ReadAll()).Members, static row => row.Item1.Status == SiloStatus.Active);
        Assert.Equal(("shop-0", AddressOf(host)), (row.Item1.SiloName, row.Item1.SiloAddress));
    }

    [Fact]
    public async Task A_second_silo_of_a_member_and_a_silo_of_another_cluster_are_refused()
    {
        using var others = new MemberFolders();
        var copy = CopyOf(_silos.Folders[0]);
        var first = AddressOf(await _silos.StartAsync(_silos.Folders[0]));

        await AssertRefusedAsync($"replica-0 is already running, at {first.Endpoint}", copy);
        await AssertRefusedAsync("has a different cluster file", others[1]);
        await AssertRefusedAsync("This silo seems to run already", copy, silo =>
            silo.ConfigureEndpoints(IPAddress.Loopback, first.Endpoint.Port, gatewayPort: 0)
        );

        Assert.Equal(SiloStatus.Active, (await Table.ReadRow(first)).Members[0].Item1.Status);
        Assert.Empty(_silos.Aborts);
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public Task A_starting_silo_is_refused_if_a_copy_of_its_member_becomes_active_first()
    {
        var copy = CopyOf(_silos.Folders[0]);
        return AssertRefusedAsync("replica-0 is already running", _silos.Folders[0], silo =>
            silo.AddStartupTask(
                (_, _) => Task.Run(() => _silos.StartAsync(copy), CancellationToken.None),
                ServiceLifecycleStage.BecomeActive - 1
            )
        );
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task A_table_that_was_restored_from_an_older_copy_is_reported()
    {
        var host = await _silos.StartAsync(_silos.Folders[0]);
        await ChangeTableAsync(path => File.Copy(path, path + ".old"));
        await _silos.StopAsync(await _silos.StartAsync(_silos.Folders[1]));

        await ChangeTableAsync(path => File.Move(path + ".old", path, overwrite: true));

        await WaitForWarningAsync(host, "its version has gone back");
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task After_the_table_is_lost_no_silo_is_safe_to_stop_and_a_restart_of_all_helps()
    {
        var hosts = await _silos.StartAllAsync();
        Assert.Equal(1, await IncrementAsync(hosts[0]));

        await ChangeTableAsync(File.Delete);

        var lost = await WaitForStatusAsync(hosts[0], static status =>
            status.FaultTolerance == 1
            && Doctor.Examine(status).Count(static finding => finding.Code == "membership-table") == 4
        );
        Assert.Empty(lost.SafeToStop);
        Assert.Equal(
            HealthStatus.Degraded,
            hosts[0].Services.GetRequiredService<HealthMonitor>().CheckReadiness().Status
        );
        await WaitForWarningAsync(hosts[0], "own row is missing");

        // Somebody restarts one silo nevertheless. The advice must be right on both sides.
        await _silos.StopAsync(hosts[3]);
        hosts[3] = await _silos.StartAsync(_silos.Folders[3]);
        foreach (var asked in hosts[2..])
        {
            var findings = Doctor.Examine(await WaitForStatusAsync(asked, static _ => true));
            var advice = string.Join(' ', findings.Select(static finding => finding.Remedy));
            Assert.Contains(findings, static finding => finding.Code == "unreachable");
            Assert.Contains("stop all silos", advice, StringComparison.Ordinal);
            Assert.DoesNotContain("firewall", advice, StringComparison.Ordinal);
        }

        await _silos.StopAsync(hosts);
        hosts = await _silos.StartAllAsync();
        Assert.Equal(2, await IncrementAsync(hosts[3]));
        await WaitForStatusAsync(hosts[0], static status => status.SafeToStop.Count == 4);
    }

    [Fact]
    [Trait("Category", "Nightly")] // waits for Orleans' default probes
    public async Task With_orleans_kubernetes_hosting_killed_pods_rejoin_at_new_addresses_and_all_stay_active()
    {
        string[] pods = ["shop-0", "shop-1", "shop-2", "shop-3"];
        await using var api = await StartKubernetesApiAsync(pods);
        foreach (var pod in pods)
            await AddStaleRowAsync(pod);

        var hosts = await _silos.StartAllAsync(
            (member, silo) =>
            {
                // The package takes these only from the environment, while the silo starts.
                Environment.SetEnvironmentVariable(KubernetesHostingOptions.PodNamespaceEnvironmentVariable, "default");
                Environment.SetEnvironmentVariable(KubernetesHostingOptions.PodNameEnvironmentVariable, pods[member]);
                silo.Configure<EndpointOptions>(static endpoints =>
                        endpoints.SiloListeningEndpoint = new(IPAddress.Loopback, endpoints.SiloPort)
                    )
                    .Configure<KubernetesHostingOptions>(options =>
                        options.GetClientConfiguration = () => new() { Host = api.Urls.Single() }
                    )
                    .UseKubernetesHosting();
            }
        );

        Assert.Equal(1, await IncrementAsync(hosts[0]));
        await WaitForStatusAsync(hosts[3], static status => status.SafeToStop.Count == 4);
        var active = (await Table.ReadAll()).Members.Where(static row => row.Item1.Status == SiloStatus.Active);
        Assert.Equal(pods, active.Select(static row => row.Item1.SiloName).Order(StringComparer.Ordinal));
        Assert.Empty(_silos.Aborts);
        await _silos.StopAsync(hosts);
    }

    public async ValueTask DisposeAsync()
    {
        await _silos.DisposeAsync();
        Environment.SetEnvironmentVariable(KubernetesHostingOptions.PodNamespaceEnvironmentVariable, null);
        Environment.SetEnvironmentVariable(KubernetesHostingOptions.PodNameEnvironmentVariable, null);
        _strangers.ForEach(static stranger => stranger.Dispose());
    }

    /// <summary>Starts a stand-in for Kubernetes' API server, in which the given pods always run.</summary>
    private static async Task<WebApplication> StartKubernetesApiAsync(string[] pods)
    {
        var labels = new Dictionary<string, string>
        {
            [KubernetesHostingOptions.ClusterIdLabel] = ClusterName,
            [KubernetesHostingOptions.ServiceIdLabel] = ClusterName,
        };
        var builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        var api = builder.Build();
        api.Urls.Add("http://127.0.0.1:0");
        api.MapGet("/api/v1/namespaces/default/pods/{name}", Describe);
        api.MapGet("/api/v1/namespaces/default/pods", async (bool? watch, CancellationToken aborted) =>
        {
            if (watch == true)
                await Task.Delay(Timeout.Infinite, aborted);
            return Results.Json(new { metadata = new { resourceVersion = "1" }, items = pods.Select(Describe) });
        });
        await api.StartAsync(TestContext.Current.CancellationToken);
        return api;

        object Describe(string name) => new { metadata = new { name, labels }, status = new { phase = "Running" } };
    }

    private static SiloAddress AddressOf(IHost silo) =>
        silo.Services.GetRequiredService<ILocalSiloDetails>().SiloAddress;

    private static string CopyOf(string folder)
    {
        var copy = Directory.CreateDirectory(folder + "-copy").FullName;
        foreach (var file in Directory.GetFiles(folder, "*", SearchOption.AllDirectories))
        {
            var target = new FileInfo(Path.Combine(copy, Path.GetRelativePath(folder, file)));
            target.Directory!.Create();
            File.Copy(file, target.FullName);
        }

        return copy;
    }

    private static Task WaitForWarningAsync(IHost silo, string text)
    {
        var log = silo.Services.GetRequiredService<FakeLogCollector>();
        return TestSilo.Eventually(() =>
            Task.FromResult(log.GetSnapshot().Any(entry => entry.Message.Contains(text, StringComparison.Ordinal)))
        );
    }

    private async Task AssertRefusedAsync(string reason, string folder, Action<ISiloBuilder>? configure = null)
    {
        var refused = await Assert.ThrowsAsync<CannotJoinException>(() => _silos.StartAsync(folder, configure));
        Assert.Contains(reason, refused.Message, StringComparison.Ordinal);
    }

    /// <summary>Adds the active row of a killed silo, at whose address another program now accepts connections.</summary>
    private async Task AddStaleRowAsync(string name)
    {
        var stranger = new TcpListener(IPAddress.Loopback, port: 0);
        _strangers.Add(stranger);
        stranger.Start();
        var killedAt = DateTime.UtcNow.AddMinutes(-3);
        var row = new MembershipEntry
        {
            SiloAddress = SiloAddress.New(
                (IPEndPoint)stranger.LocalEndpoint,
                SiloAddress.AllocateNewGeneration() - 180
            ),
            SiloName = name,
            HostName = name,
            Status = SiloStatus.Active,
            StartTime = killedAt,
            IAmAliveTime = killedAt,
        };
        Assert.True(await Table.InsertRow(row, (await Table.ReadAll()).Version.Next()));
    }

    /// <summary>Changes the table's file under its lock, so that no silo writes the old content back.</summary>
    private Task ChangeTableAsync(Action<string> change) =>
        TestSilo.Eventually(() =>
        {
            using var held = FileLock.TryAcquire(TablePath + ".lock");
            if (held is not null)
                change(TablePath);
            return Task.FromResult(held is not null);
        });
}
