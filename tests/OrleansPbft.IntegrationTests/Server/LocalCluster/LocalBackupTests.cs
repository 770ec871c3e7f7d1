using System.Net;
using System.Text;
using OrleansPbft.ClientConsole.Tests.Support;
using OrleansPbft.Receipts.Tests;
using OrleansPbft.Security;
using OrleansPbft.Server.Tests.Support;

namespace OrleansPbft.Server.Tests;

/// <summary>A running local cluster gives its operator an ordinary backup file.</summary>
[Trait("Category", "Long")]
public sealed class LocalBackupTests : IDisposable
{
    private const string ApplicationToken = "the-token-of-the-application-0123456789";
    private const string ClientToken = "the-token-of-the-clients-0123456789";

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("orleanspbft-local-backup-");

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    private string Backup => PathOf("backup.pbft");

    public void Dispose() => _folder.Delete(recursive: true);

    [Fact]
    public async Task The_backup_has_the_last_call_and_is_verified_exported_and_restored()
    {
        await using (var silo = await StartAsync())
        {
            await ConsoleRun.OfAsync("put", "deed", "alice", "--endpoint", silo.Address).Says();
            var saved = await ConsoleRun
                .OfAsync("backup", "--out", Backup, "--endpoint", silo.Address, "--json")
                .Json();

            Assert.Equal(0, saved.GetProperty("missingBatches").GetInt32());
            Assert.Equal($"{silo.Cluster.Id}", saved.GetProperty("cluster").GetString());
            await File.WriteAllTextAsync(PathOf("cluster.json"), silo.Cluster.Info.ToJson(), Cancelled);
            await AssertRefusedAsync(silo, ApplicationToken);
            await AssertRefusedAsync(silo, ClientToken);
        }

        var verified = await ConsoleRun.OfAsync("backup", "verify", Backup, "--cluster", PathOf("cluster.json"));
        Assert.Equal(0, verified.ExitCode);
        Assert.Contains("One process has made all these signatures", verified.Output, StringComparison.Ordinal);
        await ConsoleRun.OfAsync("backup", "export", Backup, "--out", PathOf("lines.jsonl")).Says();
        Assert.Equal(
            ["""{"service":"KeyValueStore/1","key":"deed","version":1,"value":"alice"}"""],
            await File.ReadAllLinesAsync(PathOf("lines.jsonl"), Cancelled)
        );

        using var members = new MemberFolders();
        await ConsoleRun
            .OfAsync("backup", "verify", Backup, "--cluster", Path.Combine(members[0], ConfigFolder.Cluster))
            .Fails("One file is of the cluster");
        await VerifyChangedAsync("alice", "alicf").Fails("is not a valid backup");
        await VerifyChangedAsync("\"replica-", "\"replicb-").Fails("is not that of a member");
        await VerifyChangedAsync($"\"formatVersion\":{Core.FormatVersions.Newest}", "\"formatVersion\":9")
            .Fails("Use a newer release");

        var restored = await ConsoleRun
            .OfAsync("cluster", "recover", "--backup", Backup, "--out", PathOf("restored"), "--json")
            .Json();
        await using (var silo = await StartAsync("restored"))
        {
            Assert.Equal(restored.GetProperty("cluster").GetString(), $"{silo.Cluster.Id}");
            Assert.NotEqual(restored.GetProperty("from").GetString(), $"{silo.Cluster.Id}");
            var told = await ClusterInfo.FetchAsync(new(silo.Address), Cancelled);
            Assert.Equal(restored.GetProperty("from").GetString(), told.RecoveredFrom);
            await ConsoleRun.OfAsync("get", "deed", "--endpoint", silo.Address).Says("alice");
            await ConsoleRun.OfAsync("put", "deed", "bob", "--endpoint", silo.Address).Says();
        }

        await RecoverAsync("--backup", Backup).Fails("It is the backup of a local cluster");
        await RecoverAsync("--journal", PathOf("data")).Fails("It belongs to a local cluster");
        await RecoverAsync("--journal", ConfigFolder.JournalOf(PathOf("data"), 1)).Fails("pbft docs pilot");

        Task<ConsoleRun> RecoverAsync(string option, string source) =>
            ConsoleRun.OfAsync([
                "cluster",
                "recover",
                option,
                source,
                $"--out={PathOf("recovered")}",
                .. Enumerable.Range(0, 4).Select(i => $"--member={Path.Combine(members[i], ConfigFolder.Member)}"),
            ]);
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task A_cluster_that_has_executed_nothing_is_saved_too()
    {
        await using var silo = await StartAsync();

        var saved = await ConsoleRun.OfAsync("backup", "--out", Backup, "--endpoint", silo.Address, "--json").Json();

        Assert.Equal((0, 0), (saved.GetProperty("missingBatches").GetInt32(), saved.GetProperty("entries").GetInt32()));
    }

    private static async Task AssertRefusedAsync(TestSilo silo, string token)
    {
        using var http = new HttpClient { DefaultRequestHeaders = { Authorization = new("Bearer", token) } };
        using var answer = await http.PostAsync(new Uri($"{silo.Address}/v1/backup"), content: null, Cancelled);
        Assert.Equal(HttpStatusCode.Forbidden, answer.StatusCode);
    }

    private Task<TestSilo> StartAsync(string directory = "data") =>
        TestSilo.StartWithAsync(silo =>
        {
            silo.Configuration["Pbft:Http:ApplicationToken"] = ApplicationToken;
            silo.Configuration["Pbft:Http:ClientToken"] = ClientToken;
            silo.AddPbftLocalCluster(options =>
            {
                TestSilo.BePatient(options);
                (options.JournalDirectory, options.Service) = (PathOf(directory), "KeyValueStore");
            });
            silo.AddPbftEndpoints(TestSilo.AnyPort);
        });

    private async Task<ConsoleRun> VerifyChangedAsync(string original, string changed)
    {
        var text = await File.ReadAllTextAsync(Backup, Encoding.Latin1, Cancelled);
        var forged = Encoding.Latin1.GetBytes(text.Replace(original, changed, StringComparison.Ordinal));
        await File.WriteAllBytesAsync(PathOf("changed.pbft"), forged, Cancelled);
        return await ConsoleRun.OfAsync("backup", "verify", PathOf("changed.pbft"));
    }

    private string PathOf(string name) => Path.Combine(_folder.FullName, name);
}
