using System.Diagnostics;
using System.Net.Http.Json;
using System.Text.Json;
using System.Text.RegularExpressions;
using OrleansPbft.Admin;
using OrleansPbft.Tests;

namespace OrleansPbft.Benchmarks;

/// <summary>How the replicas of a <see cref="MeasuredCluster"/> run.</summary>
internal enum ClusterKind
{
    Federation,
    OrleansCluster,
    LocalInMemory,
    LocalWithJournals,
}

/// <summary>A cluster of real silo processes on loopback, by default a durable federation.</summary>
/// <remarks>
/// The launcher of the end-to-end tests is unfit for measuring: it runs only the current version, has the test
/// framework's time limits, and keeps .NET from optimizing hot code.
/// </remarks>
/// <param name="port">
/// Replica i is reached at port + i. Add 100 for its HTTP API, 200 for its listener behind a delaying relay, 300 for
/// its metrics, and 1,000 for its Orleans gateway.
/// </param>
internal sealed class MeasuredCluster(Checkout checkout, int replicas, int port) : IDisposable
{
    private readonly Workspace _workspace = new("federation");
    private readonly Process?[] _silos = new Process?[replicas];
    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false });

    private readonly List<TcpProxy> _relays = [];
    private LoadProcess? _load;

    public ClusterKind Kind { get; init; }

    /// <summary>The program that is both silo and load process for its grains; null for the key-value store.</summary>
    public BuiltProgram? Grains { get; init; }

    /// <inheritdoc cref="Workload.HasOrderedKeys"/>
    public bool HasOrderedKeys { get; init; }

    /// <summary>The one-way network delay that relays add between any two processes.</summary>
    public TimeSpan Delay { get; init; }

    /// <summary>Settings for the silos, as on their command line.</summary>
    public string[] Settings { get; init; } = [];

    public string ClientFolder => Path.Combine(Cluster, "client");

    public LoadProcess Load =>
        _load ??= new(_workspace.Start((Grains ?? checkout.Load).Command(Target)), _silos.OfType<Process>())
        {
            HasOrderedKeys = HasOrderedKeys,
        };

    /// <summary>The most memory that any silo has had resident since it started, in MiB.</summary>
    public double PeakMemory => PeakMemories.Max();

    /// <summary>The most memory that each silo has had resident since it started, in MiB.</summary>
    public double[] PeakMemories => ReadMiB(static silo => silo.PeakWorkingSet64);

    /// <summary>The memory that the largest silo has resident now, in MiB.</summary>
    public double Memory => ReadMiB(static silo => silo.WorkingSet64).Max();

    /// <summary>The size of the first replica's files, in MiB.</summary>
    public double Disk =>
        new DirectoryInfo(MemberOf(0))
            .GetFiles("*", SearchOption.AllDirectories)
            .Sum(static file => file.Exists ? file.Length : 0) / 1048576.0;

    /// <summary>The processor time that a silo has used so far, on average.</summary>
    public TimeSpan ProcessorTime =>
        TimeSpan.FromSeconds(_silos.OfType<Process>().Average(static silo => silo.TotalProcessorTime.TotalSeconds));

    private string Cluster => Path.Combine(_workspace.Folder, "cluster");

    private string Target => Kind == ClusterKind.Federation ? ClientFolder : $"{EndpointOf(0)}";

    /// <summary>Creates the cluster's keys, starts its silos, and waits until each silo answers.</summary>
    /// <param name="keyOptions">Further arguments for <c>pbft keys init</c>.</param>
    public async Task StartAsync(params string[] keyOptions)
    {
        if (Kind is ClusterKind.LocalInMemory or ClusterKind.LocalWithJournals)
        {
            Directory.CreateDirectory(MemberOf(0));
            await StartAsync(0, executed: 0);
            return;
        }

        for (var replica = 0; replica < replicas && Delay > TimeSpan.Zero; replica++)
        {
            _relays.Add(new(target: port + 200 + replica) { Delay = Delay });
            _relays[replica].Listen(port + replica);
        }

        await RunConsoleAsync([
            "keys",
            "init",
            "--replicas",
            $"{replicas}",
            "--out",
            Cluster,
            "--port",
            $"{port}",
            "--http-port",
            $"{port + 100}",
            .. keyOptions,
            .. Grains is not null ? ["--service", "Grains"] : Array.Empty<string>(),
            .. Kind == ClusterKind.OrleansCluster ? ["--access", "Open"] : Array.Empty<string>(),
        ]);
        await Task.WhenAll(Enumerable.Range(0, replicas).Select(replica => StartAsync(replica, executed: 0)));
    }

    /// <summary>Like <see cref="StartAsync(string[])"/>, for a federation with the <see cref="Workload.AuthorityKey"/>.</summary>
    public async Task StartWithAuthorityAsync(params string[] keyOptions)
    {
        using var authority = KeyPair.Create();
        var domain = checkout.HasDomains ? $"domain={Workload.Domain} member=replica-0 keys=" : "";
        await StartAsync([.. keyOptions, "--role-authority", $"{domain}{authority.ClientId}"]);
        var keyFile = Path.Combine(ClientFolder, Workload.AuthorityKey);
        KeyFile.Save(keyFile, authority);
        if (!checkout.HasDomains)
            await RunConsoleAsync(["--config", ClientFolder, "--timeout", "120", "keys", "allow", keyFile]);
    }

    /// <summary>Asks the first replica for the sizes of its state and its ledger.</summary>
    public async Task<StateStorageDocument> GetStorageAsync() =>
        (await StatusAsync(0))
            .GetProperty("health")
            .GetProperty("storage")
            .Deserialize<StateStorageDocument>(JsonSerializerOptions.Web)!;

    public Uri EndpointOf(int replica) => new($"http://127.0.0.1:{port + 100 + replica}");

    public async Task<int> FindPrimaryAsync()
    {
        var statuses = await Task.WhenAll(Enumerable.Range(0, replicas).Select(StatusAsync));
        return (int)(statuses.Max(static status => status.GetProperty("view").GetInt64()) % replicas);
    }

    /// <summary>Sends a silo a signal, by a name such as TERM.</summary>
    public Task SignalAsync(int replica, string signal) =>
        _workspace.RunAsync(new("kill", ["-s", signal, $"{_silos[replica]!.Id}"]));

    /// <summary>Confines all threads of the running silos to the cores with these numbers.</summary>
    public async Task PinAsync(int[] cores)
    {
        var list = string.Join(',', cores);
        foreach (var silo in _silos)
            await _workspace.RunAsync(new("taskset", ["--all-tasks", "--cpu-list", "--pid", list, $"{silo!.Id}"]));
    }

    /// <summary>Kills a silo if it still runs, starts it again, and waits until it has caught up.</summary>
    public async Task ReplaceAsync(int replica)
    {
        var next = await StatusAsync((replica + 1) % replicas);
        Kill(replica);
        await StartAsync(replica, next.GetProperty("lastExecuted").GetInt64());
    }

    /// <summary>Runs <c>pbft bench</c>, and returns the operations a second.</summary>
    public async Task<double> BenchAsync(params string[] options)
    {
        var report = await RunConsoleAsync(["--config", ClientFolder, "bench", "--json", .. options]);
        return JsonElement.Parse(report).GetProperty("operationsPerSecond").GetDouble();
    }

    /// <summary>
    /// Counts the view changes of all replicas, by cause. Silos serve the metrics for this count only in a cluster with
    /// a <see cref="Delay"/>.
    /// </summary>
    public async Task<Dictionary<string, int>> CountViewChangesAsync()
    {
        var pages = await Task.WhenAll(
            Enumerable
                .Range(0, replicas)
                .Select(replica => _http.GetStringAsync($"http://127.0.0.1:{port + 300 + replica}/metrics"))
        );
        return Regex
            .Matches(
                string.Concat(pages),
                "^pbft_view_changes_total.*cause=\"([^\"]*)\".*} ([1-9][0-9]*)",
                RegexOptions.Multiline
            )
            .GroupBy(static line => line.Groups[1].Value, static line => int.Parse(line.Groups[2].Value))
            .ToDictionary(static cause => cause.Key, static cause => cause.Sum());
    }

    /// <summary>
    /// Kills and restarts the last silo. Returns the seconds until that silo is back at its previous sequence number.
    /// </summary>
    public async Task<double> RestartAsync()
    {
        var executed = await ExecutedAsync(replicas - 1)
            ?? throw new InvalidOperationException("The silo does not answer.");
        Kill(replicas - 1);
        var clock = Stopwatch.StartNew();
        await StartAsync(replicas - 1, executed);
        return clock.Elapsed.TotalSeconds;
    }

    public void Dispose()
    {
        _workspace.Dispose();
        _relays.ForEach(static relay => relay.DisposeAsync().AsTask().Wait());
        _http.Dispose();
    }

    private double[] ReadMiB(Func<Process, long> bytesOf) => Array.ConvertAll(_silos, silo =>
        {
            silo!.Refresh();
            return bytesOf(silo) / 1048576.0;
        });

    private string MemberOf(int replica) => Path.Combine(Cluster, $"replica-{replica}");

    private Task<string> RunConsoleAsync(string[] arguments) =>
        _workspace.RunAsync(checkout.Console.Command(arguments));

    private string[] ArgumentsOf(int replica)
    {
        string[] local = [$"--Pbft:Replicas={replicas}", $"--Urls=http://127.0.0.1:{port + 100}"];
        // Old baselines keep journals only with Pbft:Durability. Newer versions refuse that setting.
        var hasDurability = File.ReadAllText(Path.Combine(checkout.Folder, "docs/reference/options.md"))
            .Contains("| `Durability` |", StringComparison.Ordinal);
        return Kind switch
        {
            ClusterKind.Federation => ["--config", MemberOf(replica)],
            ClusterKind.OrleansCluster => ["--config", MemberOf(replica), "--Pbft:Silos:File=../silos.json"],
            ClusterKind.LocalInMemory => local,
            _ when hasDurability => [.. local, $"--Pbft:JournalDirectory={Cluster}/data", "--Pbft:Durability=Sync"],
            _ => [.. local, $"--Pbft:JournalDirectory={Cluster}/data"],
        };
    }

    private async Task StartAsync(int replica, long executed)
    {
        string[] behindRelay =
        [
            $"--Pbft:Links:Listen=127.0.0.1:{port + 200 + replica}",
            $"--Pbft:Monitoring:Urls=http://127.0.0.1:{port + 300 + replica}",
        ];
        var command = (Grains ?? checkout.Silo).Command([
            .. ArgumentsOf(replica),
            .. Settings,
            .. _relays.Count > 0 ? behindRelay : [],
        ]);
        var silo = _silos[replica] = _workspace.Start(command);
        silo.OutputDataReceived += (_, line) =>
            File.AppendAllLines(Path.Combine(MemberOf(replica), "silo.log"), [line.Data ?? ""]);
        silo.BeginOutputReadLine();
        while (!(await ExecutedAsync(replica) >= executed))
        {
            if (silo.HasExited)
                throw new InvalidOperationException(
                    await File.ReadAllTextAsync(Path.Combine(MemberOf(replica), "silo.log"))
                );
            await Task.Delay(50);
        }
    }

    /// <summary>Asks a silo for its last sequence number; null if it does not listen yet.</summary>
    private async Task<long?> ExecutedAsync(int replica)
    {
        try
        {
            return (await StatusAsync(replica)).GetProperty("lastExecuted").GetInt64();
        }
        catch (HttpRequestException)
        {
            return null;
        }
    }

    private Task<JsonElement> StatusAsync(int replica) =>
        _http.GetFromJsonAsync<JsonElement>(new Uri(EndpointOf(replica), $"v1/replicas/{replica}"));

    private void Kill(int replica)
    {
        var silo = _silos[replica];
        _silos[replica] = null;
        silo?.Kill();
        silo?.WaitForExit();
    }
}
