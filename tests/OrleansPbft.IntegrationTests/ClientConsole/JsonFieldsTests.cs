using System.Text.Json;
using OrleansPbft.ClientConsole.Commands;
using OrleansPbft.ClientConsole.Tests.Support;
using OrleansPbft.Core;
using OrleansPbft.Storage;
using OrleansPbft.Tests;

namespace OrleansPbft.ClientConsole.Tests;

/// <summary>
/// The JSON of every command has exactly the members that docs/reference/console.md lists, because programs depend on
/// them.
/// </summary>
public sealed class JsonFieldsTests(ScriptedSilo cluster) : IClassFixture<ScriptedSilo>, IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("orleanspbft-fields-");

    [Theory]
    [InlineData("put", "put fields/a b")]
    [InlineData("put", "put fields/a c --if-version 7")]
    [InlineData("get", "get fields/none")]
    [InlineData("put", "put fields/b x --if-version 0")]
    [InlineData("incr", "incr fields/n")]
    [InlineData("list", "list fields/nothing")]
    [InlineData("status", "status")]
    [InlineData("fault list", "fault list")]
    [InlineData("fault", "fault 3 heal")]
    [InlineData("status events", "status events")]
    [InlineData("status phases", "status phases --once")]
    [InlineData("bench", "bench --clients 2 --bundle 4 --operations 16 --warmup 0")]
    [InlineData("bench", "bench --clients 2 --bundle 4 --operations 16 --warmup 0 --reads 50")]
    [InlineData("demo", "demo")]
    [InlineData("demo SCENARIO", "demo four-steps")]
    [InlineData("docs", "docs")]
    [InlineData("docs PAGE", "docs health")]
    [InlineData("completion", "completion zsh")]
    public async Task A_command_answers_with_the_members_that_are_documented(string row, string line)
    {
        var run = await RunAsync(line.Split(' '));
        AssertDocumented(
            run.Json.TryGetProperty("error", out _) && !run.Json.TryGetProperty("asExpected", out _) ? "error" : row,
            run.Json
        );
    }

    [Fact]
    public async Task Json_about_existing_entries_has_the_documented_members()
    {
        await RunAsync("put", "fields/x", "y");
        await ConsoleRun.OfAsync(["put", "fields/z", "-", "--endpoint", cluster.Address], TextReader.Null, [0xFF]);

        AssertDocumented("get", (await RunAsync("get", "fields/x")).Json);
        AssertDocumented("get", (await RunAsync("get", "fields/z")).Json);
        AssertDocumented("list", (await RunAsync("list", "fields/")).Json);
        AssertDocumented("list", (await RunAsync("list", "fields/", "--limit", "1")).Json);
        AssertDocumented("trace", (await RunAsync("trace")).Json);
        AssertDocumented("trace list", (await RunAsync("trace", "list")).Json);
        AssertDocumented("status phases", (await RunAsync("status", "phases", "--once")).Json);
        AssertDocumented("delete", (await RunAsync("delete", "fields/x")).Json);
        AssertDocumented("error", (await RunAsync("delete", "fields/x")).Json);
        AssertDocumented("error", (await RunAsync("put", "fields/z", "x", "--if-version", "0")).Json);
        AssertDocumented("error", (await RunAsync("frob")).Json);
        AssertDocumented(
            "error",
            (await ConsoleRun.OfAsync("get", "a", "--endpoint", "http://127.0.0.1:9", "--json")).Json
        );
    }

    [Fact]
    public async Task Json_about_events_has_the_documented_members()
    {
        await RunAsync("fault", "1", "slow");
        await RunAsync("fault", "1", "heal");

        AssertDocumented("status events", (await RunAsync("status", "events")).Json);
    }

    [Fact]
    public async Task Json_about_keys_has_the_documented_members()
    {
        var folder = Path.Combine(_directory.FullName, "cluster");
        var id = (await RunAsync("keys", "id", "--create", Path.Combine(_directory.FullName, "admin.pem"))).Json;
        var authority = id.GetProperty("client").GetString()!;
        AssertDocumented("keys id", id);
        AssertDocumented(
            "keys consent",
            (await RunAsync("keys", "consent", "--create", Path.Combine(_directory.FullName, "ada.pem"), "bank")).Json
        );
        AssertDocumented(
            "keys sealing",
            (await RunAsync("keys", "sealing", "bank", folder + ".pem", "--no-publish")).Json
        );
        AssertDocumented(
            "keys init",
            (await RunAsync("keys", "init", "--out", folder, "--role-authority", $"domain=bank keys={authority}")).Json
        );
        AssertDocumented(
            "keys client",
            (await RunAsync("keys", "client", "--name", "bob", "--out", Path.Combine(_directory.FullName, "bob"))).Json
        );
        var (member, document) = (Path.Combine(_directory.FullName, "a"), Path.Combine(_directory.FullName, "a.json"));
        AssertDocumented(
            "keys member",
            (await RunAsync("keys", "member", "--name", "a", "--address", "a:1", "--out", member)).Json
        );
        AssertDocumented(
            "keys assemble",
            (await RunAsync("keys", "assemble", Path.Combine(member, "member.json"), "--out", document)).Json
        );
        AssertDocumented("keys sign", (await RunAsync("keys", "sign", document, "--folder", member)).Json);
        var (silo, admin) = (member + "-silo", member + "-admin");
        AssertDocumented(
            "keys silo",
            (await RunAsync("keys", "silo", "--name", "a", "--address", "a:1", "--out", silo)).Json
        );
        AssertDocumented(
            "keys admin",
            (await RunAsync("keys", "admin", Path.Combine(silo, "silo.json"), "--out", admin)).Json
        );
        AssertDocumented("keys identity", (await RunAsync("keys", "identity", "--folder", member)).Json);
        AssertDocumented("keys journal", (await RunAsync("keys", "journal", member + "-new", "--folder", member)).Json);
        AssertDocumented("keys show", (await RunAsync("keys", "show", folder)).Json);
        AssertDocumented("keys show", (await RunAsync("keys", "show", Path.Combine(folder, "replica-1"))).Json);
    }

    [Fact]
    public async Task Json_about_a_journal_has_the_documented_members()
    {
        var folder = Path.Combine(_directory.FullName, "replica-0");
        using (
            var directory = JournalDirectory.Acquire(
                new DirectoryStorage(folder),
                new ClusterId(42),
                new(0),
                new() { SegmentBytes = 8 << 10 }
            )
        )
        {
            using var journal = directory.Open().Journal;
            journal.Append(new(JournalRecordKind.Prepared, View.Initial, new(1), Digest.Of("a"u8), null));
            journal.Flush();
        }

        AssertDocumented("cluster journal inspect", (await RunAsync("cluster", "journal", "inspect", folder)).Json);
        AssertDocumented("cluster journal verify", (await RunAsync("cluster", "journal", "verify", folder)).Json);
    }

    [Fact]
    public void Every_command_has_documented_json_members()
    {
        var commands = TestRoot.Create().Descendants().Where(static command => command.Action is not null);

        Assert.All(commands, static command => Assert.Contains(command.GetPath(), JsonFields.Documented));
    }

    public void Dispose() => _directory.Delete(recursive: true);

    private static void AssertDocumented(string command, JsonElement json) =>
        Assert.Empty(JsonFields.Problems(command, json));

    private Task<ConsoleRun> RunAsync(params string[] arguments) =>
        ConsoleRun.OfAsync([.. arguments, "--endpoint", cluster.Address, "--json"]);
}
