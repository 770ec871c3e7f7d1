using System.Net;
using System.Net.Sockets;
using System.Net.WebSockets;
using OrleansPbft.Client;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>How a silo starts, refuses to start, handles misuse, and stops.</summary>
public sealed class ProcessTests(SharedSilos silos)
{
    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(ProgramProcess.Terminate, Traits = ["Category", "Nightly"])]
    [InlineData(ProgramProcess.Interrupt)]
    public async Task A_silo_prints_its_endpoints_and_stops_on_request(int signal)
    {
        await using var silo = await SiloProcess.StartAsync();
        var (_, status) = await silo.SendAsync(HttpMethod.Get, "/v1/status");

        silo.Process.Signal(signal);

        Assert.Equal(0, await silo.Process.ExitAsync());
        Assert.Empty(silo.Process.Errors);
        var said = silo.Process.Output;
        Assert.Contains(status.GetProperty("clusterId").GetString()!, said, StringComparison.Ordinal);
        Assert.Contains("n = 4, f = 1, quorum = 3", said, StringComparison.Ordinal);
        Assert.Contains($"{silo.Address}openapi/v1.json", said, StringComparison.Ordinal);
        Assert.Contains($"ws://{silo.Address.Authority}/pbft/v1/client", said, StringComparison.Ordinal);
        Assert.Contains(
            $"put greeting hello --endpoint http://{silo.Address.Authority}\n",
            said,
            StringComparison.Ordinal
        );
        Assert.DoesNotContain("fail:", said, StringComparison.Ordinal);
        // A successful start must not print log lines of the silo's libraries.
        Assert.DoesNotContain(" Orleans.", said, StringComparison.Ordinal);
        Assert.DoesNotContain("Polly", said, StringComparison.Ordinal);
    }

    /// <summary>
    /// Orleans always opens a port, and trusts whoever connects. So the silo must close those connections before
    /// Orleans reads from them.
    /// </summary>
    [Fact]
    public async Task Orleans_listens_only_on_loopback_and_closes_every_connection()
    {
        Requires.Linux("/proc");
        var silo = await silos.GetAsync();
        await silos.GetAsync(AccessTests.Elsewhere, $"Pbft__Http__Token={AccessTests.Token}"); // on the same machine
        var listening = await ListeningAsync(silo.Process.Id);

        Assert.All(listening, static address => Assert.Equal(IPAddress.Loopback, address.Address));
        var orleans = Assert.Single(listening, address => address.Port != silo.Address.Port);
        using var stranger = new TcpClient();
        await stranger.ConnectAsync(orleans, Cancelled);

        // The silo closes the connection without an answer.
        Assert.Equal(0, await stranger.GetStream().ReadAsync(new byte[1], Cancelled).AsTask().InTime());
        Assert.Equal(200, (await silo.SendAsync(HttpMethod.Get, "/health/ready")).Status);
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task A_silo_stops_although_clients_are_connected()
    {
        await using var silo = await SiloProcess.StartAsync();
        using var key = KeyPair.Create();
        await using var connection = await ClusterTarget.Silo(silo.Address).ConnectAsync(Cancelled);
        await using var client = connection.CreateClient(key);
        await new KeyValueClient(client).IncrementAsync("n", 1, Cancelled);

        silo.Process.Signal(ProgramProcess.Terminate);

        Assert.Equal(0, await silo.Process.ExitAsync());
    }

    [Fact]
    public async Task A_bad_configuration_is_refused_with_all_problems_at_once()
    {
        await using var silo = ProgramProcess.Start(
            "Silo",
            [
                "--Pbft:Replicas=3",
                "--Pbft:Service=Grains",
                "--Pbft:Http:MaxEventStreams=none",
                "--Pbft:ClientPort:MaxClientsPerConnection=0",
                "--replicas=4",
                "--Urls=here",
            ],
            ("Pbft__LogWindow", "5"),
            ("Pbft__Telemetry__SampleRatio", "2"),
            ("Logging__LogLevel__Default", "Loud"),
            ("Kestrel__Endpoints__X__Url", "http://0.0.0.0:0")
        );

        Assert.Equal(2, await silo.ExitAsync());
        Assert.Empty(silo.Output);
        foreach (
            var problem in (string[])
                [
                    "Replicas (3)",
                    "This program has no replicated grains. Start the silo that has them",
                    "Pbft:Http:MaxEventStreams ('none')",
                    "Pbft:ClientPort is not a setting",
                    "--Pbft:replicas",
                    "Urls ('here')",
                    "LogWindow (5)",
                    "SampleRatio (2)",
                    "Logging:LogLevel:Default ('Loud')",
                    "Kestrel:Endpoints",
                ]
        )
        {
            Assert.Single(silo.Errors.Split('\n'), line => line.Contains(problem, StringComparison.Ordinal));
        }
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task A_port_in_use_is_reported_in_one_line()
    {
        var first = await silos.GetAsync();
        await using var second = ProgramProcess.Start("Silo", [$"--Urls={first.Address}", SiloProcess.InMemory]);

        Assert.Equal(1, await second.ExitAsync());
        var line = Assert.Single(second.Errors.Split('\n', StringSplitOptions.RemoveEmptyEntries));
        Assert.Contains(first.Address.Authority, line, StringComparison.Ordinal);
        Assert.Contains("--Urls", line, StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task The_log_shows_text_from_strangers_in_one_line_and_escapes_it()
    {
        await using var silo = await SiloProcess.StartAsync(
            "--Logging:LogLevel:Microsoft.AspNetCore.Hosting=Information"
        );
        using var request = new HttpRequestMessage(HttpMethod.Post, "/v1/%1b%5b2J%0awarn:%20forged")
        {
            Content = new ByteArrayContent([]),
        };
        request.Content.Headers.TryAddWithoutValidation("Content-Type", "\e]0;pwned\a");

        using var response = await silo.Http.SendAsync(request, Cancelled);

        Assert.Contains(
            @"/v1/\u001b[2J\nwarn: forged - \u001b]0;pwned\u0007",
            await silo.Process.SaidAsync("Request starting"),
            StringComparison.Ordinal
        );
        Assert.DoesNotContain('\e', silo.Process.Output);
    }

    [Fact]
    public async Task Help_is_printed_without_starting_a_silo()
    {
        await using var silo = ProgramProcess.Start("Silo", ["--Pbft:Replicas=7", "--help"]);

        Assert.Equal(0, await silo.ExitAsync());
        Assert.Contains("--Pbft:Replicas=7", silo.Output, StringComparison.Ordinal);
    }

    [Theory]
    [Trait("Category", "Nightly")]
    [InlineData(1, 0, 1)]
    [InlineData(5, 1, 4)]
    [InlineData(7, 2, 5)]
    public async Task The_command_line_can_set_the_number_of_replicas(int n, int f, int quorum)
    {
        await using var silo = await SiloProcess.StartAsync($"--Pbft:Replicas={n}");

        var (status, put) = await silo.SendAsync(HttpMethod.Put, "/v1/kv/a", """{"value":"b"}""");

        Assert.Equal(200, status);
        Assert.True(put.GetProperty("replicas").GetArrayLength() >= f + 1);
        var (_, cluster) = await silo.SendAsync(HttpMethod.Get, "/v1/status");
        Assert.Equal(
            (n, f, quorum),
            (
                cluster.GetProperty("n").GetInt32(),
                cluster.GetProperty("f").GetInt32(),
                cluster.GetProperty("quorum").GetInt32()
            )
        );
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task A_request_without_a_quorum_in_time_gets_503()
    {
        // No answer can come within 100 ns. The request may still be executed, and the answer says so.
        await using var silo = await SiloProcess.StartAsync("--Pbft:ClientTimeout=00:00:00.0000001");

        var (status, problem) = await silo.SendAsync(HttpMethod.Put, "/v1/kv/a", """{"value":"b"}""");

        Assert.Equal((503, "no-quorum"), (status, problem.GetProperty("code").GetString()));
        Assert.True(problem.TryGetProperty("mayHaveExecuted", out _));
    }

    [Fact]
    public async Task Too_many_operations_at_once_get_429_and_a_time_to_retry_after()
    {
        await using var silo = await SiloProcess.StartAsync("--Pbft:Http:MaxOperationsInFlight=1");
        using var slow = await ConnectAsync(silo);
        await slow.GetStream()
            .WriteAsync(
                "PUT /v1/kv/a HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: 100\r\nExpect: 100-continue\r\n\r\n"u8.ToArray(),
                Cancelled
            );
        var goOn = new byte[25];
        await slow.GetStream().ReadExactlyAsync(goOn, Cancelled).AsTask().InTime();
        // The silo is now reading this request's body, so the request occupies the only slot.
        Assert.Equal("HTTP/1.1 100 Continue\r\n\r\n"u8.ToArray(), goOn);

        using var answer = await silo.Http.GetAsync("/v1/kv/b", Cancelled);

        Assert.Equal(HttpStatusCode.TooManyRequests, answer.StatusCode);
        Assert.NotNull(answer.Headers.RetryAfter?.Delta);
        Assert.Equal("application/problem+json", answer.Content.Headers.ContentType?.MediaType);
        Assert.Equal(200, (await silo.SendAsync(HttpMethod.Get, "/health/ready")).Status);
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task Idle_connections_are_limited_in_number_and_closed_after_a_while()
    {
        await using var silo = await SiloProcess.StartAsync(
            "--Pbft:Http:MaxConnections=16",
            "--Pbft:Http:KeepAliveTimeout=00:00:01"
        );
        var idle = new List<TcpClient>();
        for (var i = 0; i < 64; i++)
            idle.Add(await ConnectAsync(silo));

        // The silo closes all idle connections: those beyond the limit at once, and the others after a time-out.
        foreach (var connection in idle)
            Assert.Equal(0, await ReadToTheEndAsync(connection));

        Assert.Equal(200, await PutOnceThereIsRoomAsync(silo).InTime());
        idle.ForEach(static connection => connection.Dispose());
    }

    [Fact]
    public async Task Garbage_on_the_client_port_ends_its_own_connection_and_nothing_else()
    {
        var silo = await silos.GetAsync();
        using var key = KeyPair.Create();
        await using var connection = await ClusterTarget.Silo(silo.Address).ConnectAsync(Cancelled);
        await using var client = connection.CreateClient(key);
        var store = new KeyValueClient(client);
        await store.IncrementAsync("beside garbage", 1, Cancelled);

        using var hostile = new ClientWebSocket();
        hostile.Options.AddSubProtocol("orleans-pbft.client.v3");
        await hostile.ConnectAsync(new($"ws://{silo.Address.Authority}/pbft/v1/client"), Cancelled);
        var garbage = new byte[4096];
        new Random(1).NextBytes(garbage);
        await hostile.SendAsync(garbage, WebSocketMessageType.Binary, true, Cancelled);
        var end = await hostile.ReceiveAsync(new byte[256], Cancelled).InTime();

        Assert.Equal(WebSocketMessageType.Close, end.MessageType);
        var answer = await store.IncrementAsync("beside garbage", 1, Cancelled);
        Assert.Equal("2"u8.ToArray(), answer.Result.Value.ToArray());
        Assert.Equal(200, (await silo.SendAsync(HttpMethod.Get, "/health/ready")).Status);
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task A_silo_serves_and_stops_even_if_its_output_is_not_read()
    {
        await using var silo = await SiloProcess.StartAsync(
            [
                .. SiloProcess.Patient,
                "--Pbft:Telemetry:Console=true",
                "--Pbft:Telemetry:SampleRatio=1",
                "--Logging:LogLevel:Microsoft.AspNetCore=Information",
                "--Logging:Console:MaxQueueLength=16",
            ],
            [("DOTNET_ENVIRONMENT", "Development")]
        );
        silo.Process.StopReading();

        const int Writes = 500;
        for (var i = 0; i < Writes; i++)
            Assert.InRange((await silo.SendAsync(HttpMethod.Put, "/v1/kv/a", """{"value":"b"}""")).Status, 200, 201);
        silo.Process.Signal(ProgramProcess.Terminate);

        Assert.Equal(0, await silo.Process.ExitAsync());
        Assert.InRange(silo.Process.Output.AsSpan().Count("Request starting"), 1, Writes / 2);
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task The_profile_traces_prints_each_grain_and_phase_of_a_put_from_the_console()
    {
        var profiles = System.Text.Json.Nodes.JsonNode.Parse(
            File.ReadAllText(Path.Combine(Repository.Root, "silo/Properties/launchSettings.json"))
        );
        var variables = profiles!["profiles"]!["traces"]!["environmentVariables"]!.AsObject();
        await using var silo = await SiloProcess.StartAsync(
            [],
            [.. variables.Select(static variable => (variable.Key, $"{variable.Value}"))]
        );
        Assert.DoesNotContain("Activity.", silo.Process.Output, StringComparison.Ordinal);

        await using var console = ProgramProcess.Start("Client", ["put", "a", "b", "--endpoint", $"{silo.Address}"]);

        Assert.Equal(0, await console.ExitAsync());
        await Poll.UntilAsync(() =>
            Enumerable.Range(0, 4).All(replica => silo.Process.Output.Contains($"pbft.replica: {replica}\n"))
        );
        silo.Process.Signal(ProgramProcess.Terminate);
        Assert.Equal(0, await silo.Process.ExitAsync());
        string[] spans =
        [
            "ClientGrain relay KeyValueStore.Put",
            "LeaderGrain order",
            "ReplicaGrain pre-prepare",
            "ReplicaGrain prepare",
            "ReplicaGrain commit",
            "ReplicaGrain execute",
            "ReplicaGrain reply",
        ];
        foreach (var span in spans)
            Assert.Matches($@"Activity\.DisplayName: +{span}\n", silo.Process.Output);
    }

    /// <summary>Where a process listens: those of its open sockets that the system lists as listening.</summary>
    private static async Task<IPEndPoint[]> ListeningAsync(int process)
    {
        const string Listening = "0A";
        var sockets = Directory
            .EnumerateFileSystemEntries($"/proc/{process}/fd")
            .Select(static file => new FileInfo(file).LinkTarget)
            .ToHashSet();
        var table = await File.ReadAllLinesAsync($"/proc/{process}/net/tcp", Cancelled);
        return
        [
            .. from line in table.Skip(1)
            let fields = line.Split(' ', StringSplitOptions.RemoveEmptyEntries)
            where fields[3] == Listening && sockets.Contains($"socket:[{fields[9]}]")
            let address = fields[1].Split(':')
            select new IPEndPoint(Convert.ToUInt32(address[0], 16), Convert.ToInt32(address[1], 16)),
        ];
    }

    private static async Task<TcpClient> ConnectAsync(SiloProcess silo)
    {
        var connection = new TcpClient();
        await connection.ConnectAsync(silo.Address.Host, silo.Address.Port, Cancelled);
        return connection;
    }

    /// <summary>
    /// Retries a PUT until it is admitted, because a slot becomes free only a moment after its connection has ended.
    /// </summary>
    private static async Task<int> PutOnceThereIsRoomAsync(SiloProcess silo)
    {
        while (true)
        {
            try
            {
                return (await silo.SendAsync(HttpMethod.Put, "/v1/kv/a", """{"value":"b"}""")).Status;
            }
            catch (HttpRequestException)
            {
                await Task.Yield(); // refused, because the slot was not free yet
            }
        }
    }

    private static async Task<int> ReadToTheEndAsync(TcpClient connection)
    {
        var buffer = new byte[1];
        try
        {
            return await connection.GetStream().ReadAsync(buffer, Cancelled).InTime();
        }
        catch (IOException)
        {
            return 0; // a reset also ends the connection
        }
    }
}
