using System.Collections.Concurrent;
using System.Globalization;
using System.Net;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Testing;
using Orleans.Configuration;
using OrleansPbft.Admin;
using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests.Support;

/// <summary>Silos of an application in this process, with real sockets and the given clustering.</summary>
internal sealed class ClusteredSilos(Action<ISiloBuilder> clustering) : IAsyncDisposable, IFatalErrorHandler
{
    public const string ClusterName = "shop";

    private readonly ConcurrentDictionary<IHost, bool> _hosts = new();

    public MemberFolders Folders { get; } = new();

    /// <summary>Each reason for which Orleans would have aborted a silo's process.</summary>
    public ConcurrentQueue<string> Aborts { get; } = new();

    public static async Task<int> IncrementAsync(IHost silo)
    {
        var store = new KeyValueClient(silo.Services.GetRequiredService<IGrainFactory>().ClientOfGrain("caller"));
        var written = await store.IncrementAsync("visits", cancellationToken: TestContext.Current.CancellationToken);
        return int.Parse(written.Result.Value.Span, CultureInfo.InvariantCulture);
    }

    public static async Task<StatusDocument> WaitForStatusAsync(IHost silo, Func<StatusDocument, bool> condition)
    {
        var collector = silo.Services.GetRequiredService<StatusCollector>();
        StatusDocument status = null!;
        await TestSilo.Eventually(async () =>
        {
            await Task.Delay(50, TestContext.Current.CancellationToken); // each status costs a call to every silo
            return condition(status = await collector.ReadAsync(TestContext.Current.CancellationToken));
        });
        return status;
    }

    /// <summary>Starts the four members in turn, because Orleans backs off for seconds when silos join at once.</summary>
    public async Task<IHost[]> StartAllAsync(Action<int, ISiloBuilder>? configure = null)
    {
        List<IHost> hosts = [];
        foreach (var member in Enumerable.Range(0, 4))
            hosts.Add(await StartAsync(Folders[member], silo => configure?.Invoke(member, silo)));
        return [.. hosts];
    }

    /// <summary>Starts a silo, by default at a new address.</summary>
    public async Task<IHost> StartAsync(string folder, Action<ISiloBuilder>? configure = null)
    {
        var host = await TestHost.StartSiloAsync(silo =>
        {
            silo.ConfigureLogging(static logging => logging.SetMinimumLevel(LogLevel.Warning).AddFakeLogging());
            silo.Configure<ClusterOptions>(static cluster => cluster.ClusterId = cluster.ServiceId = ClusterName)
                .Configure<ClusterMembershipOptions>(static table =>
                    table.TableRefreshTimeout = TimeSpan.FromMilliseconds(250)
                )
                .ConfigureEndpoints(IPAddress.Loopback, TestPorts.Reserve(), gatewayPort: 0);
            clustering(silo);
            configure?.Invoke(silo);
            silo.AddPbftOrleansClusterMember(folder).Services.AddSingleton<IFatalErrorHandler>(this);
        });
        _hosts[host] = true;
        return host;
    }

    public async Task StopAsync(params IHost[] hosts)
    {
        foreach (var host in hosts)
        {
            _hosts.TryRemove(host, out _);
            await host.StopAndDisposeAsync();
        }
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var host in _hosts.Keys)
        {
            foreach (var entry in host.Services.GetRequiredService<FakeLogCollector>().GetSnapshot().TakeLast(20))
                TestContext.Current.TestOutputHelper?.WriteLine($"{entry.Timestamp:T} {entry.Message}");
            await ((IAsyncDisposable)host).DisposeAsync();
        }

        Folders.Dispose();
    }

    bool IFatalErrorHandler.IsUnexpected(Exception exception) => true;

    void IFatalErrorHandler.OnFatalException(object? sender, string? context, Exception? exception) =>
        Aborts.Enqueue($"{context} {exception}");
}
