using System.Security.Cryptography;
using System.Text;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Serialization.Configuration;
using OrleansPbft.ClientConsole.Tables;
using OrleansPbft.ClientConsole.Tests.Support;
using OrleansPbft.Server.Tests.Support;
using OrleansPbft.Simulator.Grains;
using OrleansPbft.Tests;

namespace OrleansPbft.ClientConsole.Tests.Tables;

/// <summary>The commands for tables, with a real cluster.</summary>
[Trait("Category", "Long")]
public sealed class TableCommandTests(TableCommandTests.Cluster cluster) : IClassFixture<TableCommandTests.Cluster>
{
    private const int Tills = 20;
    private const int RowsOfTill = 150;

    [Theory]
    [InlineData(ProgramProcess.Kill)]
    [InlineData(ProgramProcess.Interrupt)]
    public async Task A_load_that_a_signal_has_ended_continues_and_runs_each_row_once(int signal)
    {
        var (first, load) = (1000 * signal, WriteTills(1000 * signal));
        await using (var console = ProgramProcess.Start("Console", cluster.Arguments(load)))
        {
            await WaitForRowsAsync(first);
            console.Signal(signal);
            Assert.NotEqual(ExitCode.Done, await console.ExitAsync());
        }

        var resumed = await cluster.RunAsync([.. load, "--json"]);

        Assert.InRange(resumed.Json.GetProperty("loadedEarlier").GetInt32(), 1, (Tills * RowsOfTill) - 1);
        await AssertEachRowHasRunOnceAsync(first);
    }

    [Fact]
    public async Task A_load_outlasts_a_change_of_the_primary()
    {
        var load = cluster.RunAsync(WriteTills(first: 100));
        await WaitForRowsAsync(100);
        var primary = await FindPrimaryAsync();

        await cluster.RunAsync("fault", $"{primary}", "silent");

        Assert.False(load.IsCompleted);
        Assert.Equal(ExitCode.Done, (await load).ExitCode);
        Assert.NotEqual(primary, await FindPrimaryAsync());
        await cluster.RunAsync("fault", $"{primary}", "heal");
        await AssertEachRowHasRunOnceAsync(100);
    }

    [Fact]
    public async Task Loaded_grains_are_written_as_the_same_table_by_a_list_and_a_query()
    {
        var note = new string('n', 150_000); // more than a result holds, and more than a row of the state
        var file = cluster.Write(
            "deeds.csv",
            $"key,owner,price,validUntil,note\na,Zoë,1.50,2026-01-01,=1\nb,Zoë,-2,2026-01-02,\nc,Zoë,3,2026-01-03,{note}\n"
        );
        Assert.Equal(
            ExitCode.Done,
            (await cluster.RunAsync("grains", "load", "Deed", "Issue", file, "--key-column", "key")).ExitCode
        );

        var listed = await cluster.RunAsync("grains", "keys", "Deed", "--state", "--all", "--csv", "--limit", "1");
        var found = await cluster.RunAsync("grains", "find", "Deed", "Owner", "Zoë", "--state", "--all", "--csv");
        var keys = await cluster.RunAsync("grains", "keys", "Deed", "--csv", "--limit", "2");
        var page = await cluster.RunAsync("grains", "keys", "Deed", "--state", "--json");

        var lines = Encoding.UTF8.GetString(Encoding.Latin1.GetBytes(listed.Output)).Split("\r\n");
        Assert.Equal(5, lines.Length);
        Assert.StartsWith(
            "\uFEFFkey,owner,price,validUntil,kind,note,place.town,place.floor,units,",
            lines[0],
            StringComparison.Ordinal
        );
        Assert.StartsWith("a,Zoë,1.50,2026-01-01,Wind,'=1,,,1,", lines[1], StringComparison.Ordinal);
        Assert.Contains(note, lines[3], StringComparison.Ordinal);
        Assert.Equal(listed, found);
        Assert.Contains(
            "that a cell holds",
            (await cluster.RunAsync("grains", "keys", "Deed", "--state", "--all", "--xlsx")).Errors,
            StringComparison.Ordinal
        );
        Assert.Equal(("key\r\na\r\nb\r\n", "  There are more: --after b\n"), (keys.Output[3..], keys.Errors));
        Assert.Empty(JsonFields.Problems("grains keys", page.Json));
        Assert.Equal("a\nb\nc\n", (await cluster.RunAsync("grains", "keys", "Deed", "--all", "--limit", "2")).Output);
        Assert.Contains(
            note,
            (await cluster.RunAsync("grains", "state", "Deed", "c")).Output,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task A_backup_gives_the_table_of_its_checkpoint_each_time()
    {
        var (folder, backup, table) = (
            cluster.PathOf("federation"),
            cluster.PathOf("a.backup"),
            cluster.PathOf("a.csv")
        );
        await SucceedAsync(
            "keys",
            "init",
            "--out",
            folder,
            "--replicas",
            "1",
            "--address",
            $"127.0.0.1:{TestPorts.Reserve()}",
            "--service=Grains"
        );
        var member = Path.Combine(folder, "replica-0");
        await using var silo = await TestSilo.StartMemberAsync(member, AddGrains);
        string[] client = ["--config", Path.Combine(folder, "client")];
        var file = cluster.Write(
            "large.csv",
            $"key,owner,price,validUntil,note\na,=Zoë,1.50,2026-01-01,\nb,bob,2,2026-01-02,{new string('n', 150_000)}\n"
        );
        await SucceedAsync(["grains", "load", "Deed", "Issue", file, "--key-column", "key", .. client]);
        var live = await SucceedAsync(["grains", "keys", "Deed", "--state", "--all", "--csv", .. client]);
        await SucceedAsync("backup", "--out", backup, "--folder", member, "--endpoint", silo.Address);

        var piped = await SucceedAsync("backup", "export", backup, "--grain", "Deed", "--csv");
        var saved = await SucceedAsync(
            "backup",
            "export",
            backup,
            "--grain",
            "Deed",
            "--csv",
            "--out",
            table,
            "--json"
        );
        var unknown = await ConsoleRun.OfAsync("backup", "export", backup, "--grain", "Dead", "--csv");

        var bytes = await File.ReadAllBytesAsync(table, TestContext.Current.CancellationToken);
        Assert.Equal(live.Output, piped.Output);
        Assert.Equal(live.Output, Encoding.Latin1.GetString(bytes));
        Assert.Contains(Convert.ToHexStringLower(SHA256.HashData(bytes)), piped.Errors, StringComparison.Ordinal);
        Assert.Empty(JsonFields.Problems("backup export", saved.Json));
        Assert.Equal((ExitCode.Failure, ""), (unknown.ExitCode, unknown.Output));
        Assert.Contains("Did you mean 'Deed'?", unknown.Errors, StringComparison.Ordinal);

        var book = cluster.PathOf("a.xlsx");
        var tooLong = await ConsoleRun.OfAsync("backup", "export", backup, "--grain", "Deed", "--xlsx", "--out", book);
        Assert.Contains("that a cell holds", tooLong.Errors, StringComparison.Ordinal);
        Assert.False(File.Exists(book));
        string[] load = ["grains", "load", "Deed", "Issue", "--key-column", "key", .. client];
        await SucceedAsync([.. load, cluster.Write("short.csv", "key,owner,price,validUntil\nb,bob,2,2026-01-02\n")]);
        await SucceedAsync("backup", "--out", $"{backup}2", "--folder", member, "--endpoint", silo.Address);
        await SucceedAsync("backup", "export", $"{backup}2", "--grain", "Deed", "--xlsx", "--out", book);
        await SucceedAsync([.. load, book]);
        Assert.Matches(
            "\na,'=Zo.+,1.5,2026-01-01,Wind,,.*\nb,bob,2,2026-01-02,Wind,new,",
            (await SucceedAsync(["grains", "keys", "Deed", "--state", "--all", "--csv", .. client])).Output
        );

        static async Task<ConsoleRun> SucceedAsync(params string[] command)
        {
            var run = await ConsoleRun.OfAsync(command);
            Assert.True(run.ExitCode == ExitCode.Done, run.Errors);
            return run;
        }
    }

    [Fact]
    public async Task A_workbook_loads_in_batches()
    {
        var file = cluster.PathOf("batches.xlsx");
        WorkbookTests.Save(
            file,
            [
                [new("till"), new("amount")],
                .. Enumerable
                    .Range(0, 250)
                    .Select(static row => (Cell[])[new("60"), new($"{row}", Kind: CellKind.Number)]),
            ]
        );

        var run = await cluster.RunAsync(
            "grains",
            "load",
            "Till",
            "AddAll",
            file,
            "--key-column",
            "till",
            "--batch",
            "100",
            "--sheet",
            "table"
        );

        Assert.StartsWith("250 rows: 250 loaded.", run.Output, StringComparison.Ordinal);
        Assert.Equal(Enumerable.Range(0, 250), await AmountsOfAsync(60));
    }

    [Theory]
    [InlineData("Till AddAll --batch 0", "at least 1")]
    [InlineData("Till Add --booleans ja", "--booleans needs")]
    [InlineData("Till Amounts", "read-only")]
    [InlineData("Till Ad", "Did you mean 'Add'?")]
    [InlineData("Till Add --date-format dd/mm/yyyy", "--date-format needs")]
    [InlineData("Till Add --date-format d/M", "--date-format needs")]
    [InlineData("Till Add --date-format d", "--date-format needs")]
    [InlineData("Till Add --first-year 50", "four digits")]
    [InlineData("Till Add --time-zone Atlantis", "no time zone")]
    public async Task A_wrong_command_line_is_refused(string words, string problem)
    {
        var run = await cluster.RunAsync(["grains", "load", .. words.Split(' '), "none.csv", "--key-column", "till"]);

        Assert.Equal(ExitCode.Usage, run.ExitCode);
        Assert.Contains(problem, run.Errors, StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_outcome_is_done_failed_or_not_recorded_and_asking_runs_nothing()
    {
        await cluster.RunAsync("call", "Till", "50", "Add", "5", "--id", "paid");
        await cluster.RunAsync("call", "Till", "50", "Add", "-1", "--id", "refused");

        foreach (
            var (id, exitCode) in new[]
            {
                ("paid", ExitCode.Done),
                ("refused", ExitCode.Failure),
                ("other", ExitCode.NotFound),
            }
        )
        {
            var run = await cluster.RunAsync("grains", "outcome", id, "--json");
            Assert.Equal(exitCode, run.ExitCode);
            Assert.Empty(JsonFields.Problems("grains outcome", run.Json));
        }

        Assert.Equal([5], await AmountsOfAsync(50));
    }

    /// <summary>The grains' assembly has no generated manifest, so that no other silo of this process runs them.</summary>
    internal static void AddGrains(ISiloBuilder silo) =>
        silo.Services.Configure<TypeManifestOptions>(static manifest =>
            manifest.InterfaceImplementations.UnionWith([typeof(Deed), typeof(Till)])
        );

    private string[] WriteTills(int first)
    {
        var rows = Enumerable.Range(0, Tills * RowsOfTill).Select(row => $"{first + (row % Tills)},{row / Tills}\n");
        return
        [
            "grains",
            "load",
            "Till",
            "Add",
            cluster.Write($"{first}.csv", $"till,amount\n{string.Concat(rows)}"),
            "--key-column",
            "till",
        ];
    }

    private Task WaitForRowsAsync(int till) =>
        TestSilo.Eventually(async () => await AmountsOfAsync(till) is [_, _, ..]);

    private Task<List<int>> AmountsOfAsync(int till) => cluster.Client.GetGrain<ITill>(till).Amounts();

    private async Task<int> FindPrimaryAsync() =>
        (await cluster.RunAsync("status", "--json")).Json.GetProperty("primary").GetInt32();

    private async Task AssertEachRowHasRunOnceAsync(int first)
    {
        for (var till = first; till < first + Tills; till++)
            Assert.Equal(Enumerable.Range(0, RowsOfTill), await AmountsOfAsync(till));
    }

    public sealed class Cluster : IAsyncLifetime
    {
        private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("orleanspbft-tables-");
        private TestSilo _silo = null!;

        public PbftClient Client { get; private set; } = null!;

        public async ValueTask InitializeAsync()
        {
            _silo = await TestSilo.StartWithAsync(static silo =>
            {
                AddGrains(silo);
                silo.AddPbftLocalCluster(static options =>
                    {
                        options.JournalDirectory = PbftOptions.InMemory;
                        options.FaultInjection.Enabled = true;
                    })
                    .AddPbftEndpoints(TestSilo.AnyPort);
            });
            KeyFile.LoadOrCreate(PathOf("key.pem")).Dispose();
            Client = await PbftClient.ConnectAsync(new PbftClientOptions { Endpoints = [new(_silo.Address)] });
        }

        public string PathOf(string name) => Path.Combine(_folder.FullName, name);

        public string Write(string name, string text)
        {
            File.WriteAllText(PathOf(name), text);
            return PathOf(name);
        }

        public string[] Arguments(string[] command) =>
            [.. command, "--endpoint", _silo.Address, "--key", PathOf("key.pem")];

        public async ValueTask DisposeAsync()
        {
            await Client.DisposeAsync();
            await _silo.DisposeAsync();
            _folder.Delete(recursive: true);
        }

        internal Task<ConsoleRun> RunAsync(params string[] command) => ConsoleRun.OfAsync(Arguments(command));
    }
}
