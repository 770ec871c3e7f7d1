using System.Diagnostics.CodeAnalysis;
using System.Net;
using System.Net.Security;
using System.Reflection;
using System.Security.Cryptography.X509Certificates;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Connections.Security;
using OrleansPbft.Gateway;
using OrleansPbft.Server.Tests.Support;
using OrleansPbft.Server.Tests.Transport;
using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests;

/// <summary>Orleans' ports stay on loopback, or need TLS that authenticates the caller.</summary>
public sealed class OrleansPortTests : IDisposable
{
    private const string Elsewhere = "192.0.2.1";

    private readonly MemberFolders _members = new(LinkedCluster.FreeAddresses(4));
    private readonly KeyPair _key = KeyPair.Create();

    public void Dispose()
    {
        _members.Dispose();
        _key.Dispose();
    }

    [Theory]
    [InlineData("127.0.0.1", 30000, "", "")]
    [InlineData(Elsewhere, 30000, "", "silos gateway")]
    [InlineData(Elsewhere, 0, "", "silos")]
    [InlineData(Elsewhere, 30000, "UseReplicaTls", "gateway")]
    [InlineData(Elsewhere, 0, "UseReplicaTls", "")]
    [InlineData(Elsewhere, 30000, "UseTls", "silos gateway")]
    [InlineData(Elsewhere, 30000, "UseSharedKeyTls", "")]
    [InlineData(Elsewhere, 30000, "UseSingleSiloClustering", "")]
    [InlineData(Elsewhere, 30000, "OrleansPorts", "")]
    [InlineData(Elsewhere, 30000, "ClientPort,HttpApi", "silos gateway")]
    public void A_plain_port_beyond_loopback_is_refused_unless_it_was_opened(
        string address,
        int gateway,
        string choice,
        string refused
    )
    {
        using var host = TestHost.BuildSilo(
            silo =>
            {
                silo.UseLocalhostClustering().ConfigureEndpoints(IPAddress.Parse(address), 11111, gateway);
                silo.AddPbftOrleansClusterMember(_members[0]);
                if (choice == "UseReplicaTls")
                    silo.UseReplicaTls();
                if (choice == "UseTls")
                    silo.UseTls(_key.Certificate);
                if (choice == "UseSharedKeyTls")
                    silo.UseSharedKeyTls(SaveKey());
                if (choice == "UseSingleSiloClustering")
                    silo.UseSingleSiloClustering()
                        .Configure<EndpointOptions>(static ports => ports.SiloListeningEndpoint = null);
            },
            TestHost.DefaultAccess + (choice.StartsWith("Use", StringComparison.Ordinal) ? "" : choice)
        );

        Assert.Equal(refused, PortsOf(FindProblems(host)));
    }

    [Theory]
    [InlineData("the system's authorities", false)]
    [InlineData("no certificate", false)]
    [InlineData("any certificate", false)]
    [InlineData("any valid certificate", false)]
    [InlineData("a pinned certificate, or none", false)]
    [InlineData("a pinned certificate", true)]
    [InlineData("a pinned root", true)]
    [InlineData("its own authority", true)]
    public void Orleans_own_TLS_counts_only_if_it_refuses_strangers(string admits, bool counts)
    {
        using var remote = Build(static silo => silo.ConfigureEndpoints(IPAddress.Parse(Elsewhere), 11111, 30000));
        using var guarded = Build(static silo => GatewayGuard.AddTo(silo.Services));

        var problems = FindProblems(remote);

        Assert.Equal(counts ? "" : "silos gateway", PortsOf(problems));
        Assert.Equal(counts ? "" : "gateway", PortsOf(FindProblems(guarded)));
        Assert.All(problems, static problem => Assert.Matches("does not authenticate.* UseSharedKeyTls", problem));

        IHost Build(Action<ISiloBuilder> listen) =>
            TestHost.BuildSilo(
                silo => listen(silo.UseLocalhostClustering().WithoutPbftReplica().UseTls(_key.Certificate, Configure)),
                TestHost.DefaultAccess
            );

        void Configure(TlsOptions tls)
        {
            tls.RemoteCertificateMode = admits switch
            {
                "no certificate" => RemoteCertificateMode.NoCertificate,
                "a pinned certificate, or none" => RemoteCertificateMode.AllowCertificate,
                _ => RemoteCertificateMode.RequireCertificate,
            };
            if (admits == "any certificate")
                tls.AllowAnyRemoteCertificate();
            if (admits == "any valid certificate")
                tls.RemoteCertificateValidation = static (_, _, errors) => errors == SslPolicyErrors.None;
            if (admits.StartsWith("a pinned certificate", StringComparison.Ordinal))
                tls.RemoteCertificateValidation = (certificate, _, _) => _key.Certificate.Equals(certificate);
            if (admits == "a pinned root")
                tls.RemoteCertificateValidation = (_, chain, _) =>
                    _key.Certificate.Equals(chain!.ChainElements[^1].Certificate);
            if (admits == "its own authority")
                tls.OnAuthenticateAsServer = (_, handshake) =>
                    ((SslServerAuthenticationOptions)handshake.SslServerAuthenticationOptions).CertificateChainPolicy =
                        new()
                        {
                            TrustMode = X509ChainTrustMode.CustomRootTrust,
                            CustomTrustStore = { _key.Certificate },
                        };
        }
    }

    [Fact]
    public async Task The_guarded_gateway_refuses_TLS_whose_options_are_unknown()
    {
        using var host = TestHost.BuildSilo(
            static silo => GatewayGuard.AddTo(silo.UseLocalhostClustering().WithoutPbftReplica().Services),
            TestHost.DefaultAccess
        );
        Assert.Empty(FindProblems(host));
        SiloConnectionOptions.ISiloConnectionBuilderOptions ports = host
            .Services.GetRequiredService<IOptions<SiloConnectionOptions>>()
            .Value;
        var (gateway, isReached) = (new ConnectionBuilder(host.Services), false);
        ports.ConfigureGatewayInboundBuilder(gateway);
        gateway.Run(_ => Task.FromResult(isReached = true));
        var connection = new DefaultConnectionContext(); // not disposed, because its Abort goes on in another thread
        connection.Features.Set(DispatchProxy.Create<ITlsHandshakeFeature, UnknownTls>());

        await gateway.Build()(connection);

        Assert.False(isReached);
    }

    [Fact]
    public void A_shared_key_secures_the_gateway_and_leaves_the_silos_to_the_replicas_keys()
    {
        using var host = TestHost.BuildSilo(
            silo =>
                silo.UseLocalhostClustering()
                    .ConfigureEndpoints(IPAddress.Parse(Elsewhere), 11111, 30000)
                    .UseSharedKeyTls(SaveKey())
                    .AddPbftOrleansClusterMember(_members[0])
                    .UseReplicaTls(),
            TestHost.DefaultAccess
        );
        SiloConnectionOptions.ISiloConnectionBuilderOptions ports = host
            .Services.GetRequiredService<IOptions<SiloConnectionOptions>>()
            .Value;
        var outbound = new CountingBuilder(host.Services);

        ports.ConfigureSiloOutboundBuilder(outbound);

        Assert.Empty(FindProblems(host));
        Assert.Equal(2, outbound.Count); // one layer of TLS, and the PrimaryMonitor
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task The_guarded_gateway_admits_an_Orleans_client_with_TLS()
    {
        var (gateway, cancelled) = (TestPorts.Reserve(), TestContext.Current.CancellationToken);
        using var host = await TestHost.StartSiloAsync(silo =>
        {
            GatewayGuard.AddTo(silo.Services);
            silo.UseLocalhostClustering(TestPorts.Reserve(), gateway)
                .AddPbftLocalCluster()
                .UseTls(_key.Certificate, Trust);
        });
        using var client = await new HostBuilder()
            .UseOrleansClient(orleans => orleans.UseLocalhostClustering(gateway).UseTls(_key.Certificate, Trust))
            .StartAsync(cancelled);

        var cluster = await client.Services.GetRequiredService<IClusterClient>().GetGrain<IGatewayGrain>(0).Describe();

        Assert.Equal(host.Services.GetRequiredService<CurrentEpoch>().Cluster.Info.ToJson(), cluster);
        await client.StopAsync(cancelled);
        await host.StopAsync(cancelled);

        void Trust(TlsOptions tls)
        {
            tls.RemoteCertificateValidation = (certificate, _, _) => _key.Certificate.Equals(certificate);
            tls.OnAuthenticateAsClient = static (_, handshake) => handshake.TargetHost = "silo";
        }
    }

    [Theory]
    [InlineData("local cluster")]
    [InlineData("federation")]
    [InlineData("no replica")]
    public async Task Each_kind_of_silo_refuses_to_start_with_a_plain_port_on_all_addresses(string kind)
    {
        var refused = await Assert.ThrowsAsync<OptionsValidationException>(() =>
            TestHost.StartSiloAsync(
                silo =>
                {
                    silo.UseLocalhostClustering()
                        .Configure<EndpointOptions>(static ports =>
                            ports.SiloListeningEndpoint = new(IPAddress.Any, 0)
                        );
                    _ = kind switch
                    {
                        "local cluster" => silo.AddPbftLocalCluster(),
                        "federation" => silo.AddPbftFederationMember(_members[0]),
                        _ => silo.WithoutPbftReplica(),
                    };
                },
                TestHost.DefaultAccess
            )
        );

        Assert.Contains("Call UseReplicaTls()", Assert.Single(refused.Failures), StringComparison.Ordinal);
    }

    private static string[] FindProblems(IHost host)
    {
        var failure = Record.Exception(
            host.Services.GetServices<IConfigurationValidator>()
                .OfType<OrleansPortCheck>()
                .Single()
                .ValidateConfiguration
        );
        return failure is null ? [] : [.. Assert.IsType<OptionsValidationException>(failure).Failures];
    }

    private static string PortsOf(string[] problems) =>
        string.Join(' ', problems.Select(static problem => problem.Split(" listens")[0].Split(' ')[^1]));

    private string SaveKey()
    {
        var path = Path.Combine(_members[0], "orleans.pem");
        KeyFile.Save(path, _key);
        return path;
    }

    [SuppressMessage("Performance", "CA1852", Justification = "DispatchProxy derives from it.")]
    private class UnknownTls : DispatchProxy
    {
        protected override object? Invoke(MethodInfo? targetMethod, object?[]? args) => null;
    }

    private sealed record CountingBuilder(IServiceProvider ApplicationServices) : IConnectionBuilder
    {
        public int Count { get; private set; }

        public IConnectionBuilder Use(Func<ConnectionDelegate, ConnectionDelegate> middleware)
        {
            Count++;
            return this;
        }

        public ConnectionDelegate Build() => throw new NotSupportedException();
    }
}
