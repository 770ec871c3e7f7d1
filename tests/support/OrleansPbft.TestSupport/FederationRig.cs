using System.Collections.Concurrent;

namespace OrleansPbft.Tests;

/// <summary>
/// Makes the folders of a federation or an Orleans cluster with the console, and starts a silo process for each member,
/// on loopback. Members keep their numbers here, whatever their replicas' ids in an epoch are.
/// </summary>
/// <remarks>
/// The end-to-end tests and both benchmarks derive from this, and supply the processes: a test limits every wait, a
/// benchmark may run an earlier commit's programs, and an attacked silo takes commands. So this class uses only command
/// lines, which earlier commits understand too.
/// </remarks>
/// <param name="root">Gets the subfolder <c>cluster</c>.</param>
/// <param name="port">
/// The first of three ranges of ports: for the members' addresses, for HTTP, and for gateways or listeners behind proxies.
/// </param>
/// <param name="portsInRange">The distance between those ranges.</param>
internal abstract class FederationRig<TSilo>(string root, int replicas, int port, int portsInRange)
    where TSilo : class
{
    private readonly ConcurrentDictionary<int, TSilo> _silos = [];

    public string Root => root;

    /// <summary>The folder that <c>keys init</c> makes.</summary>
    public string Folder { get; } = Path.Combine(root, "cluster");

    public string ClientFolder => PathOf("client");

    /// <summary>The settings with which every silo is started, as on its command line.</summary>
    public string[] Settings { get; init; } = [];

    /// <summary>The members whose silos were started and not killed, in order.</summary>
    protected int[] Running => [.. _silos.Keys.Order()];

    protected virtual bool IsOneOrleansCluster => false;

    /// <summary>True if a proxy listens at each <see cref="PortOf"/>, and forwards to <see cref="HiddenPortOf"/>.</summary>
    protected virtual bool IsProxied => false;

    /// <summary>The process of a member's silo.</summary>
    public TSilo this[int replica] => _silos[replica];

    public string PathOf(params string[] names) => Path.Combine([Folder, .. names]);

    public string FolderOf(int replica) => PathOf($"replica-{replica}");

    /// <summary>The address of a silo's HTTP API.</summary>
    public Uri EndpointOf(int replica) => new($"http://127.0.0.1:{port + portsInRange + replica}");

    /// <summary>The port for Orleans clients, if the silos are one Orleans cluster.</summary>
    public int GatewayOf(int replica) => HiddenPortOf(replica);

    /// <summary>Starts the silo of a replica, and waits until it serves.</summary>
    public Task StartAsync(int replica, params string[] settings)
    {
        Begin(replica, settings);
        return WaitUntilServingAsync([replica]);
    }

    /// <summary>Starts all silos that do not run, and waits until they serve.</summary>
    public Task StartAllAsync(params int[] without)
    {
        int[] missing = [.. Enumerable.Range(0, replicas).Except(without).Except(Running)];
        Array.ForEach(missing, replica => Begin(replica));
        return WaitUntilServingAsync(missing);
    }

    /// <summary>Starts the silo of a replica, and does not wait for it.</summary>
    public TSilo Begin(int replica, params string[] settings) => _silos[replica] = BeginAnother(replica, settings);

    /// <summary>Starts one more process as the silo of a replica. It may refuse to serve.</summary>
    public TSilo BeginAnother(int replica, params string[] settings) =>
        Launch(replica, [.. ArgumentsOf(replica), .. Settings, .. settings]);

    /// <summary>Kills a silo without a graceful shutdown.</summary>
    public Task KillAsync(int replica) =>
        _silos.TryRemove(replica, out var silo)
            ? KillAsync(silo)
            : throw new InvalidOperationException($"The silo of replica {replica} was not started.");

    /// <summary>Kills all running silos at once.</summary>
    public Task KillAllAsync() => Task.WhenAll(Running.Select(KillAsync));

    protected int PortOf(int replica) => port + replica;

    protected int HiddenPortOf(int replica) => port + (2 * portsInRange) + replica;

    protected TSilo? Find(int replica) => _silos.GetValueOrDefault(replica);

    /// <param name="options">More options for <c>keys init</c>.</param>
    protected Task CreateKeysAsync(params string[] options) =>
        RunConsoleAsync([
            "keys",
            "init",
            $"--out={Folder}",
            $"--replicas={replicas}",
            $"--port={port}",
            $"--http-port={EndpointOf(0).Port}",
            .. IsOneOrleansCluster ? ["--access=Open"] : Array.Empty<string>(),
            .. options,
        ]);

    protected virtual IEnumerable<string> ArgumentsOf(int replica)
    {
        string[] folder = ["--config", FolderOf(replica)];
        return IsOneOrleansCluster
                ? [.. folder, "--Pbft:Silos:File=../silos.json", $"--Pbft:Silos:GatewayPortOffset={2 * portsInRange}"]
            : IsProxied ? [.. folder, $"--Pbft:Links:Listen=127.0.0.1:{HiddenPortOf(replica)}"]
            : folder;
    }

    /// <summary>Runs the console, and returns its output. Throws if it fails.</summary>
    protected abstract Task<string> RunConsoleAsync(string[] arguments);

    protected abstract TSilo Launch(int replica, string[] arguments);

    protected abstract Task WaitUntilServingAsync(int[] started);

    protected abstract Task KillAsync(TSilo silo);
}
