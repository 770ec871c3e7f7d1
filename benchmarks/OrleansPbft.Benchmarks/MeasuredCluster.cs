using System.Diagnostics;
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
internal sealed class MeasuredCluster : FederationRig<Process>, IDisposable
{
    private const int PortsInRange = 100;
    private const string NextProgramFile = "program.next.json";

    private readonly Workspace _workspace;
    private readonly Checkout _checkout;
    private readonly int _replicas;
    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false });

    private readonly List<TcpProxy> _proxies = [];
    private LoadProcess? _load;

    /// <param name="checkout">The version whose console and silos run.</param>
    /// <param name="port">The first of three ranges of 100 ports.</param>
    public MeasuredCluster(Checkout checkout, int replicas, int port)
        : this(new Workspace("federation"), checkout, replicas, port) { }

    private MeasuredCluster(Workspace workspace, Checkout checkout, int replicas, int port)
        : base(workspace.Folder, replicas, port, PortsInRange) =>
        (_workspace, _checkout, _replicas) = (workspace, checkout, replicas);

    public ClusterKind Kind { get; init; }

    /// <summary>The program that is both silo and load process for its grains; null for the key-value store.</summary>
    public BuiltProgram? Grains { get; set; }

    /// <inheritdoc cref="Workload.HasOrderedKeys"/>
    public bool HasOrderedKeys { get; init; }

    /// <summary>True to connect the processes through proxies, so that <see cref="SetDelay"/> can delay them.</summary>
    public bool HasProxies { get; init; }

    /// <summary>True to serve the metrics that <see cref="CountBatchesAsync"/> reads.</summary>
    public bool HasMetrics { get; set; }

    public LoadProcess Load =>
        _load ??= new(_workspace.Start((Grains ?? _checkout.Load).Command(Target)), Silos)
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
        new DirectoryInfo(FolderOf(0))
            .GetFiles("*", SearchOption.AllDirectories)
            .Sum(static file => file.Exists ? file.Length : 0) / 1048576.0;

    /// <summary>The processor time that a silo has used so far, on average.</summary>
    public TimeSpan ProcessorTime =>
        TimeSpan.FromSeconds(Silos.Average(static silo => silo.TotalProcessorTime.TotalSeconds));

    protected override bool IsOneOrleansCluster => Kind == ClusterKind.OrleansCluster;

    protected override bool IsProxied => _proxies.Count > 0;

    private bool IsLocal => Kind is ClusterKind.LocalInMemory or ClusterKind.LocalWithJournals;

    /// <summary>The silos that run when the sequence is enumerated, because the load process may start before them.</summary>
    private IEnumerable<Process> Silos => Enumerable.Range(0, _replicas).Select(Find).OfType<Process>();

    private string Target => Kind == ClusterKind.Federation ? ClientFolder : $"{EndpointOf(0)}";

    /// <summary>Creates the cluster's keys, starts its silos, and waits until each silo answers.</summary>
    /// <param name="keyOptions">Further arguments for <c>pbft keys init</c>.</param>
    public async Task StartAsync(params string[] keyOptions)
    {
        if (IsLocal)
        {
            Directory.CreateDirectory(FolderOf(0));
            await StartAsync(0);
            return;
        }

        for (var replica = 0; replica < _replicas && HasProxies; replica++)
        {
            _proxies.Add(new(target: HiddenPortOf(replica)));
            _proxies[replica].Listen(PortOf(replica));
        }

        await CreateKeysAsync(Grains is null ? keyOptions : [.. keyOptions, "--service=Grains"]);
        await StartAllAsync();
    }

    /// <summary>Like <see cref="StartAsync(string[])"/>, for a federation with the <see cref="Workload.AuthorityKey"/>.</summary>
    public async Task StartWithAuthorityAsync(params string[] keyOptions)
    {
        using KeyPair authority = KeyPair.Create(),
            other = KeyPair.Create();
        var domain = $"domain={Workload.Domain} member=replica-0 keys={authority.ClientId}";
        var otherDomain = $"domain={Workload.OtherDomain} member=replica-1 keys={other.ClientId}";
        await StartAsync([.. keyOptions, "--role-authority", domain, "--role-authority", otherDomain]);
        KeyFile.Save(Path.Combine(ClientFolder, $"{Workload.OtherDomain}.pem"), other);
        KeyFile.Save(Path.Combine(ClientFolder, Workload.AuthorityKey), authority);
    }

    /// <summary>Sets the one-way delay between any two processes of a started cluster that <see cref="HasProxies"/>.</summary>
    public void SetDelay(TimeSpan delay) => _proxies.ForEach(proxy => proxy.Delay = delay);

    /// <summary>Asks the first replica for the sizes of its state and its ledger.</summary>
    public async Task<StateStorageDocument> GetStorageAsync() =>
        (await StatusAsync(0))
            .GetProperty("health")
            .GetProperty("storage")
            .Deserialize<StateStorageDocument>(JsonSerializerOptions.Web)!;

    /// <summary>Counts the batches so far: "all" of them, and those that each limit has ended, at all primaries.</summary>
    public async Task<Dictionary<string, double>> CountBatchesAsync()
    {
        Dictionary<string, double> counts = new() { ["all"] = await ExecutedAsync(0) ?? 0 };
        for (var replica = 0; replica < _replicas; replica++)
        {
            var text = await _http.GetStringAsync($"{MonitoringOf(replica)}/metrics");
            foreach (
                Match full in Regex.Matches(
                    text,
                    @"^pbft_batches_full.*reason=""(\w+)"".*} (\d+)",
                    RegexOptions.Multiline
                )
            )
                counts[full.Groups[1].Value] =
                    counts.GetValueOrDefault(full.Groups[1].Value) + double.Parse(full.Groups[2].Value);
        }

        return counts;
    }

    public async Task<int> FindPrimaryAsync()
    {
        var statuses = await Task.WhenAll(Enumerable.Range(0, _replicas).Select(StatusAsync));
        return (int)(statuses.Max(static status => status.GetProperty("view").GetInt64()) % _replicas);
    }

    /// <summary>Sends a silo a signal, by a name such as TERM.</summary>
    public Task SignalAsync(int replica, string signal) =>
        _workspace.RunAsync(new("kill", ["-s", signal, $"{this[replica].Id}"]));

    /// <summary>Kills a silo if it still runs, starts it again, and waits until it has caught up.</summary>
    public async Task ReplaceAsync(int replica)
    {
        var next = await StatusAsync((replica + 1) % _replicas);
        await KillAsync(replica);
        Begin(replica);
        await WaitUntilExecutedAsync(replica, next.GetProperty("lastExecuted").GetInt64());
    }

    /// <summary>Lets the members check and approve another program, and waits until their silos have ended for it.</summary>
    public async Task DecideUpgradeAsync(BuiltProgram next)
    {
        await AdministerAsync(
            0,
            "cluster",
            "upgrade",
            "check",
            "--allow-removal",
            "--hide-past=*",
            "--",
            "dotnet",
            Path.GetFullPath(next.Assembly)
        );
        for (var replica = 1; replica < _replicas; replica++) // each member's check would give the same file
            File.Copy(Path.Combine(FolderOf(0), NextProgramFile), Path.Combine(FolderOf(replica), NextProgramFile));
        var proposal = JsonElement.Parse(await AdministerAsync(0, "cluster", "upgrade", "propose", "--allow-removal"));
        for (var replica = 1; replica < _replicas - ((_replicas - 1) / 3); replica++)
            await AdministerAsync(replica, "members", "approve", proposal.GetProperty("id").GetString()!);
        await Task.WhenAll(Silos.Select(static silo => silo.WaitForExitAsync()));

        Task<string> AdministerAsync(int replica, params string[] command) =>
            RunConsoleAsync(["--config", FolderOf(replica), "--timeout", "300", "--json", .. command]);
    }

    /// <summary>Ends all processes, and copies the folders of all members and the client.</summary>
    public async Task SaveAsync(string name)
    {
        await EndProcessesAsync();
        await _workspace.RunAsync(new("cp", ["-a", Folder, Path.Combine(Root, name)]));
    }

    /// <summary>Ends all processes, and puts a copy of <see cref="SaveAsync"/> back.</summary>
    /// <param name="grains">The program of the next processes.</param>
    public async Task RestoreAsync(string name, BuiltProgram grains)
    {
        await EndProcessesAsync();
        Directory.Delete(Folder, recursive: true);
        await _workspace.RunAsync(new("cp", ["-a", Path.Combine(Root, name), Folder]));
        Grains = grains;
    }

    /// <summary>Runs <c>pbft bench</c>, and returns the operations a second.</summary>
    public async Task<double> BenchAsync(params string[] options) =>
        JsonElement.Parse(await RunAsClientAsync(["bench", .. options])).GetProperty("operationsPerSecond").GetDouble();

    /// <summary>Starts a command of the console that runs until it is stopped, with the client's key.</summary>
    public Process BeginAsClient(params string[] command) =>
        _workspace.Start(_checkout.Console.Command(["--config", ClientFolder, .. command]));

    /// <summary>Runs a command of the console with the client's key, and returns its JSON.</summary>
    public Task<string> RunAsClientAsync(params string[] command) =>
        RunConsoleAsync(["--config", ClientFolder, "--json", .. command]);

    /// <summary>
    /// Kills and restarts the last silo. Returns the seconds until that silo is back at its previous sequence number.
    /// </summary>
    public async Task<double> RestartAsync()
    {
        var executed = await ExecutedAsync(_replicas - 1)
            ?? throw new InvalidOperationException("The silo does not answer.");
        await KillAsync(_replicas - 1);
        var clock = Stopwatch.StartNew();
        Begin(_replicas - 1);
        await WaitUntilExecutedAsync(_replicas - 1, executed);
        return clock.Elapsed.TotalSeconds;
    }

    public void Dispose()
    {
        _workspace.Dispose();
        _proxies.ForEach(static proxy => proxy.DisposeAsync().AsTask().Wait());
        _http.Dispose();
    }

    protected override Task<string> RunConsoleAsync(string[] arguments) =>
        _workspace.RunAsync(_checkout.Console.Command(arguments));

    protected override IEnumerable<string> ArgumentsOf(int replica)
    {
        string[] local = [$"--Pbft:Replicas={_replicas}", $"--Urls=http://{EndpointOf(0).Authority}"];
        return Kind switch
        {
            _ when HasMetrics => [.. base.ArgumentsOf(replica), $"--Pbft:Monitoring:Urls={MonitoringOf(replica)}"],
            _ when !IsLocal => base.ArgumentsOf(replica),
            ClusterKind.LocalInMemory => [.. local, "--Pbft:JournalDirectory=:memory:"],
            // Development founds a cluster, and is understood by the releases that have no --new-cluster.
            _ =>
            [
                .. local,
                $"--Pbft:JournalDirectory={Folder}/data",
                "--Environment=Development",
                "--Pbft:FaultInjection:Enabled=false",
            ],
        };
    }

    protected override Process Launch(int replica, string[] arguments)
    {
        var silo = _workspace.Start((Grains ?? _checkout.Silo).Command(arguments));
        silo.OutputDataReceived += (_, line) => File.AppendAllLines(LogOf(replica), [line.Data ?? ""]);
        silo.BeginOutputReadLine();
        return silo;
    }

    protected override Task WaitUntilServingAsync(int[] started) =>
        Task.WhenAll(started.Select(replica => WaitUntilExecutedAsync(replica, executed: 0)));

    protected override Task KillAsync(Process silo)
    {
        silo.Kill();
        return silo.WaitForExitAsync();
    }

    private async Task EndProcessesAsync()
    {
        if (_load is not null)
            await _load.EndAsync();
        _load = null;
        await KillAllAsync();
    }

    private double[] ReadMiB(Func<Process, long> bytesOf) =>
        [
            .. Silos.Select(silo =>
            {
                silo.Refresh();
                return bytesOf(silo) / 1048576.0;
            }),
        ];

    private string MonitoringOf(int replica) => $"http://127.0.0.1:{PortOf(replica) + (PortsInRange / 2)}";

    private string LogOf(int replica) => Path.Combine(FolderOf(replica), "silo.log");

    private async Task WaitUntilExecutedAsync(int replica, long executed)
    {
        while (!(await ExecutedAsync(replica) >= executed))
        {
            if (this[replica].HasExited)
                throw new InvalidOperationException(await File.ReadAllTextAsync(LogOf(replica)));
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

    private async Task<JsonElement> StatusAsync(int replica)
    {
        using var request = Client.SiloHttp.CreateRequest(
            HttpMethod.Get,
            EndpointOf(replica),
            $"v1/replicas/{replica}"
        );
        using var response = await _http.SendAsync(request);
        return await response.EnsureSuccessStatusCode().Content.ReadFromJsonAsync<JsonElement>();
    }
}
