using System.Diagnostics;
using System.Text;
using System.Text.Json;
using OrleansPbft.ClientConsole.Clusters;
using OrleansPbft.ClientConsole.Tests.Support;
using OrleansPbft.Security;
using OrleansPbft.Services;
using OrleansPbft.Tests;

namespace OrleansPbft.ClientConsole.Tests;

/// <summary>
/// Tests <c>pbft cluster</c> with real supervisors. Shell commands stand in for the silos, because they start at once.
/// </summary>
public sealed class ClusterCommandTests : IAsyncDisposable
{
    private const string Serve = """trap 'echo bye; exit 0' TERM; echo "Serving. $*";""" + Wait;
    private const string Wait = " for i in $(seq 1200); do sleep 0.1; done";

    private readonly DirectoryInfo _temporary = Directory.CreateTempSubdirectory("orleanspbft-cluster-");

    private string Folder => Path.Combine(_temporary.FullName, "my silos");

    [Fact]
    public async Task A_silo_runs_in_a_session_of_its_own_until_it_is_stopped_gracefully()
    {
        var start = await StartAsync(Serve, "--replicas", "1", "--http-port", "6080");

        Assert.Equal(ExitCode.Done, start.ExitCode);
        using var silo = Process.GetProcessById(Silo(0).ReadProcessId()!.Value);
        using var self = Process.GetCurrentProcess();
        Assert.NotEqual(self.SessionId, silo.SessionId);
        Assert.Contains(
            $"replica-0  http://127.0.0.1:6080  running, process {silo.Id}\n",
            start.Output,
            StringComparison.Ordinal
        );
        Assert.EndsWith(
            $"--config {Client.ShellWord.OfPath($"{Folder}/client")} call\n",
            start.Output,
            StringComparison.Ordinal
        );

        var stop = await RunAsync("stop", "--json");

        Assert.Empty(JsonFields.Problems("cluster stop", stop.Json));
        Assert.Equal(["replica-0"], Names(stop, "stopped"));
        Assert.True(silo.HasExited);
        OtherAccounts.AssertCannotRead(Silo(0).LogFile);
        OtherAccounts.AssertCannotRead(Path.Combine(Folder, "launch.json"));
        Assert.Equal(
            [$"Serving. --config {Silo(0).FullName}", "bye", "The silo ended with exit code 0"],
            Silo(0).ReadLog()
        );
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_later_start_adds_the_other_members_with_the_same_kind_command_and_settings()
    {
        var first = await StartAsync(Serve, "--orleans", "--setting", "Pbft:B=c d", "--member", "replica-2", "--json");
        var second = await RunAsync("start", "--replicas", "7", "--json");

        Assert.Empty(JsonFields.Problems("cluster start", first.Json));
        Assert.Equal(["replica-2"], Names(first, "started"));
        Assert.Equal(["replica-0", "replica-1", "replica-3"], Names(second, "started"));
        Assert.Contains("has keys already. Ignored: --replicas.", second.Errors, StringComparison.Ordinal);
        Assert.Equal(
            [$"Serving. --config {Silo(3).FullName} --Pbft:Silos:File=../silos.json --Pbft:B=c d"],
            Silo(3).ReadLog()
        );
        var founded = ClusterFile.Load(Path.Combine(Folder, "cluster.json")).Current;
        Assert.Equal((AccessMode.Open, "Grains"), (founded.Access, founded.Service));
        Assert.Equal(["replica-1"], Names(await RunAsync("stop", "--member", "replica-1", "--json"), "stopped"));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task The_folder_of_a_non_member_is_started_only_by_name()
    {
        await ConsoleRun.OfAsync("keys", "init", "--replicas", "1", "--out", Folder);
        await ConsoleRun.OfAsync(
            "keys",
            "member",
            "--name",
            "erin",
            "--address",
            "a:1",
            "--out",
            Path.Combine(Folder, "erin")
        );

        Assert.Equal(["replica-0"], Names(await StartAsync(Serve, "--json"), "started"));
        Assert.Contains("stopped, not a member", (await RunAsync("list")).Output, StringComparison.Ordinal);
        Assert.Equal(["erin"], Names(await RunAsync("start", "--member", "erin", "--json"), "started"));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task If_one_silo_does_not_start_the_others_are_stopped_and_new_keys_are_deleted()
    {
        // Replica 2 fails once the other replicas run. Each of the others records its own exit outside the cluster's
        // folder.
        var run = await StartAsync(
            $"""
            cd '{_temporary}'
            case $2 in *-2) until [ -e replica-0 -a -e replica-1 -a -e replica-3 ]; do sleep 0.1; done
              echo '12:00:00 info: noise'; echo 'Another program uses that port.' >&2; exit 1;; esac
            name=$(basename "$2"); trap 'mv $name $name.stopped; exit 0' TERM; touch $name; echo Serving.;{Wait}
            """
        );

        Assert.Equal(ExitCode.Failure, run.ExitCode);
        Assert.EndsWith(
            """
            replica-2 did not start. From its log:
              Another program uses that port.
              The silo ended with exit code 1
            No silo was started, and the new keys are deleted. For other ports, add: --port 7100 --http-port 5180. An address in a --setting is the same for all silos, so put that into each member's appsettings.json.

            """,
            run.Errors,
            StringComparison.Ordinal
        );
        Assert.Equal(3, _temporary.GetFiles("*.stopped").Length);
        Assert.False(Directory.Exists(Folder));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_start_with_another_program_than_the_agreed_one_fails()
    {
        const string Entry = "This silo runs no replica in epoch 1. It has another program than the agreed one";

        var start = await StartAsync($"echo '{Entry}'; {Serve}", "--replicas", "1");

        Assert.Equal(ExitCode.Failure, start.ExitCode);
        Assert.Contains("AGREED-BUILD", start.Errors, StringComparison.Ordinal);
        Assert.DoesNotContain("Try:", (await RunAsync("list")).Output, StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_silo_that_ends_for_an_upgrade_is_not_taken_for_a_wrong_build()
    {
        await StartAsync(Serve, "--replicas", "1");
        await File.AppendAllLinesAsync(
            Path.Join(Folder, "replica-0", "silo.log"),
            [
                "This silo runs no replica in epoch 1. It has another program than the agreed one",
                "Epoch 1 has another program. This process ends with 3. Start the agreed build in its place",
            ],
            TestContext.Current.CancellationToken
        );

        var list = (await RunAsync("list")).Output;

        Assert.Contains("stopping", list, StringComparison.Ordinal);
        Assert.DoesNotContain("AGREED-BUILD", list, StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_relative_command_is_not_looked_up_beside_the_executable_that_starts_it()
    {
        // The supervisor's executable is dotnet, and the current directory has no such file.
        var start = await RunAsync("start", "--replicas", "1", "--", "./dotnet");

        Assert.Contains($"'{Path.GetFullPath("dotnet")}' cannot be started", start.Errors, StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_failed_start_keeps_older_keys_and_is_not_remembered()
    {
        await StartAsync(Serve, "--replicas", "1");
        await RunAsync("stop");

        var failed = await RunAsync("start", "--json", "--", "no-such-program");

        var error = failed.Json.GetProperty("error");
        Assert.Equal("not-started", error.GetProperty("code").GetString());
        Assert.Contains(
            "'no-such-program' cannot be started",
            error.GetProperty("message").GetString(),
            StringComparison.Ordinal
        );
        Assert.Equal(["replica-0"], Names(await RunAsync("start", "--json"), "started"));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task An_interrupted_start_stops_its_silos_and_keeps_their_folders()
    {
        using var interrupt = new CancellationTokenSource();
        var start = ConsoleRun.OfAsync(
            ["cluster", "start", Folder, "--replicas", "1", .. Shell(Wait)],
            TextReader.Null,
            stop: interrupt
        );
        await UntilAsync(() => Silo(0).ReadProcessId() is not null);

        Assert.Contains("Another console is starting", (await RunAsync("start")).Errors, StringComparison.Ordinal);
        await interrupt.CancelAsync();

        Assert.Contains("Interrupted.", (await start).Errors, StringComparison.Ordinal);
        Assert.False(Silo(0).IsRunning);
        Assert.True(File.Exists(Path.Combine(Silo(0).FullName, ConfigFolder.Member)));
    }

    [Fact]
    public async Task An_application_that_hosts_a_silo_serves_once_it_has_started()
    {
        var start = await StartAsync(
            "echo '      Application started. Press Ctrl+C to shut down.';" + Wait,
            "--replicas",
            "1"
        );

        Assert.Equal(ExitCode.Done, start.ExitCode);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_silo_that_was_killed_is_listed_with_its_exit_code_and_starts_again()
    {
        await StartAsync(Serve, "--replicas", "1");
        using (var silo = Process.GetProcessById(Silo(0).ReadProcessId()!.Value))
            silo.Kill();
        await UntilAsync(() => !Silo(0).IsRunning);

        Assert.Contains("exited with code 137\n", (await RunAsync("list")).Output, StringComparison.Ordinal);
        Assert.Empty(JsonFields.Problems("cluster list", (await RunAsync("list", "--json")).Json));
        Assert.Equal(["replica-0"], Names(await RunAsync("start", "--json"), "started"));
        Assert.True(File.Exists(Silo(0).LogFile + ".old"));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task After_an_upgrade_the_list_asks_for_the_new_build()
    {
        await StartAsync(Serve, "--replicas", "1");
        await RunAsync("stop");
        await File.AppendAllLinesAsync(
            Silo(0).LogFile,
            [$"{SiloFolder.EndedWith}{OrleansPbft.Client.SiloExitCode.Upgrade}"],
            TestContext.Current.CancellationToken
        );

        var list = (await RunAsync("list")).Output;

        Assert.Contains("for an upgrade", list, StringComparison.Ordinal);
        Assert.Contains("-- dotnet NEW-BUILD.dll", list, StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_silo_stops_when_its_folder_is_deleted()
    {
        await StartAsync(Serve, "--replicas", "1");
        using var silo = Process.GetProcessById(Silo(0).ReadProcessId()!.Value);

        Directory.Delete(Folder, recursive: true);

        await UntilAsync(() => silo.HasExited);
    }

    [Fact]
    public async Task An_unrelated_process_with_the_recorded_id_is_not_stopped()
    {
        await ConsoleRun.OfAsync("keys", "init", "--replicas", "1", "--out", Folder);
        Silo(0).WriteProcessId(Environment.ProcessId);
        await File.WriteAllTextAsync(Silo(0).LockFile, "", TestContext.Current.CancellationToken);

        Assert.Contains("  stopped\n", (await RunAsync("list")).Output, StringComparison.Ordinal);
        Assert.Empty(Names(await RunAsync("stop", "--json"), "stopped"));
    }

    [Theory]
    [InlineData("list", "There is no cluster in")]
    [InlineData("stop", "There is no cluster in")]
    [InlineData("start 4", "The number of replicas follows --replicas")]
    [InlineData("start --Urls=x", "There is no option --Urls=x.")]
    [InlineData("start --replicas 3", "A cluster has 4 to 64 replicas")]
    [InlineData("start --http-port 65534", "--http-port must leave a port")]
    [InlineData(
        "start --member erin",
        "has no member erin. Its members are replica-0, replica-1, replica-2, replica-3."
    )]
    [InlineData("start --setting Durability", "'Durability' is not a setting.")]
    [InlineData("start --setting ConnectionStrings:Bank=x", "the variable ConnectionStrings__Bank")]
    [InlineData("start --setting Pbft:Http:ClientToken=x", "could read the token")]
    [InlineData("start --setting Pbft:Http:Token=x", "could read the token")]
    [InlineData("start --setting Pbft:Http:ApplicationToken=x", "could read the token")]
    [InlineData("start --orleans --access Listed", "Only a federation can serve listed clients.")]
    [InlineData("start --project nowhere", "There is no project nowhere.")]
    [InlineData("start --project . -- dotnet", "either --project or a command")]
    public async Task A_wrong_command_line_is_explained_and_leaves_nothing(string line, string explanation)
    {
        var words = line.Split(' ');

        var run = await RunAsync(words[0], words[1..]);

        Assert.Equal(ExitCode.Usage, run.ExitCode);
        Assert.Contains(explanation, run.Errors, StringComparison.Ordinal);
        Assert.False(Directory.Exists(Folder));
    }

    [Fact]
    public async Task A_folder_with_other_files_is_not_touched()
    {
        var other = Directory.CreateDirectory(Path.Combine(Folder, "photos"));

        var run = await RunAsync("start");

        Assert.Contains("is not empty. Name another folder.", run.Errors, StringComparison.Ordinal);
        Assert.Equal([other.FullName], Directory.GetFileSystemEntries(Folder));
    }

    [Theory]
    [InlineData("""{"isOrleansCluster":false,"command":[],"workingDirectory":"","settings":[]}""", "is a federation.")]
    [InlineData("{}", "launch.json cannot be read. Correct or delete it.")]
    public async Task The_kind_of_a_cluster_does_not_change(string remembered, string explanation)
    {
        await ConsoleRun.OfAsync("keys", "init", "--replicas", "1", "--out", Folder);
        await File.WriteAllTextAsync(
            Path.Combine(Folder, "launch.json"),
            remembered,
            TestContext.Current.CancellationToken
        );

        Assert.Contains(explanation, (await RunAsync("start", "--orleans")).Errors, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("cluster start -- dotnet a.dll", "cluster")]
    [InlineData("cluster start bank -- dotnet a.dll", "bank")]
    public void The_first_word_of_a_command_is_not_taken_for_the_folder(string line, string folder)
    {
        var start = new System.CommandLine.Command("start");
        var options = new StartOptions(start);

        Assert.Equal(folder, options.FolderOf(start.Parse(line.Split(' ')[2..])).Root.ToString());
    }

    [Theory]
    [Trait("Category", "Long")]
    [InlineData("", "", false, 256, true)]
    [InlineData("\"orleans\": true,", "", true, 256, true)]
    [InlineData(
        "\"orleans\": true,",
        "--orleans false --access Open --option LedgerMiB=64 --role-authority 0123456789abcdef0123456789abcdef",
        false,
        64,
        false,
        Traits = ["Category", "Nightly"]
    )]
    public async Task A_project_gives_the_defaults_of_a_new_cluster(
        string addedToTemplate,
        string line,
        bool isOrleans,
        int ledger,
        bool hasKey
    )
    {
        // This project builds at once, and its "assembly" is the project file.
        var project = _temporary.CreateSubdirectory("Bank.Silo").FullName;
        await File.WriteAllTextAsync(
            Path.Combine(project, "Bank.Silo.proj"),
            """<Project><PropertyGroup><TargetPath>$(MSBuildProjectFullPath)</TargetPath></PropertyGroup><Target Name="Build" /></Project>""",
            TestContext.Current.CancellationToken
        );
        var template = await File.ReadAllTextAsync(
            Path.Combine(Repository.Root, "templates/pbft/PbftApp.Silo", ProjectDefaults.FileName),
            TestContext.Current.CancellationToken
        );
        await File.WriteAllTextAsync(
            Path.Combine(project, ProjectDefaults.FileName),
            template.Insert("{".Length, addedToTemplate),
            TestContext.Current.CancellationToken
        );
        var start = new System.CommandLine.Command("start");
        var options = new StartOptions(start);
        var parse = start.Parse([
            Folder,
            "--project",
            project,
            .. line.Split(' ', StringSplitOptions.RemoveEmptyEntries),
        ]);
        var (cluster, io) = (options.FolderOf(parse), new ConsoleIo(TextReader.Null, TextWriter.Null, TextWriter.Null));

        var launch = await options.LaunchOfAsync(parse, cluster, io, TestContext.Current.CancellationToken);
        options.MakeKeys(parse, cluster, launch);

        var (founded, keyFile) = (cluster.ReadConfiguration(), Path.Combine(_temporary.FullName, "authority.pem"));
        Assert.Equal((isOrleans, ledger), (launch.IsOrleansCluster, founded.Options.LedgerMiB));
        Assert.Equal(hasKey, File.Exists(keyFile));
        using var key = KeyFile.LoadOrCreate(keyFile);
        Assert.Equal(hasKey ? $"{key.ClientId}" : line[^32..], $"{Assert.Single(founded.RoleAuthority)}");
    }

    [Fact]
    public void A_misspelt_default_of_a_project_is_refused()
    {
        File.WriteAllText(Path.Combine(_temporary.FullName, ProjectDefaults.FileName), """{ "option": [] }""");

        var refusal = Assert.Throws<InvalidDataException>(() => ProjectDefaults.Load(_temporary));

        Assert.Contains("'option'", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Declaring_a_journal_lost_never_replaces_a_pending_key()
    {
        await ConsoleRun.OfAsync("keys", "init", "--replicas", "1", "--out", Folder);
        var key = Path.Combine(Silo(0).FullName, ConfigFolder.Journals, ConfigFolder.VotingKey);
        var before = KeyFile.PublicKeyIn(key);

        var run = await ConsoleRun.OfAsync("--config", Silo(0).FullName, "members", "declare-lost");

        Assert.Contains($"'pbft keys show' shows for {key},", run.Errors, StringComparison.Ordinal);
        Assert.Equal(before, KeyFile.PublicKeyIn(key));
        Assert.Contains($"{before!.Value.Fingerprint}", (await ConsoleRun.OfAsync("keys", "show", key)).Output);
    }

    [Fact]
    public void The_log_says_how_many_lines_a_full_disk_has_lost()
    {
        using var disk = new FullDisk();
        var log = new SiloLog(disk);
        log.WriteLine("one");
        log.WriteLine("two");

        disk.IsFull = false;
        log.WriteLine("three");
        log.WriteLine("four");

        Assert.Equal(
            "\nLines of this log that could not be written: 2\nthree\nfour\n",
            Encoding.UTF8.GetString(disk.ToArray())
        );
    }

    public async ValueTask DisposeAsync()
    {
        await RunAsync("stop");
        _temporary.Delete(recursive: true);
    }

    private static string[] Shell(string script)
    {
        Requires.Unix("a shell script in place of a silo");
        return ["--", "sh", "-c", script, "silo"];
    }

    private static string[] Names(ConsoleRun run, string member) =>
        run.Json.GetProperty(member).Deserialize<string[]>()!;

    private static async Task UntilAsync(Func<bool> condition)
    {
        using var limit = new CancellationTokenSource(SafetyNet.Limit);
        while (!condition())
            await Task.Delay(20, limit.Token);
    }

    private SiloFolder Silo(int replica) => new(Path.Combine(Folder, $"replica-{replica}"));

    private Task<ConsoleRun> StartAsync(string script, params string[] options) =>
        RunAsync("start", [.. options, .. Shell(script)]);

    private Task<ConsoleRun> RunAsync(string command, params string[] arguments) =>
        ConsoleRun.OfAsync(["cluster", command, Folder, .. arguments]);

    private sealed class FullDisk : MemoryStream
    {
        public bool IsFull { get; set; } = true;

        public override void Write(ReadOnlySpan<byte> buffer)
        {
            if (IsFull)
                throw new IOException("No space left on device");
            base.Write(buffer);
        }
    }
}
