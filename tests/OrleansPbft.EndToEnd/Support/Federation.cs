using System.Text.Json;
using OrleansPbft.Admin;
using OrleansPbft.Client;
using OrleansPbft.Security;
using OrleansPbft.Services;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>
/// Four silos with a replica each, in a folder of their own: a federation, with one process for each organisation, or
/// one Orleans cluster. More members can join.
/// </summary>
internal sealed class Federation : FederationRig<ProgramProcess>, IAsyncDisposable
{
    public const int Replicas = 4;

    /// <summary>Short time-outs, so that view changes happen within a test's time.</summary>
    public static readonly string[] Quick =
    [
        "--Pbft:RequestTimeout=00:00:01",
        "--Pbft:ViewChangeTimeout=00:00:01",
        "--Pbft:MaxViewChangeTimeout=00:00:05",
    ];

    /// <summary>
    /// Options for <c>keys init</c>: a small window, so that checkpoints and state transfers are frequent.
    /// </summary>
    public static readonly string[] SmallWindow = ["--option", "CheckpointInterval=8", "--option", "LogWindow=16"];

    private const int MaxMembers = 12;

    private readonly bool _isOneOrleansCluster;
    private CheckedLoad? _load;

    private Federation(bool isOneOrleansCluster)
        : base(
            Directory.CreateTempSubdirectory("orleanspbft-federation-").FullName,
            Replicas,
            FreePorts().Port,
            MaxMembers
        ) => _isOneOrleansCluster = isOneOrleansCluster;

    /// <summary>The program that each silo runs.</summary>
    public string Program { get; set; } = "Silo";

    /// <summary>Chooses the program of a member's silo at each start, in place of <see cref="Program"/>.</summary>
    public Func<int, string>? ProgramOf { get; set; }

    /// <summary>The environment variables of every silo and of the console.</summary>
    public (string Name, string Value)[] Environment { get; init; } = [];

    /// <summary>Chooses the environment variables of a member's silo, in place of <see cref="Environment"/>.</summary>
    public Func<int, (string Name, string Value)[]>? EnvironmentOf { get; set; }

    /// <summary>The command through which a member's silo is started; empty to start it directly.</summary>
    public Func<int, string[]> Launcher { get; set; } = static _ => [];

    /// <summary>The network between all processes; null if they reach each other directly.</summary>
    public Network? Network { get; private set; }

    /// <summary>The founding document.</summary>
    public ClusterFile File { get; private set; } = null!;

    /// <summary>
    /// The addresses of the HTTP APIs, if the silos are one Orleans cluster. Clients and the console use these. Null
    /// for a federation.
    /// </summary>
    public Uri[]? Silos => IsOneOrleansCluster ? [.. Enumerable.Range(0, MaxMembers).Select(EndpointOf)] : null;

    protected override bool IsOneOrleansCluster => _isOneOrleansCluster;

    protected override bool IsProxied => Network is not null;

    /// <summary>Makes keys, and starts all silos except those left out.</summary>
    public static async Task<Federation> CreateAndStartAsync(params int[] without)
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
        if (isProxied)
            Requires.Linux("/proc, which tells the proxies who has connected");
        var federation = new Federation(isOneOrleansCluster)
        {
            Program = program,
            Settings = settings ?? [],
            Environment = environment ?? [],
        };
        await federation.CreateKeysAsync(keys ?? []);
        federation.File = ClusterFile.Load(federation.PathOf(ConfigFolder.Cluster));
        if (isProxied)
            federation.Network = new(federation.PortOf(0), federation.HiddenPortOf(0), replica =>
                federation.Find(replica)?.Id
            );
        return federation;
    }

    /// <summary>Reserves a federation's ports. Returns the first port for members, and the first for HTTP.</summary>
    public static (int Port, int HttpPort) FreePorts()
    {
        var first = TestPorts.Reserve(3 * MaxMembers);
        return (first, first + MaxMembers);
    }

    /// <summary>Adds options to a command line of the console, before a <c>--</c> that ends its options.</summary>
    public static string[] AddOptions(string[] arguments, string[] options)
    {
        var end = arguments.Contains("--") ? Array.IndexOf(arguments, "--") : arguments.Length;
        return [.. arguments[..end], .. options, .. arguments[end..]];
    }

    /// <summary>A member's JournalDirectory.</summary>
    public string JournalOf(int replica) => PathOf($"replica-{replica}", "journal");

    /// <summary>
    /// Kills a silo and wipes its journal directory, as if its disk were lost. Of the member's keys, only the voting
    /// key is lost.
    /// </summary>
    public async Task LoseDiskAsync(int replica)
    {
        await KillAsync(replica);
        Directory.Delete(JournalOf(replica), recursive: true);
    }

    /// <summary>Runs the console as the first client, against all silos.</summary>
    public Task<(int ExitCode, string Output)> AskAsync(params string[] arguments) =>
        RunInAsync(
            Environment,
            [
                .. arguments,
                .. Silos is null
                    ? ["--config", PathOf("client")]
                    : new[] { "--endpoint", Silos[Running[0]].ToString() },
                "--timeout",
                "50",
            ]
        );

    /// <summary>Runs the console as the administrator of a member, and asserts that it succeeds. Returns its JSON.</summary>
    public async Task<JsonElement> AdministerAsync(int member, params string[] arguments)
    {
        var folder = FolderOf(member);
        string[] target = Silos is null
            ? ["--config", folder]
            : ["--endpoint", Silos[Running.Contains(member) ? member : Running[0]].ToString()];
        string[] own = Silos is null || arguments[0] == "backup" ? [] : ["--folder", folder];
        await using var console = ProgramProcess.Start(
            "Client",
            AddOptions(arguments, [.. target, .. own, "--timeout", "50", "--json"]),
            Environment
        );
        Assert.True(
            await console.ExitAsync() == 0,
            $"{string.Join(' ', arguments)}: {console.Output}{console.Errors}\n{Logs()}"
        );
        return JsonElement.Parse(console.Output);
    }

    /// <summary>Has the first member propose a change and the others approve it, and waits until it has taken effect.</summary>
    public async Task DecideAsync(int[] quorum, params string[] proposal)
    {
        var epoch = Newest().Current.Epoch;
        var id = (await AdministerAsync(quorum[0], proposal)).GetProperty("id").GetString()!;
        foreach (var member in quorum[1..])
            await AdministerAsync(member, "members", "approve", id);
        await this[quorum[^1]].SaidAsync($"epoch {epoch + 1}");
        await Poll.UntilNoneAsync(async () => Newest().Current.Epoch > epoch ? null : "no folder has the new epoch");
    }

    /// <summary>Makes the keys of one more member. Returns its public file.</summary>
    public async Task<string> PrepareMemberAsync(int member, string host = "127.0.0.1")
    {
        var folder = FolderOf(member);
        await RunConsoleAsync([
            "keys",
            "member",
            $"--name=replica-{member}",
            $"--address={host}:{PortOf(member)}",
            $"--http-port={EndpointOf(member).Port}",
            $"--out={folder}",
            $"--cluster={Path.Combine(FolderOf(Running[^1]), ConfigFolder.Cluster)}",
        ]);
        return Path.Combine(folder, ConfigFolder.Member);
    }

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
        var line = await this[replica].LineAsync("  HTTP API");
        return new()
        {
            BaseAddress = new(
                new Uri(line.Split(' ', StringSplitOptions.RemoveEmptyEntries)[^1]).GetLeftPart(UriPartial.Authority)
            ),
            Timeout = SafetyNet.Limit,
        };
    }

    /// <summary>Starts clients that increment and write, and that remember what they are told.</summary>
    /// <param name="clients">How many there are.</param>
    /// <param name="options">By default they give up early, so that faults leave calls whose outcome is unknown.</param>
    public CheckedLoad BeginLoad(int clients = 4, PbftClientOptions? options = null)
    {
        var keys = KeyFile.Load(PathOf("client", ConfigFolder.ClientKey));
        return _load = new(Connect(keys), keys, clients, options ?? new() { RequestTimeout = TimeSpan.FromSeconds(5) });
    }

    /// <summary>Connects as a client that knows only the founding document, and where Orleans silos may be.</summary>
    public EpochFollower Connect(KeyPair keys)
    {
        var transport = new WebSocketTransportOptions { MaxReconnectAfter = TimeSpan.FromSeconds(1) };
        return Silos is null
            ? FederationTransport.Connect(File, keys, transport)
            : new ClusterTarget(new() { Endpoints = [.. Silos], Transport = transport }).Connect(new(File.Current));
    }

    /// <summary>The cluster, up to the newest epoch that a running silo has entered.</summary>
    public ClusterFile Newest() => NewestOf(Running);

    /// <summary>The cluster, up to the newest epoch in the folders of these members.</summary>
    public ClusterFile NewestOf(IEnumerable<int> members) =>
        members
            .Select(member => PathOf($"replica-{member}", ConfigFolder.Cluster))
            .Where(System.IO.File.Exists)
            .Aggregate(File, static (newest, path) => newest.Newest(ClusterFile.Load(path)));

    /// <summary>The status of every replica, in the newest epoch that a running silo has entered.</summary>
    public Task<StatusDocument> StatusAsync() =>
        Silos is null
            ? FederationStatus.FetchAsync(
                Newest().Current,
                keys: null,
                dial: null,
                TestContext.Current.CancellationToken
            )
            : StatusDocument.FetchAsync(Silos[Running[0]], TestContext.Current.CancellationToken);

    /// <summary>Waits until a replica works and has executed what the others have executed by now.</summary>
    public async Task CaughtUpAsync(int replica)
    {
        long? goal = null;
        await Poll.UntilNoneAsync(async () =>
        {
            var replicas = (await StatusAsync()).Replicas;
            goal ??= replicas.Max(static status => status.LastExecuted);
            var found = replicas.FirstOrDefault(status => status.Member == $"replica-{replica}");
            return found?.State == "Normal" && found.LastExecuted >= goal
                ? null
                : $"replica {replica} is {found?.State} at {found?.LastExecuted}, not at {goal}.\n{Logs()}";
        });
    }

    /// <summary>Waits until all replicas work and are in one state. No client may be sending requests.</summary>
    public Task SettledAsync() =>
        Poll.UntilNoneAsync(async () =>
        {
            var replicas = (await StatusAsync()).Replicas;
            return
                replicas.All(static replica => replica is { State: "Normal", StateDigest: not "" })
                && replicas.DistinctBy(static status => status.StateDigest).Count() == 1
                ? null
                : "the replicas are not in one state: "
                    + string.Join(
                        "; ",
                        replicas.Select(static status =>
                            $"{status.Id} {status.State} view {status.View} at {status.LastExecuted} d:{status.StateDigest}"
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
            Running.Select(replica =>
                $"-- silo {replica}\n{string.Join('\n', this[replica].Output.Split('\n').TakeLast(25))}{this[replica].Errors}"
            )
        );

    public async ValueTask DisposeAsync()
    {
        await KillAllAsync();
        if (Network is not null)
            await Network.DisposeAsync();
        Directory.Delete(Root, recursive: true);
    }

    protected override async Task<string> RunConsoleAsync(string[] arguments)
    {
        var (exitCode, output) = await RunAsync(arguments);
        Assert.True(exitCode == 0, output);
        return output;
    }

    protected override ProgramProcess Launch(int replica, string[] arguments) =>
        ProgramProcess.StartThrough(
            Launcher(replica),
            ProgramOf?.Invoke(replica) ?? Program,
            arguments,
            EnvironmentOf?.Invoke(replica) ?? Environment
        );

    protected override Task KillAsync(ProgramProcess silo) => silo.DisposeAsync().AsTask();

    /// <summary>
    /// Waits until silos serve. The load is light meanwhile: it would take most of the processor time that they need to
    /// start.
    /// </summary>
    protected override async Task WaitUntilServingAsync(int[] started)
    {
        _load?.IsLight = true;
        foreach (var replica in started)
            await this[replica].LineAsync("Serving.");
        _load?.IsLight = false;
    }
}
