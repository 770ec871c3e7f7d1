using System.Net;
using System.Net.Sockets;
using OrleansPbft.Client;
using OrleansPbft.ClientConsole.Tests.Support;
using OrleansPbft.Server.Tests.Support;
using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests.Transport;

/// <summary>HTTP proxies, load balancers and both families of addresses.</summary>
public sealed class NetworkTests : IDisposable
{
    private const string Password = "sesame";

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("orleanspbft-network-");
    private readonly LinkedCluster _cluster = new();

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    /// <summary>
    /// The member's address is 0.0.0.0. .NET refuses to dial that, and tinyproxy takes it for this machine. So whatever
    /// succeeds has passed the proxy.
    /// </summary>
    [Fact]
    [Trait("Category", "Nightly")]
    public async Task The_console_reaches_a_federation_through_a_proxy_and_still_checks_the_key()
    {
        Requires.Linux("connections to 0.0.0.0");
        var program = Requires.Program("tinyproxy", package: "tinyproxy-bin");
        var (port, proxyPort, closedPort) = (TestPorts.Reserve(), TestPorts.Reserve(), TestPorts.Reserve());
        await FoundAsync("right", $"0.0.0.0:{port}");
        await FoundAsync("other", $"0.0.0.0:{port}");
        await FoundAsync("forbidden", $"0.0.0.0:{closedPort}");
        await using var silo = await TestSilo.StartMemberAsync(PathOf("right/replica-0"));
        await File.WriteAllTextAsync(
            PathOf("proxy.conf"),
            $"Port {proxyPort}\nListen 127.0.0.1\nConnectPort {port}\nBasicAuth bank {Password}\n",
            Cancelled
        );
        await using var proxy = ProgramProcess.StartCommand(program, ["-d", "-c", PathOf("proxy.conf")]);
        await proxy.SaidAsync("Accepting connections");
        var through = ("HTTPS_PROXY", $"http://bank:{Password}@127.0.0.1:{proxyPort}");

        await SaysAsync("right", "put greeting hello", "greeting = hello", through);
        await SaysAsync("right", "doctor", "Nothing needs attention", through);
        await SaysAsync("right", "doctor", "cannot be reached", through, ("NO_PROXY", "0.0.0.0"));
        await SaysAsync("other", "doctor", "The certificate of replica 0", through);
        await SaysAsync(
            "forbidden",
            "doctor",
            $"proxy 'http://127.0.0.1:{proxyPort}/' failed with status code '403'",
            through
        );
        await SaysAsync(
            "right",
            "doctor",
            $"The proxy at 127.0.0.1:{closedPort} failed",
            ("HTTPS_PROXY", $"127.0.0.1:{closedPort}")
        );

        // Loopback is always dialled directly.
        await SaysAsync(null, $"status --endpoint {silo.Address}", "replica", ("ALL_PROXY", $"127.0.0.1:{closedPort}"));
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task A_member_with_a_name_and_its_monitoring_listen_on_both_families()
    {
        Assert.SkipUnless(Socket.OSSupportsIPv6, "The test needs IPv6.");
        var (port, monitoring) = (TestPorts.Reserve(), TestPorts.Reserve());
        await FoundAsync("named", $"member.invalid:{port}");
        await using var silo = await TestSilo.StartMemberAsync(
            PathOf("named/replica-0"),
            args: $"--Pbft:Monitoring:Urls=http://[::]:{monitoring}"
        );
        using var http = new HttpClient(new PinnedTls(pin: null, "the silo").CreateHandler(SafetyNet.Limit));

        foreach (var host in new[] { "127.0.0.1", "[::1]" })
        {
            Assert.NotEmpty(await http.GetStringAsync(new Uri($"https://{host}:{port}/v1/replicas/0"), Cancelled));
            Assert.NotEmpty(await http.GetStringAsync(new Uri($"http://{host}:{monitoring}/health/live"), Cancelled));
        }
    }

    [Theory]
    [InlineData("", "A load balancer's checks do that")]
    [InlineData("PROXY TCP4 192.0.2.1 192.0.2.2 50000 7000\r\n", "without the PROXY protocol")]
    [InlineData("\r\n\r\n\0\r\nQUIT\n!\u0011\0\f123412341212", "without the PROXY protocol")]
    public async Task A_silo_says_why_a_connection_has_ended_early(string sent, string cause)
    {
        await using var silo = await LinkedSilo.StartAsync(_cluster.IdentityOf(0));

        using (var caller = new TcpClient())
        {
            await caller.ConnectAsync(IPAddress.Loopback, _cluster.Addresses[0].Port, Cancelled);
            await caller.GetStream().WriteAsync(System.Text.Encoding.ASCII.GetBytes(sent), Cancelled);
        }

        Assert.Contains(cause, await silo.Log.LineAsync("ended before its first request"), StringComparison.Ordinal);
    }

    /// <summary>That is what a caller sees of a load balancer that sends the PROXY protocol.</summary>
    [Fact]
    public async Task A_caller_is_told_of_load_balancers_only_if_its_handshake_gets_no_answer()
    {
        using var balancer = new TcpListener(IPAddress.Loopback, _cluster.Addresses[1].Port);
        balancer.Start();
        await using var silo = await LinkedSilo.StartAsync(_cluster.IdentityOf(0));

        (await balancer.AcceptSocketAsync(Cancelled)).Dispose();

        await silo.Log.LineAsync("must not send the PROXY protocol");
        var refused = await silo.Log.LineAsync($"replica 2 at {_cluster.Addresses[2]} cannot be reached");
        Assert.DoesNotContain("PROXY", refused, StringComparison.Ordinal);
    }

    public void Dispose()
    {
        _cluster.Dispose();
        _directory.Delete(recursive: true);
    }

    private string PathOf(string name) => Path.Combine(_directory.FullName, name);

    private async Task FoundAsync(string name, string address)
    {
        var run = await ConsoleRun.OfAsync(
            "keys",
            "init",
            "--replicas",
            "1",
            "--address",
            address,
            "--out",
            PathOf(name)
        );
        Assert.Equal("", run.Errors);
    }

    /// <summary>Runs the console as a process, because .NET reads the proxy's variables only once.</summary>
    private async Task SaysAsync(string? cluster, string line, string expected, params (string, string)[] environment)
    {
        string[] target = cluster is null ? [] : ["--config", PathOf($"{cluster}/client")];
        await using var console = ProgramProcess.Start("Console", [.. line.Split(' '), .. target], environment);
        await console.ExitAsync();

        var said = console.Output + console.Errors;
        Assert.True(said.Contains(expected, StringComparison.Ordinal), said);
        Assert.DoesNotContain(Password, said, StringComparison.Ordinal);
    }
}
