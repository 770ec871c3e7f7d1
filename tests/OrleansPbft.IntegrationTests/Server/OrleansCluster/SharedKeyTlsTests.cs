using System.IO.Pipelines;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Connections.Security;
using OrleansPbft.Gateway;
using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests;

/// <summary>With <c>UseSharedKeyTls</c>, only holders of the key reach Orleans.</summary>
public sealed class SharedKeyTlsTests : IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("orleanspbft-tls-");
    private readonly KeyPair _key = KeyPair.Create();

    public SharedKeyTlsTests() => KeyFile.Save(Shared, _key);

    private string Shared => PathOf("orleans.pem");

    public void Dispose()
    {
        _key.Dispose();
        _folder.Delete(recursive: true);
    }

    [Fact]
    public async Task Both_ports_admit_the_key_and_its_successor_and_nobody_else()
    {
        using KeyPair next = KeyPair.Create(),
            other = KeyPair.Create();
        KeyFile.Save(PathOf("orleans.next.pem"), next);
        using var host = TestHost.BuildSilo(silo => silo.UseLocalhostClustering().UseSharedKeyTls(Shared));
        SiloConnectionOptions.ISiloConnectionBuilderOptions ports = host
            .Services.GetRequiredService<IOptions<SiloConnectionOptions>>()
            .Value;

        foreach (
            var port in (Action<IConnectionBuilder>[])
                [ports.ConfigureSiloInboundBuilder, ports.ConfigureGatewayInboundBuilder]
        )
        {
            Assert.True(await ConnectsAsync(host, ports.ConfigureSiloOutboundBuilder, port));
            Assert.True(await ConnectsAsync(host, Showing(next), port));
            Assert.False(await ConnectsAsync(host, Showing(other), port));
            Assert.False(await ConnectsAsync(host, Showing(null), port));
        }

        var impostor = SiloTls.CreateOptions(() => other.Certificate, static _ => true);
        Assert.False(
            await ConnectsAsync(host, ports.ConfigureSiloOutboundBuilder, port => port.UseServerTls(impostor))
        );

        static Action<IConnectionBuilder> Showing(KeyPair? key) =>
            caller =>
                caller.UseClientTls(
                    new TlsOptions
                    {
                        LocalCertificate = key?.Certificate,
                        RemoteCertificateValidation = static (_, _, _) => true,
                        OnAuthenticateAsClient = static (_, handshake) => handshake.TargetHost = "silo",
                    }
                );
    }

    [Fact]
    public void A_missing_key_is_refused_and_not_made()
    {
        var path = PathOf("misspelt.pem");

        var refused = Assert.Throws<OptionsValidationException>(() =>
            TestHost.BuildSilo(silo => silo.UseSharedKeyTls(path))
        );

        Assert.Contains(path, refused.Message, StringComparison.Ordinal);
        Assert.False(File.Exists(path));
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task The_guarded_gateway_serves_only_an_Orleans_client_with_the_key()
    {
        var (gateway, cancelled) = (TestPorts.Reserve(), TestContext.Current.CancellationToken);
        using var other = KeyPair.Create();
        KeyFile.Save(PathOf("other.pem"), other);
        KeyFile.Save(PathOf("other.next.pem"), _key); // so that it is the silo that refuses
        using var host = await TestHost.StartSiloAsync(
            silo =>
            {
                GatewayGuard.AddTo(silo.Services);
                silo.UseLocalhostClustering(TestPorts.Reserve(), gateway).AddPbftLocalCluster().UseSharedKeyTls(Shared);
            },
            TestHost.DefaultAccess
        );
        using IHost client = BuildClient(Shared),
            stranger = BuildClient(PathOf("other.pem"));

        await client.StartAsync(cancelled);
        var cluster = await client.Services.GetRequiredService<IClusterClient>().GetGrain<IGatewayGrain>(0).Describe();

        Assert.Equal(host.Services.GetRequiredService<CurrentEpoch>().Cluster.Info.ToJson(), cluster);
        await Assert.ThrowsAnyAsync<OrleansException>(() => stranger.StartAsync(cancelled));
        await client.StopAsync(cancelled);
        await host.StopAsync(cancelled);

        IHost BuildClient(string keyFile) =>
            new HostBuilder()
                .UseOrleansClient(orleans =>
                    orleans
                        .UseLocalhostClustering(gateway)
                        .UseConnectionRetryFilter(static (_, _) => Task.FromResult(false))
                        .UseSharedKeyTls(keyFile)
                )
                .Build();
    }

    /// <summary>Joins the middleware of two sides in memory. True if each lets the connection through to Orleans.</summary>
    private static async Task<bool> ConnectsAsync(
        IHost host,
        Action<IConnectionBuilder> caller,
        Action<IConnectionBuilder> port
    )
    {
        var (up, down) = (new Pipe(), new Pipe());
        var (callerEnded, portEnded) = (new TaskCompletionSource(), new TaskCompletionSource());
        return await Task.WhenAll(
                RunAsync(caller, new(down.Reader, up.Writer), callerEnded, portEnded.Task),
                RunAsync(port, new(up.Reader, down.Writer), portEnded, callerEnded.Task)
            )
            .InTime()
            is [true, true];

        async Task<bool> RunAsync(
            Action<IConnectionBuilder> configure,
            Wire wire,
            TaskCompletionSource handshake,
            Task peer
        )
        {
            var (builder, isReached) = (new ConnectionBuilder(host.Services), false);
            configure(builder);
            builder.Run(_ =>
            {
                isReached = true;
                handshake.SetResult();
                return peer;
            });
            await using var connection = new DefaultConnectionContext { Transport = wire };
            await builder.Build()(connection);
            await wire.Output.CompleteAsync();
            handshake.TrySetResult();
            return isReached;
        }
    }

    private string PathOf(string name) => Path.Combine(_folder.FullName, name);

    private sealed record Wire(PipeReader Input, PipeWriter Output) : IDuplexPipe;
}
