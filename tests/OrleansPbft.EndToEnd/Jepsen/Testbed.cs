using System.Collections.Concurrent;
using System.Net;
using System.Text.Json;
using System.Text.Json.Nodes;
using OrleansPbft.Security;
using OrleansPbft.Services;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd.Jepsen;

/// <summary>A federation whose members each have a <see cref="Node"/>. All of them are supervised and probed.</summary>
/// <param name="history">The clock of the probes.</param>
/// <param name="artifacts">The folder for the silos' logs.</param>
internal sealed class Testbed(History history, string artifacts) : IAsyncDisposable
{
    /// <summary>How long the cluster may take to start or recover. That is far more than a busy machine needs.</summary>
    public static readonly TimeSpan RecoveryLimit = TimeSpan.FromMinutes(5);

    private const int PeerPort = 7000;
    private const int HttpPort = 5080;

    private static readonly TimeSpan ProbeInterval = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan ProbeTimeout = TimeSpan.FromSeconds(5);

    private readonly DirectoryInfo _builds = Directory.CreateTempSubdirectory("orleanspbft-builds-");
    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false });
    private readonly ConcurrentDictionary<int, Machine> _machines = [];
    private readonly ConcurrentDictionary<int, Probe> _newestProbes = [];
    private readonly ConcurrentQueue<Probe> _probes = [];
    private readonly List<string> _programs = []; // upgrades alternate between them
    private int _restarts;

    public Federation Federation { get; private set; } = null!;

    public BridgedNetwork Network { get; } = new();

    /// <summary>The token of all silos' HTTP APIs.</summary>
    public string Token { get; } = $"{Guid.NewGuid():N}";

    public Probe[] Probes => _probes.ToArray();

    public Node[] Nodes => [.. _machines.Values.Select(static machine => machine.Node)];

    /// <summary>How often supervisors have restarted silos.</summary>
    public int Restarts => _restarts;

    public Node this[int member] => _machines[member].Node;

    /// <summary>The build that the next upgrade leads to.</summary>
    public string NextProgram => _programs[(UpgradesIn(Newest()) + 1) % _programs.Count];

    /// <summary>Says what this machine lacks to run a testbed; null if nothing.</summary>
    public static string? FindMissing()
    {
        if (!OperatingSystem.IsLinux() || !Environment.IsPrivilegedProcess)
            return "This test needs Linux and root, for network namespaces and loop devices.";
        string[] programs = ["ip", "nft", "nsenter", "mkfs.ext4", "fsfreeze"];
        return Node.FakeTime is not null && programs.All(static name => Requires.FindProgram(name) is not null)
            ? null
            : "This test needs Debian's packages iproute2, nftables, libfaketime, e2fsprogs and util-linux.";
    }

    /// <summary>Builds two versions of the bank's silo, and starts the founders.</summary>
    /// <param name="mutant">A folder with assemblies that replace the product's; null for none.</param>
    public async Task StartAsync(string? mutant)
    {
        foreach (var version in (string[])["1", "2"])
        {
            var source = TransferLoad.FirstVersion.Replace(
                "FromResult(1)",
                $"FromResult({version})",
                StringComparison.Ordinal
            );
            _programs.Add(await SiloBuild.BuildAsync(_builds, $"bank-{version}", source, "1.0.0"));
            foreach (var assembly in mutant is null ? [] : Directory.GetFiles(mutant, "OrleansPbft.*.dll"))
                File.Copy(
                    assembly,
                    Path.Combine(Path.GetDirectoryName(_programs[^1])!, Path.GetFileName(assembly)),
                    overwrite: true
                );
        }

        _http.DefaultRequestHeaders.Authorization = new("Bearer", Token);
        var founders = Enumerable.Range(0, Federation.Replicas).ToArray();
        await Network.CreateAsync();
        Federation = await Federation.CreateAsync(
            keys:
            [
                "--service",
                "Grains,KeyValueStore",
                .. founders.SelectMany(member => (string[])["--address", $"{Network.AddressOf(member)}:{PeerPort}"]),
            ],
            settings: ["--Pbft:FaultInjection:Enabled=true"],
            environment: [ProgramProcess.Optimizing, ("Pbft__Http__Token", Token)]
        );
        Federation.ProgramOf = ProgramOf;
        Federation.Launcher = member => [.. Network.Enter(member), .. this[member].WithClock];
        foreach (var member in founders)
            await AddAsync(member);
        foreach (var member in founders)
            await SaidAsync(member, "of epoch 1"); // epoch 1 records the program in the configuration
    }

    /// <summary>Makes the keys of a future member, and starts its silo.</summary>
    public async Task AddNewcomerAsync(int member)
    {
        await Federation.PrepareMemberAsync(member, Network.AddressOf(member));
        await AddAsync(member);
    }

    /// <summary>Ends the silo of a former member, and takes its machine away.</summary>
    public async Task RemoveAsync(int member)
    {
        await RethrowAsync();
        _machines.TryRemove(member, out var machine);
        await machine!.DisposeAsync();
        await Network.UnplugAsync(member);
    }

    /// <summary>Waits until a member's running silo has logged something.</summary>
    public Task SaidAsync(int member, string text) =>
        Poll.UntilNoneAsync(
            async () =>
            {
                await RethrowAsync();
                return Federation[member].Output.Contains(text, StringComparison.Ordinal)
                    ? null
                    : $"Recovery: silo {member} does not say '{text}'.";
            },
            RecoveryLimit
        );

    /// <summary>The newest answer of a member's readiness probe; null before the first.</summary>
    public Probe? NewestProbeOf(int member) => _newestProbes.GetValueOrDefault(member);

    /// <summary>Rethrows any failure of the loops that supervise and probe the members.</summary>
    public Task RethrowAsync() =>
        Task.WhenAll(_machines.Values.SelectMany(static machine => machine.Loops).Where(static loop => loop.IsFaulted));

    /// <summary>The cluster, up to the newest epoch that a member has entered, even if all silos are down now.</summary>
    public ClusterFile Newest() => Federation.NewestOf(_machines.Keys);

    /// <summary>The id of a member's replica in the newest epoch.</summary>
    public int ReplicaOf(int member) => Newest().Current.ReplicaOf($"replica-{member}")!.Value.Index;

    /// <summary>Gives a replica one of the product's fault modes.</summary>
    public async Task SetFaultAsync(int member, string mode)
    {
        using var response = await _http.PostAsJsonAsync(FaultUriOf(member), new { mode });
        response.EnsureSuccessStatusCode();
    }

    /// <summary>Ends a replica's fault mode. Returns how often it did what no correct replica does.</summary>
    public async Task<long> ClearFaultAsync(int member)
    {
        var fault = await _http.GetFromJsonAsync<JsonElement>(FaultUriOf(member));
        using var response = await _http.DeleteAsync(FaultUriOf(member));
        response.EnsureSuccessStatusCode();
        return fault.GetProperty("acts").GetInt64();
    }

    public async ValueTask DisposeAsync()
    {
        await using var network = Network;
        await Task.WhenAll(_machines.Values.Select(static machine => machine.DisposeAsync().AsTask()));
        if (Federation is not null)
            await Federation.DisposeAsync();
        _http.Dispose();
        _builds.Delete(recursive: true);
    }

    private static int UpgradesIn(ClusterFile file) =>
        file
            .Configurations.Zip(file.Configurations.Skip(1))
            .Count(static two => two.First.DescribeDifference(two.Second.Program) is not null);

    /// <summary>
    /// Returns the build that belongs to the epoch of a member's journal. The upgrade guide advises starting that build
    /// after a power cut.
    /// </summary>
    private string ProgramOf(int member)
    {
        var own = Path.Combine(Federation.JournalOf(member), ConfigFolder.Cluster);
        var file =
            !this[member].Disk.HasFailed && File.Exists(own) ? ClusterFile.Parse(File.ReadAllText(own)) : Newest();
        return _programs[UpgradesIn(file) % _programs.Count];
    }

    private Uri UriOf(int member, string path) => new($"http://{Network.AddressOf(member)}:{HttpPort}{path}");

    private Uri FaultUriOf(int member) => UriOf(member, $"/v1/replicas/{ReplicaOf(member)}/fault");

    private async Task AddAsync(int member)
    {
        await Network.AddAsync(member);
        var path = Federation.PathOf($"replica-{member}", ConfigFolder.Settings);
        var settings = JsonNode.Parse(await File.ReadAllTextAsync(path))!;
        settings["Urls"] = $"http://{Network.AddressOf(member)}:{HttpPort}";
        await File.WriteAllTextAsync(path, settings.ToJsonString());
        var node = new Node(member, Federation, Path.Combine(artifacts, $"silo-{member}.log"));
        _machines[member] = new(
            node,
            () => node.SuperviseAsync(onRestart: () => Interlocked.Increment(ref _restarts)),
            () => ProbeAsync(member)
        );
        await node.Disk.CreateAsync();
        await node.StartAsync();
    }

    private async Task ProbeAsync(int member)
    {
        var sent = history.Now;
        using var late = new CancellationTokenSource(ProbeTimeout);
        (Readiness Readiness, string Detail) answer;
        try
        {
            using var response = await _http.GetAsync(UriOf(member, "/health/ready"), late.Token);
            answer =
                response.StatusCode == HttpStatusCode.OK
                    ? (Readiness.Ready, "")
                    : (Readiness.NotReady, await response.Content.ReadAsStringAsync(CancellationToken.None));
        }
        catch (Exception failure) when (failure is HttpRequestException or OperationCanceledException)
        {
            answer = (Readiness.NoAnswer, failure.Message);
        }

        _probes.Enqueue(_newestProbes[member] = new(sent, history.Now, member, answer.Readiness, answer.Detail));
    }

    /// <summary>A node, and the loops that watch it for as long as it exists.</summary>
    private sealed class Machine : IAsyncDisposable
    {
        private volatile bool _isOver;

        public Machine(Node node, params Func<Task>[] steps) => (Node, Loops) = (node, [.. steps.Select(RepeatAsync)]);

        public Node Node { get; }

        public Task[] Loops { get; }

        public async ValueTask DisposeAsync()
        {
            _isOver = true;
            await Node.DisposeAsync();
            // RethrowAsync has reported the loops' failures, or the test has failed already.
            await Task.WhenAll(Loops).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        private async Task RepeatAsync(Func<Task> step)
        {
            while (!_isOver)
            {
                await step();
                await Task.Delay(ProbeInterval);
            }
        }
    }
}
