using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace OrleansPbft.Server.Tests;

public sealed class PredecessorCleanupTests : IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("orleanspbft-predecessors-");

    [Fact]
    public async Task Silos_that_restart_together_leave_none_of_their_old_rows_active_and_touch_no_other_row()
    {
        var table = new MembershipFile(Path.Combine(_folder.FullName, "silos.json"), "test");
        using var proxy = new TcpListener(IPAddress.Loopback, port: 0);
        proxy.Start();
        int[] ports = [1, 2, ((IPEndPoint)proxy.LocalEndpoint).Port]; // a proxy answers at the last silo's address
        var endpoints = Options.Create(new EndpointOptions { SiloListeningEndpoint = new(IPAddress.Loopback, 0) });
        SiloAddress[] others = [AddressOf(port: 1, generation: 3), AddressOf(port: 9, generation: 1)];
        foreach (var address in ports.Select(static port => AddressOf(port, generation: 1)).Concat(others))
        {
            var entry = new MembershipEntry
            {
                SiloAddress = address,
                SiloName = "silo",
                HostName = "host",
                Status = SiloStatus.Active,
            };
            Assert.True(await table.InsertRow(entry, (await table.ReadAll()).Version.Next()));
        }

        // Each silo asks for its address between reading and writing. So all read one version, and one write fails.
        using var haveRead = new Barrier(ports.Length);
        await Task.WhenAll(
            ports.Select(port =>
                Task.Run(() =>
                    new PredecessorCleanup(new RestartedSilo(port, haveRead), endpoints, table).StartingAsync(
                        TestContext.Current.CancellationToken
                    )
                )
            )
        );

        Assert.Equal(
            others,
            (await table.ReadAll())
                .Members.Where(static row => row.Item1.Status == SiloStatus.Active)
                .Select(static row => row.Item1.SiloAddress)
                .OrderBy(static address => address.Endpoint.Port)
        );
    }

    public void Dispose() => _folder.Delete(recursive: true);

    private static SiloAddress AddressOf(int port, int generation) =>
        SiloAddress.New(IPAddress.Loopback, port, generation);

    private sealed class RestartedSilo(int port, Barrier haveRead) : ILocalSiloDetails
    {
        private readonly Lazy<SiloAddress> _address = new(() =>
        {
            Assert.True(haveRead.SignalAndWait(OrleansPbft.Tests.SafetyNet.Limit));
            return AddressOf(port, generation: 2);
        });

        public string Name => "silo";

        public string ClusterId => "test";

        public string DnsHostName => "host";

        public SiloAddress SiloAddress => _address.Value;

        public SiloAddress GatewayAddress => SiloAddress;
    }
}
