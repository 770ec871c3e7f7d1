using System.Diagnostics.Metrics;
using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using OrleansPbft.Security;
using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests.Transport;

/// <summary>The client port of one silo of a federation, with TLS. Its one replica answers every request.</summary>
internal sealed class FederatedPort : IAsyncDisposable
{
    private readonly WebApplication _app;

    private FederatedPort(WebApplication app, FakeNode node)
    {
        _app = app;
        Node = node;
        Counted = new(app.Services.GetRequiredService<IMeterFactory>());
    }

    public FakeNode Node { get; }

    /// <summary>The TCP port on which the silo listens.</summary>
    public int Port => new Uri(_app.Urls.Single()).Port;

    public CountedMeasurements Counted { get; }

    public static async Task<FederatedPort> StartAsync(
        LinkedCluster cluster,
        int replica,
        ClientAccess? access = null,
        KeyPair? keys = null,
        TimeProvider? time = null,
        int maxConnections = 2048,
        int? port = null
    )
    {
        var self = cluster.IdentityOf(replica, keys);
        var node = new FakeNode(cluster.Replicas, access, only: replica);
        var builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.ConfigureKestrel(kestrel =>
            kestrel.Listen(IPAddress.Loopback, port ?? self.Addresses[replica].Port, listen =>
                listen.UsePbftTls(() => self.Certificate, maxConnections)
            )
        );
        builder.Services.AddSingleton<TlsListenerFactory>().AddPbftTlsTransport();
        builder.Services.AddSingleton(time ?? TimeProvider.System);
        builder.Services.AddSingleton<IClientGateway>(node);
        builder.Services.AddPbftClientPort();
        var app = builder.Build();
        app.MapPbftClientPort();
        await app.StartAsync(TestContext.Current.CancellationToken).InTime();
        return new(app, node);
    }

    public async ValueTask DisposeAsync()
    {
        await _app.DisposeAsync();
        Counted.Dispose();
    }
}
