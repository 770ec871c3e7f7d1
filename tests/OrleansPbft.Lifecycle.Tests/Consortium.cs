using System.Collections.Concurrent;
using OrleansPbft.ClientConsole.Tests.Support;
using OrleansPbft.Security;
using OrleansPbft.Services;
using OrleansPbft.Tests;

namespace OrleansPbft.Lifecycle.Tests;

/// <summary>
/// Four members and their federation, which they operate with the console as the guides describe. A recovery or an
/// import founds a new federation, whose members have the same names.
/// </summary>
internal sealed class Consortium : IAsyncDisposable
{
    private readonly string _root;
    private readonly Action<string> _log;
    private readonly ConcurrentDictionary<string, ShopSilo> _silos = [];
    private readonly ConcurrentQueue<string> _bankCalls = [];
    private readonly List<ProgramProcess> _processes = [];
    private readonly List<string> _members = ["alice", "bob", "carol", "dave"];
    private readonly Dictionary<string, string> _folders = [];
    private int _version = 1;
    private long _epoch; // counts the changes of the current federation's configuration
    private int _paths;

    public Consortium(string root, Action<string> log)
    {
        _root = root;
        _log = log;
        Bank = new(_bankCalls.Enqueue);
    }

    public Bank Bank { get; }

    /// <summary>False if no silo polls, so that scheduled work runs only when a test polls.</summary>
    public bool RunsScheduledWork { get; init; } = true;

    public IReadOnlyList<string> Members => _members;

    public IEnumerable<string> BankCalls =>
        _processes
            .SelectMany(static process => process.Output.Split('\n'))
            .Where(static line => line.StartsWith(Program.BankPrefix, StringComparison.Ordinal))
            .Select(static line => line[Program.BankPrefix.Length..])
            .Concat(_bankCalls);

    private string ClientFolder => Path.Combine(_root, "client");

    private string ClusterPath => Path.Combine(_folders[_members[0]], ConfigFolder.Cluster);

    private string[] SiloCommand => ["--", "dotnet", Program.Location, Program.Offline, $"{_version}"];

    // With frequent checkpoints, a silo that starts finds some waiting work in its stored state and some in its journal.
    private string[] FoundingOptions =>
        ["--service=Grains", "--client", ClientFolder, "--option=CheckpointInterval=16", "--option=LogWindow=64"];

    public async Task FoundAsync()
    {
        await RunAsync("keys", "client", "--name", "client", "--out", ClientFolder);
        var folders = await CreateFoundersAsync();
        var document = NewPath(ConfigFolder.Cluster);
        await RunAsync(["keys", "assemble", .. folders.Select(MemberFileIn), "--out", document, .. FoundingOptions]);
        await SignAndStartAsync(document, folders);
    }

    public KeyPair LoadClientKey() => KeyFile.Load(Path.Combine(ClientFolder, ConfigFolder.ClientKey));

    public ClusterFile LoadCluster() => ClusterFile.Load(ClusterPath);

    /// <summary>Holds up scheduled work and slow payments. A silo that starts later runs scheduled work at once.</summary>
    public Task HoldAsync()
    {
        Bank.Gate.Close();
        return Task.WhenAll(_silos.Values.Select(static silo => silo.PauseScheduledWorkAsync())).InTime();
    }

    public Task ReleaseAsync()
    {
        Bank.Gate.Open();
        return Task.WhenAll(_silos.Values.Select(static silo => silo.ResumeScheduledWorkAsync()));
    }

    /// <summary>Restarts silos in a child process. Disposing of the result kills that process with SIGKILL.</summary>
    public async Task<ProgramProcess> MoveToProcessAsync(string[] members)
    {
        await StopAsync(members);
        var process = ProgramProcess.Start(
            Program.Location,
            [Program.Victims, $"{_version}", .. members.Select(member => _folders[member])]
        );
        _processes.Add(process);
        await process.LineAsync(Program.ServingLine);
        return process;
    }

    /// <summary>Starts the silos that do not run, and waits until all members work.</summary>
    public async Task StartAsync()
    {
        await Task.WhenAll(_members.Except(_silos.Keys).Select(StartSiloAsync)).InTime();
        await WaitForAllAsync(silo => silo.WorkingEpoch == _epoch, $"work in epoch {_epoch}");
        _log($"All members work in epoch {_epoch}.");

        async Task StartSiloAsync(string member) =>
            _silos[member] = await Task.Run(() =>
                ShopSilo.StartAsync(_folders[member], _version, Bank, _log, RunsScheduledWork)
            );
    }

    /// <summary>Checks the running build, and returns whether the past of a migrated value is readable.</summary>
    public async Task<bool> IsPastReadableAsync(string removal) =>
        (await AdministerAsync(_members[0], ["cluster", "upgrade", "check", .. SiloCommand]))
            .Json.GetProperty("pasts")
            .GetProperty(removal)
            .GetBoolean();

    /// <summary>Lets a quorum change its choice about a migrated value's past. Only one member checks, and no silo restarts.</summary>
    public async Task KeepPastAsync(string removal)
    {
        await AdministerAsync(
            _members[0],
            ["cluster", "upgrade", "check", "--allow-removal", "--keep-past", removal, .. SiloCommand]
        );
        await DecideAsync("cluster", "upgrade", "propose", "--allow-removal");
        await WaitForAllAsync(silo => silo.WorkingEpoch == _epoch, $"work in epoch {_epoch}");
    }

    public async Task UpgradeAsync()
    {
        _version++;
        await AdministerAsync(
            _members[0],
            ["cluster", "upgrade", "check", "--allow-removal", "--hide-past=*", .. SiloCommand]
        );
        // Each check starts a process, and would give the same file.
        foreach (var member in _members[1..])
            NextProgram.Save(_folders[member], NextProgram.Load(_folders[_members[0]])!);
        await DecideAsync("cluster", "upgrade", "propose", "--allow-removal");
        await WaitForAllAsync(static silo => silo.WantsToExit, "exit for the upgrade");
        await StopAsync(_members);
        await StartAsync();
        await WaitForAllAsync(
            static silo => silo is { ChecksUpgrade: true, HasNotedUpgradeCheck: true },
            "check the upgrade"
        );
    }

    public bool ChecksUpgrade(string member) => _silos[member].ChecksUpgrade;

    public async Task ReplaceAsync(string leaving, string joining)
    {
        _folders[joining] = await CreateMemberAsync(joining, "--cluster", ClusterPath);
        _members.Remove(leaving);
        await DecideAsync("members", "replace", leaving, MemberFileIn(_folders[joining]));
        _members.Add(joining);
        await StartAsync();
        await StopAsync([leaving]);
    }

    /// <summary>Returns the path of a new backup.</summary>
    public async Task<string> BackUpAsync()
    {
        var backup = NewPath("backup.pbft");
        await AdministerAsync(_members[0], "backup", "--out", backup);
        return backup;
    }

    /// <summary>Continues from a backup and the survivors' journals.</summary>
    /// <returns>The console's list of the work that may have left the old cluster.</returns>
    public async Task<string> RecoverAsync(string backup, string[] survivors)
    {
        await StopAsync(_members);
        var journals = survivors.Select(member => $"--journal={Path.Combine(_folders[member], ConfigFolder.Journals)}");
        var output = await FoundAgainAsync(["cluster", "recover", "--backup", backup, .. journals]);
        return await File.ReadAllTextAsync(Path.Combine(output, "outgoing.jsonl"));
    }

    /// <summary>Exports the data, and moves to a federation that has imported it.</summary>
    /// <exception cref="InvalidOperationException">The console refuses. The old federation then goes on.</exception>
    public async Task ImportAsync()
    {
        var lines = NewPath("export.jsonl");
        await RunAsync("backup", "export", await BackUpAsync(), "--out", lines);
        // A value that was not written since an upgrade lacks the new members.
        await FoundAgainAsync([
            "cluster",
            "import",
            "--from",
            lines,
            "--allow-defaults",
            "--allow-removal",
            "--hide-past=*",
            .. FoundingOptions,
        ]);
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var process in _processes)
        {
            await process.DisposeAsync();
            _log($"The log of process {process.Id}:\n{process.Errors}");
        }

        await StopAsync(_silos.Keys);
    }

    private static string MemberFileIn(string folder) => Path.Combine(folder, ConfigFolder.Member);

    /// <summary>Runs a command that makes a founding document with a state. Returns the folder of its output.</summary>
    private async Task<string> FoundAgainAsync(string[] command)
    {
        var folders = await CreateFoundersAsync();
        var founders = folders.Select(static folder => $"--member={MemberFileIn(folder)}");
        var output = NewPath("founded");
        await RunAsync([.. command, .. founders, "--out", output, .. SiloCommand]);
        await StopAsync(_silos.Keys);
        await SignAndStartAsync(Path.Combine(output, ConfigFolder.Cluster), folders);
        return output;
    }

    private async Task SignAndStartAsync(string document, List<string> folders)
    {
        foreach (var folder in folders.Concat(folders[..^1])) // the second round installs the signed document
            await RunAsync("keys", "sign", document, "--folder", folder);
        foreach (var (member, folder) in _members.Zip(folders))
            _folders[member] = folder;
        _epoch = 1; // epoch 0 only agrees on the program
        await StartAsync();
    }

    private async Task<List<string>> CreateFoundersAsync()
    {
        List<string> folders = [];
        foreach (var member in _members)
            folders.Add(await CreateMemberAsync(member));
        return folders;
    }

    private async Task<string> CreateMemberAsync(string name, params string[] options)
    {
        var (folder, port) = (NewPath(name), TestPorts.Reserve(2));
        string[] ports = [$"--address=127.0.0.1:{port}", $"--http-port={port + 1}"];
        await RunAsync(["keys", "member", "--name", name, "--out", folder, .. ports, .. options]);
        return folder;
    }

    private async Task DecideAsync(params string[] proposal)
    {
        var id = (await AdministerAsync(_members[0], proposal)).Json.GetProperty("id").GetString()!;
        foreach (var member in _members[1..3])
            await AdministerAsync(member, "members", "approve", id);
        _epoch++;
    }

    private Task<ConsoleRun> AdministerAsync(string member, params string[] command) =>
        RunAsync(["--config", _folders[member], "--timeout", "50", "--json", .. command]);

    private async Task<ConsoleRun> RunAsync(params string[] command)
    {
        _log($"pbft {string.Join(' ', command)}");
        var run = await ConsoleRun.OfAsync(command);
        return run.ExitCode == 0 ? run : throw new InvalidOperationException(run.Output + run.Errors);
    }

    private Task StopAsync(IEnumerable<string> members) =>
        Task.WhenAll(
            members.Select(async member =>
            {
                Assert.True(_silos.TryRemove(member, out var silo));
                await silo.DisposeAsync();
            })
        );

    private Task WaitForAllAsync(Func<ShopSilo, bool> condition, string goal) =>
        Poll.UntilNoneAsync(() =>
            Task.FromResult(
                _members.Find(member => !condition(_silos[member])) is { } late ? $"{late} does not {goal}." : null
            )
        );

    private string NewPath(string name) => Path.Combine(_root, $"{++_paths}-{name}");
}
