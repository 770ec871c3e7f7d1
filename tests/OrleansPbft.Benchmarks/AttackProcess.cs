using System.Diagnostics;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Security;
using OrleansPbft.Services;

namespace OrleansPbft.Benchmarks;

/// <summary>
/// Runs an <see cref="Attacker"/> in its own process, with low priority: <c>attack WHERE NAME</c>. The process reports
/// when it is ready, begins when it receives a line, and ends when its input ends.
/// </summary>
internal sealed class AttackProcess : IAsyncDisposable
{
    /// <summary>Attacks by clients.</summary>
    public static readonly string[] OnSilos =
    [
        "garbage",
        "signatures",
        "requests",
        "verifications",
        "sessions",
        "connections",
        "messages",
    ];

    /// <summary>Attacks by the last replica of a federation.</summary>
    public static readonly string[] OfPeers = ["peer-garbage", "peer-signatures", "peer-votes"];

    private const string Ready = "ready";

    private readonly Process _process;
    private bool _ended;

    private AttackProcess(Process process) => _process = process;

    /// <summary>
    /// Starts a process. When this returns, the process has prepared everything that it will send, but sends nothing
    /// yet.
    /// </summary>
    /// <exception cref="InvalidOperationException">The process could not get ready. The console shows why.</exception>
    public static async Task<AttackProcess> StartAsync(string where, string name)
    {
        var start = new ProcessStartInfo(Environment.ProcessPath!)
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
        };
        if (Path.GetFileNameWithoutExtension(Environment.ProcessPath) == "dotnet")
            start.ArgumentList.Add(typeof(AttackProcess).Assembly.Location);
        foreach (var argument in (string[])["attack", where, name])
            start.ArgumentList.Add(argument);
        var process = Process.Start(start) ?? throw new InvalidOperationException("The attacker could not be started.");
        var attacker = new AttackProcess(process);
        process.PriorityClass = ProcessPriorityClass.BelowNormal;
        if (await process.StandardOutput.ReadLineAsync() == Ready)
            return attacker;
        await attacker.DisposeAsync();
        throw new InvalidOperationException($"The attack {name} was not ready.");
    }

    /// <summary>Starts the attack.</summary>
    public void Begin() => _process.StandardInput.WriteLine();

    public async ValueTask DisposeAsync()
    {
        if (_ended)
            return;
        _ended = true;
        _process.StandardInput.Close();
        // On one busy processor, WaitForExitAsync sometimes never returned although the process was gone.
        while (!_process.HasExited)
            await Task.Delay(20);
        _process.Dispose();
    }

    /// <summary>What the process does.</summary>
    public static async Task<int> RunAsync(ClusterTarget target, string name)
    {
        var cluster = await target.DescribeAsync(CancellationToken.None);
        var attack = Find(target, cluster, name);
        Console.WriteLine(Ready);
        if (await Console.In.ReadLineAsync() is null)
            return 0;
        using var stop = new CancellationTokenSource();
        var attacking = attack(stop.Token);
        await Console.In.ReadLineAsync(stop.Token);
        await stop.CancelAsync();
        await attacking;
        return 0;
    }

    private static Func<CancellationToken, Task> Find(ClusterTarget target, ClusterInfo cluster, string name)
    {
        var key = target.Folder is null ? KeyPair.Create() : target.CreateKeys(); // used until the process ends
        if (target.Folder is not { } folder)
        {
            var port = new UriBuilder(new Uri(target.Endpoint!, LinkFrame.ClientPath))
            {
                Scheme = "ws",
                Query = $"cluster={cluster.Id}&epoch={cluster.Epoch}",
            }.Uri;
            return Find(name, new(cluster, port, certificate: null), key);
        }

        var members = ClusterFile.Load(Path.Combine(folder, ConfigFolder.Cluster)).Current.Members;
        var address = new Uri(
            $"wss://{members[0].Address}{LinkFrame.ClientPath}?cluster={cluster.Id}&epoch={cluster.Epoch}"
        );
        if (!name.StartsWith("peer-", StringComparison.Ordinal))
            return Find(name, new(cluster, address, TlsCertificate.Create(key)), key);

        var peer = Path.Combine(Path.GetDirectoryName(Path.GetFullPath(folder))!, members[^1].Name);
        var certificate = TlsCertificate.Create(KeyFile.Load(Path.Combine(peer, ConfigFolder.IdentityKey)));
        return new Attacker(cluster, address, certificate).Peer(
            name["peer-".Length..],
            KeyFile.Load(Path.Combine(peer, ConfigFolder.Journals, ConfigFolder.VotingKey)),
            new(members.Length - 1),
            [.. members.Select(static one => one.Address)]
        );
    }

    private static Func<CancellationToken, Task> Find(string name, Attacker attacker, KeyPair key) =>
        name switch
        {
            "garbage" => attacker.Garbage(),
            "signatures" => attacker.Signatures(key),
            "requests" => attacker.Requests(key),
            "verifications" => attacker.Verifications(key),
            "sessions" => attacker.Sessions(key),
            "connections" => attacker.Connections(),
            "messages" => attacker.Messages(),
            _ => throw new ArgumentException(
                $"There is no attack {name}: {string.Join(", ", OnSilos)}, {string.Join(", ", OfPeers)}.",
                nameof(name)
            ),
        };
}
