using System.Globalization;
using System.Net;
using System.Net.Sockets;
using OrleansPbft.Client;
using OrleansPbft.Cryptography;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>
/// Four silos with a replica each, in a folder of their own: a federation, with one process for each organisation, or
/// one Orleans cluster.
/// </summary>
internal sealed class Federation : IAsyncDisposable
{
    public const int Replicas = 4;

    /// <summary>Short time-outs, so that view changes happen within a test's time.</summary>
    public static readonly string[] Quick =
    [
        "--Pbft:RequestTimeout=00:00:01",
        "--Pbft:ViewChangeTimeout=00:00:01",
        "--Pbft:MaxViewChangeTimeout=00:00:05",
        "--Pbft:Links:MaxReconnectAfter=00:00:01",
        "--Pbft:Links:MaxSilence=00:00:02",
    ];

    /// <summary>
    /// Options for <c>keys init</c>: a small window, so that checkpoints and state transfers are frequent.
    /// </summary>
    public static readonly string[] SmallWindow = ["--option", "CheckpointInterval=8", "--option", "LogWindow=16"];

    private readonly Dictionary<int, ProgramProcess> _silos = [];
    private CheckedLoad? _load;

    private Federation(string folder) => Folder = folder;

    public string Folder { get; }

    /// <summary>The program that each silo runs.</summary>
    public string Program { get; set; } = "Silo";

    /// <summary>The settings with which every silo is started.</summary>
    public string[] Settings { get; init; } = [];

    /// <summary>The environment variables of every silo and of the console.</summary>
    public (string Name, string Value)[] Environment { get; init; } = [];

    /// <summary>The network between all processes; null if they reach each other directly.</summary>
    public Network? Network { get; private set; }

    /// <summary>The replicas, and the addresses on which they really listen.</summary>
    public ClusterFile File { get; private set; } = null!;

    /// <summary>
    /// The addresses of the HTTP APIs, if the silos are one Orleans cluster. Clients and the console use these. Null
    /// for a federation.
    /// </summary>
    public Uri[]? Silos { get; private init; }

    /// <summary>The process of a replica's silo.</summary>
    public ProgramProcess this[int replica] => _silos[replica];

    /// <summary>Makes keys, and starts all silos except those left out.</summary>
    public static async Task<Federation> StartAsync(params int[] without)
    {
        var federation = await CreateAsync();
        await federation.StartAllAsync(without);
        return federation;
    }

    /// <summary>Makes keys, but starts nothing.</summary>
    /// <param name="keys">More options for <c>keys init</c>.</param>
    /// <param name="settings">The settings with which every silo is started.</param>
    /// <param name="environment">The environment variables of every silo and of the console.</param>
    /// <param name="isProxied">Whether the test puts a <see cref="Network"/> between all processes.</param>
    /// <param name="isOneOrleansCluster">Whether the silos are one Orleans cluster, and no federation.</param>
    /// <param name="program">The program that each silo runs.</param>
    public static async Task<Federation> CreateAsync(
        string[]? keys = null,
        string[]? settings = null,
        bool isProxied = false,
        (string Name, string Value)[]? environment = null,
        bool isOneOrleansCluster = false,
        string program = "Silo"
    )
    {
        var folder = Path.Combine(Directory.CreateTempSubdirectory("orleanspbft-federation-").FullName, "cluster");
        var (port, httpPort) = FreePorts();
        if (isOneOrleansCluster)
        {
            var gateways = FreeRange(httpPort + 4);
            keys = ["--access", "Open", .. keys ?? []];
            settings =
            [
                "--Pbft:Silos:File=../silos.json",
                $"--Pbft:Silos:GatewayPortOffset={Text(gateways - port)}",
                .. settings ?? [],
            ];
        }

        var (exitCode, output) = await RunAsync([
            "keys",
            "init",
            "--out",
            folder,
            "--port",
            Text(port),
            "--http-port",
            Text(httpPort),
            .. keys ?? [],
        ]);
        Assert.True(exitCode == 0, output);
        var federation = new Federation(folder)
        {
            Program = program,
            Settings = settings ?? [],
            Environment = environment ?? [],
            File = ClusterFile.Load(Path.Combine(folder, ConfigFolder.Cluster)),
            Silos = isOneOrleansCluster
                ?
                [
                    .. Enumerable
                        .Range(httpPort, Replicas)
                        .Select(static port => new Uri($"http://127.0.0.1:{Text(port)}")),
                ]
                : null,
        };
        if (isProxied)
        {
            federation.Network = new(federation.File);
            for (var i = 0; i < Replicas; i++)
                federation.GiveFile($"replica-{i}", i);
            federation.GiveFile("client", Network.Clients);
        }

        return federation;
    }

    /// <summary>
    /// The first ports of two ranges of four free ports. If another process takes one of them first, the test fails. It
    /// never passes wrongly.
    /// </summary>
    public static (int Port, int HttpPort) FreePorts()
    {
        var first = FreeRange(21_000 + (Random.Shared.Next(1_400) * 8)); // tests run in parallel
        return (first, FreeRange(first + 4));
    }

    public string PathOf(params string[] names) => Path.Combine([Folder, .. names]);

    /// <summary>The folder of a replica's journal.</summary>
    public string JournalOf(int replica) => PathOf($"replica-{replica}", "journal", $"replica-{replica}");

    /// <summary>Starts the silo of a replica, and waits until it serves.</summary>
    public Task StartAsync(int replica, params string[] settings) => ServingAsync([Begin(replica, settings)]);

    /// <summary>Starts all silos that do not run.</summary>
    public Task StartAllAsync(params int[] without) =>
        ServingAsync([
            .. Enumerable
                .Range(0, Replicas)
                .Where(i => !without.Contains(i) && !_silos.ContainsKey(i))
                .Select(i => Begin(i)),
        ]);

    /// <summary>Starts one more process as the silo of a replica. It may refuse to serve.</summary>
    public ProgramProcess BeginAnother(int replica, params string[] settings) =>
        ProgramProcess.Start(
            Program,
            ["--replica", Text(replica), "--config", PathOf($"replica-{replica}"), .. Settings, .. settings],
            Environment
        );

    /// <summary>Kills a silo, so that it can not say anything more.</summary>
    public async Task KillAsync(int replica)
    {
        Assert.True(_silos.Remove(replica, out var silo));
        await silo.DisposeAsync();
    }

    /// <summary>Kills a silo and wipes its journal, as if its disk were lost. Its keys survive.</summary>
    public async Task LoseDiskAsync(int replica)
    {
        await KillAsync(replica);
        Directory.Delete(PathOf($"replica-{replica}", "journal"), recursive: true);
    }

    /// <summary>Kills all running silos at once.</summary>
    public Task KillAllAsync() => Task.WhenAll(_silos.Keys.ToArray().Select(KillAsync));

    /// <summary>Runs the console as the first client, against all silos.</summary>
    public Task<(int ExitCode, string Output)> AskAsync(params string[] arguments) =>
        RunInAsync(
            Environment,
            [
                .. arguments,
                .. Silos is null
                    ? ["--config", PathOf("client")]
                    : new[] { "--endpoint", Silos[_silos.Keys.Min()].ToString() },
                "--timeout",
                "50",
            ]
        );

    /// <summary>Runs the console.</summary>
    public static Task<(int ExitCode, string Output)> RunAsync(params string[] arguments) => RunInAsync([], arguments);

    private static async Task<(int ExitCode, string Output)> RunInAsync(
        (string Name, string Value)[] environment,
        string[] arguments
    )
    {
        await using var client = ProgramProcess.Start("Client", arguments, environment);
        var exitCode = await client.ExitAsync();
        return (exitCode, client.Output + client.Errors);
    }

    /// <summary>The operator's HTTP API of one silo.</summary>
    public async Task<HttpClient> ApiOfAsync(int replica)
    {
        var line = await _silos[replica].LineAsync("  HTTP API");
        return new()
        {
            BaseAddress = new(
                new Uri(line.Split(' ', StringSplitOptions.RemoveEmptyEntries)[^1]).GetLeftPart(UriPartial.Authority)
            ),
            Timeout = SafetyNet.Limit,
        };
    }

    /// <summary>Starts clients that increment and write, and that remember what they are told.</summary>
    public CheckedLoad BeginLoad(int clients = 4)
    {
        var keys = KeyFile.Load(PathOf("client", ConfigFolder.ClientKey));
        if (Silos is not null)
        {
            var options = new WebSocketTransportOptions
            {
                OtherSilos = Silos[1..],
                MaxReconnectAfter = TimeSpan.FromSeconds(1),
            };
            return _load = new(new(Silos[0], new(File.Membership, File.Options, File.Service), options), keys, clients);
        }

        return _load = new(
            new(
                ClusterFile.Load(PathOf("client", ConfigFolder.Cluster)),
                keys,
                new() { MaxReconnectAfter = TimeSpan.FromSeconds(1) }
            ),
            keys,
            clients
        );
    }

    /// <summary>The status of every replica, asked directly and not through <see cref="Network"/>.</summary>
    public Task<StatusDocument> StatusAsync() =>
        Silos is null
            ? StatusDocument.FetchAsync(File, TestContext.Current.CancellationToken)
            : StatusDocument.FetchAsync(Silos[_silos.Keys.Min()], TestContext.Current.CancellationToken);

    /// <summary>Waits until a replica works and has executed what the others have executed by now.</summary>
    public async Task CaughtUpAsync(int replica)
    {
        long? goal = null;
        await Poll.UntilNoneAsync(async () =>
        {
            var replicas = (await StatusAsync()).Replicas;
            goal ??= replicas.Max(static one => one.LastExecuted);
            var it = replicas[replica];
            return it.State == "Normal" && it.LastExecuted >= goal
                ? null
                : $"replica {replica} is {it.State} at {it.LastExecuted}, not at {goal}.\n{Logs()}";
        });
    }

    /// <summary>Waits until all replicas work and are in one state. No client may be sending requests.</summary>
    public Task SettledAsync() =>
        Poll.UntilNoneAsync(async () =>
        {
            var replicas = (await StatusAsync()).Replicas;
            return
                replicas.All(static one => one.State == "Normal")
                && replicas.DistinctBy(static one => one.StateDigest).Count() == 1
                ? null
                : "the replicas are not in one state: "
                    + string.Join(
                        "; ",
                        replicas.Select(static one =>
                            $"{one.Id} {one.State} view {one.View} at {one.LastExecuted} d:{one.StateDigest}"
                        )
                    )
                    + "\n"
                    + Logs();
        });

    /// <summary>
    /// Ends the load, and asserts that nothing was lost or executed twice and that all replicas reach one state.
    /// </summary>
    public async Task<LoadReport> EndAsync(CheckedLoad load)
    {
        var report = await load.EndAsync();
        Assert.True(report.Problems.Count == 0, $"{report}\n{string.Join('\n', report.Problems)}\n{Logs()}");
        await SettledAsync();
        return report;
    }

    /// <summary>The last lines that each running silo wrote.</summary>
    public string Logs() =>
        string.Join(
            '\n',
            _silos
                .OrderBy(static silo => silo.Key)
                .Select(static silo =>
                    $"-- silo {silo.Key}\n{string.Join('\n', silo.Value.Output.Split('\n').TakeLast(25))}{silo.Value.Errors}"
                )
        );

    public async ValueTask DisposeAsync()
    {
        foreach (var silo in _silos.Values)
            await silo.DisposeAsync();
        if (Network is not null)
            await Network.DisposeAsync();
        Directory.Delete(Path.GetDirectoryName(Folder)!, recursive: true);
    }

    private void GiveFile(string folder, int sender) =>
        System.IO.File.WriteAllText(PathOf(folder, ConfigFolder.Cluster), Network!.FileOf(sender, File).ToJson());

    private ProgramProcess Begin(int replica, params string[] settings) =>
        _silos[replica] = BeginAnother(replica, settings);

    /// <summary>
    /// Waits until silos serve. The load is light meanwhile: it would take most of the processor time that they need to
    /// start.
    /// </summary>
    private async Task ServingAsync(ProgramProcess[] started)
    {
        _load?.IsLight = true;
        foreach (var silo in started)
            await silo.LineAsync("Serving.");
        _load?.IsLight = false;
    }

    private static int FreeRange(int from)
    {
        for (var first = from; first < 60_000; first += 4)
        {
            if (Enumerable.Range(first, 4).All(IsFree))
                return first;
        }

        throw new InvalidOperationException("There are no four free ports in a row.");
    }

    private static bool IsFree(int port)
    {
        try
        {
            using var listener = new TcpListener(IPAddress.Loopback, port);
            listener.Start();
            return true;
        }
        catch (SocketException)
        {
            return false;
        }
    }

    private static string Text(int number) => number.ToString(CultureInfo.InvariantCulture);
}
