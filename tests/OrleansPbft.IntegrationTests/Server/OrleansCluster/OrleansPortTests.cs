using System.Net;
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

/// <summary>Orleans' ports stay on loopback, or need TLS.</summary>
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
    [InlineData(Elsewhere, 30000, "UseTls", "")]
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
            },
            TestHost.DefaultAccess + (choice.StartsWith("Use", StringComparison.Ordinal) ? "" : choice)
        );

        var failure = Record.Exception(
            host.Services.GetServices<IConfigurationValidator>()
                .OfType<OrleansPortCheck>()
                .Single()
                .ValidateConfiguration
        );

        var problems = failure is null ? [] : Assert.IsType<OptionsValidationException>(failure).Failures;
        Assert.Equal(
            refused,
            string.Join(' ', problems.Select(static problem => problem.Split(" listens")[0].Split(' ')[^1]))
        );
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
}
