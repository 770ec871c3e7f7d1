using System.Diagnostics;
using System.Security.Cryptography;

namespace OrleansPbft.Benchmarks;

/// <summary>
/// A PostgreSQL primary with streaming standbys, under the load of pgbench. A commit waits until one standby has
/// flushed it, so the data survives the loss of one server, as in a federation of four.
/// </summary>
/// <param name="standbys">The number of standbys; 0 for a single server.</param>
internal sealed class MeasuredPostgres(int standbys) : IDisposable
{
    private const int PrimaryPort = 7660;
    private const string Scripts = "benchmarks/postgres";
    private const string User = "postgres";

    private static readonly string[] Programs =
    [
        "initdb",
        "postgres",
        "pg_isready",
        "pg_basebackup",
        "psql",
        "pgbench",
    ];

    /// <summary>Each run of pgbench opens new connections, whose server processes begin with cold caches.</summary>
    private static readonly TimeSpan ConnectionWarmUp = TimeSpan.FromSeconds(1);

    private readonly string _programs = FindPrograms();
    private readonly Workspace _workspace = new("postgres");

    // Without a password, any user of this machine could run programs through the server's port.
    private readonly string _password = RandomNumberGenerator.GetHexString(32);
    private readonly List<(Process Process, Task<string> Log)> _servers = [];
    private readonly Dictionary<WorkloadKind, long> _acknowledgedCalls = [];
    private readonly HashSet<string> _completedScripts = [];
    private long _callIds;

    /// <summary>Starts the servers. Returns the name and version, such as "PostgreSQL 15.8".</summary>
    public async Task<string> StartAsync()
    {
        var folder = _workspace.Folder;
        File.SetUnixFileMode(folder, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        await File.WriteAllTextAsync(Path.Combine(folder, "password"), _password);
        if (Environment.IsPrivilegedProcess)
            await _workspace.RunAsync(new("chown", ["-R", User, folder]));

        // With SCRAM instead of MD5, opening 64 connections would take much of their time to warm up.
        string[] access = [$"--username={User}", "--auth=md5", "--pwfile=password"];
        await _workspace.RunAsync(ServerCommand("initdb", 0, [.. access, "--encoding=UTF8", "--no-locale"]));
        StartServer(0);
        await WaitUntilAsync(async () =>
        {
            var probe = _workspace.Start(Command("pg_isready", "--quiet"));
            await probe.WaitForExitAsync();
            return probe.ExitCode == 0;
        });
        for (var standby = 1; standby <= standbys; standby++)
        {
            await _workspace.RunAsync(
                ServerCommand("pg_basebackup", standby, "--write-recovery-conf", "--checkpoint=fast")
            );
            StartServer(standby);
        }

        await WaitForStandbysAsync();
        await PsqlAsync($"--file={Scripts}/expect.sql");
        return $"PostgreSQL {(await PsqlAsync("--command=show server_version")).Split(' ')[0]}";
    }

    /// <summary>Creates the tables that correspond to the grains which the workload creates, unless they exist.</summary>
    public async Task FillAsync(Workload fill)
    {
        var script = fill.Kind switch
        {
            WorkloadKind.OpenAccounts => "payments",
            WorkloadKind.OpenWallets => "wallets",
            WorkloadKind.OpenOrders => "orders",
            WorkloadKind.OpenWarehouses => "warehouses",
            _ => throw new ArgumentException($"{fill.Kind} creates no grains.", nameof(fill)),
        };
        if (_completedScripts.Add(script))
            await PsqlAsync($"--set=keys={fill.Keys}", $"--file={Scripts}/{script}.sql");
    }

    /// <summary>
    /// Runs a workload with a connection for each caller, and waits until the standbys have caught up.
    /// </summary>
    public async Task<Measurement> MeasureAsync(Workload workload)
    {
        await _workspace.RunAsync(
            Command(
                "pgbench",
                "--no-vacuum",
                "--protocol=prepared",
                $"--file={Scripts}/{NameOf(workload.Kind)}.pgbench",
                $"--define=keys={workload.Keys}",
                $"--define=has_id={(workload.Has(Features.CallIds) ? 1 : 0)}",
                $"--client={workload.Callers}",
                $"--jobs={Math.Min(workload.Callers, Environment.ProcessorCount)}",
                $"--time={(ConnectionWarmUp + workload.Duration).TotalSeconds}",
                "--log",
                $"--log-prefix={_workspace.Folder}/calls"
            )
        );
        var logs = Directory.GetFiles(_workspace.Folder, "calls.*");
        var calls = logs.SelectMany(File.ReadLines).Select(ParseCall).ToList();
        Array.ForEach(logs, File.Delete);
        _acknowledgedCalls[workload.Kind] = _acknowledgedCalls.GetValueOrDefault(workload.Kind) + calls.Count;
        _callIds += workload.Has(Features.CallIds) ? calls.Count : 0;
        await WaitForStandbysAsync();

        var end = calls.Max(static call => call.Ended);
        var measured = calls.FindAll(call => call.Ended > end - workload.Duration);
        return Measurement.Of(
            measured.Select(static call => call.Latency),
            end - measured.Min(static call => call.Ended)
        );
    }

    /// <summary>Throws unless the tables agree with each other and with the number of acknowledged calls.</summary>
    public async Task AuditAsync()
    {
        foreach (var (kind, calls) in _acknowledgedCalls.Where(static entry => entry.Key != WorkloadKind.Read))
            await PsqlAsync($"--command=call audit_{NameOf(kind)}({calls})");
        if (_callIds > 0)
            await PsqlAsync($"--command=select expect('call ids', {_callIds}, count(*)) from calls");
    }

    public string ConnectionStringOf(string database) =>
        $"Host=127.0.0.1;Port={PrimaryPort};Username={User};Password={_password};Database={database}";

    public void Dispose() => _workspace.Dispose();

    private static string NameOf(WorkloadKind kind) => kind.ToString().ToLowerInvariant();

    /// <summary>Parses a line of pgbench's log: client, call, latency in µs, script, and end in s and µs.</summary>
    private static (TimeSpan Latency, TimeSpan Ended) ParseCall(string line)
    {
        var fields = Array.ConvertAll(line.Split(' '), long.Parse);
        return (TimeSpan.FromMicroseconds(fields[2]), TimeSpan.FromSeconds(fields[4], microseconds: fields[5]));
    }

    /// <summary>Finds the folder of PostgreSQL's programs. Debian keeps the server's programs off the PATH.</summary>
    private static string FindPrograms()
    {
        const string Debian = "/usr/lib/postgresql";
        var versions = Directory.Exists(Debian) ? Directory.GetDirectories(Debian) : [];
        string[] folders =
        [
            .. Environment.GetEnvironmentVariable("PATH")?.Split(':') ?? [],
            .. versions.OrderDescending(StringComparer.Ordinal).Select(static version => $"{version}/bin"),
        ];
        return Array.Find(folders, static folder =>
            Array.TrueForAll(Programs, program => File.Exists($"{folder}/{program}"))
        )
            ?? throw new InvalidOperationException(
                "Install PostgreSQL 14 or newer (Debian: apt-get install postgresql), or pass --no-postgres."
            );
    }

    private void StartServer(int server)
    {
        var command = ServerCommand(
            "postgres",
            server,
            $"--port={PrimaryPort + server}",
            "--listen_addresses=127.0.0.1",
            "--unix_socket_directories=",
            $"--synchronous_standby_names={(standbys > 0 ? "ANY 1 (*)" : "")}",
            "--shared_buffers=512MB",
            "--max_wal_size=4GB",
            "--wal_keep_size=1GB" // otherwise a checkpoint could delete log that the slower standby still needs
        );
        command.RedirectStandardError = true;
        // SIGQUIT is PostgreSQL's immediate shutdown. SIGKILL would leave its shared memory behind.
        var process = _workspace.Start(command, stopSignal: "QUIT");
        _servers.Add((process, process.StandardError.ReadToEndAsync()));
    }

    private Task WaitForStandbysAsync()
    {
        const string CountCaughtUp =
            "select count(*) from pg_stat_replication where sync_state = 'quorum' and replay_lsn >= sent_lsn";
        return WaitUntilAsync(async () => await PsqlAsync($"--command={CountCaughtUp}") == $"{standbys}");
    }

    private async Task WaitUntilAsync(Func<Task<bool>> condition)
    {
        while (!await condition())
        {
            foreach (var (process, log) in _servers)
            {
                if (process.HasExited)
                    throw new InvalidOperationException($"A PostgreSQL server has ended:\n{await log}");
            }

            await Task.Delay(100);
        }
    }

    private async Task<string> PsqlAsync(params string[] arguments)
    {
        var command = Command("psql", ["--no-psqlrc", "--tuples-only", "--set=ON_ERROR_STOP=1", .. arguments]);
        return (await _workspace.RunAsync(command)).Trim();
    }

    /// <summary>Describes a program that works on a server's files, whose owner must not be root.</summary>
    private ProcessStartInfo ServerCommand(string program, int server, params string[] arguments)
    {
        var command = Command(program, ["-D", $"{_workspace.Folder}/{server}", .. arguments]);
        command.WorkingDirectory = _workspace.Folder;
        if (Environment.IsPrivilegedProcess)
            command.UserName = User;
        return command;
    }

    private ProcessStartInfo Command(string program, params string[] arguments)
    {
        var command = new ProcessStartInfo(Path.Combine(_programs, program), arguments);
        // Inherited variables, such as PGSERVICE or PGOPTIONS, could select the user's own database or other settings.
        command.Environment.Clear();
        command.Environment["PGHOST"] = "127.0.0.1";
        command.Environment["PGPORT"] = $"{PrimaryPort}";
        command.Environment["PGUSER"] = User;
        command.Environment["PGPASSWORD"] = _password;
        return command;
    }
}
