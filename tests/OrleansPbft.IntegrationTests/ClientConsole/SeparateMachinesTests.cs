using System.Text.Json;
using OrleansPbft.ClientConsole.Tests.Support;
using OrleansPbft.Server.Tests.Support;
using OrleansPbft.Services;
using OrleansPbft.Tests;

namespace OrleansPbft.ClientConsole.Tests;

/// <summary>A member's server and its administrator have a folder each, and no private key is in both.</summary>
public sealed class SeparateMachinesTests : IAsyncLifetime
{
    private readonly DirectoryInfo _root = Directory.CreateTempSubdirectory("orleanspbft-machines-");
    private readonly Dictionary<string, TestSilo> _silos = [];

    private string ThroughSilo => $"--config /a --endpoint {_silos["a"].Address}";

    public async ValueTask InitializeAsync() => await MakeKeysAsync("a");

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_silos.Values.Select(static silo => silo.DisposeAsync().AsTask()));
        _root.Delete(recursive: true);
    }

    [Fact]
    public async Task A_silos_file_becomes_a_members_file_only_once_and_only_with_its_proofs()
    {
        var silo = File.ReadAllText(PathOf("a/silo.json"));
        File.WriteAllText(PathOf("edited.json"), silo.Replace("\"a\"", "\"b\"", StringComparison.Ordinal));

        await RefusedAsync("Run 'pbft keys admin'", "keys assemble /a/silo.json --out /doc.json");
        await RefusedAsync("administrator's key already", "keys admin /a/member.json --out /other");
        await RefusedAsync("has not signed", "keys admin /edited.json --out /other");

        Assert.False(Path.Exists(PathOf("other")));
        AssertKeysAreApart();
    }

    [Fact]
    public async Task The_administrator_makes_no_key_for_the_silo_and_takes_none_of_another_member()
    {
        await MakeKeysAsync("b");
        var foreign = await DoneAsync("keys journal /new --folder /b-server");

        await RefusedAsync("'pbft keys journal'", "--config /a members declare-lost");
        await RefusedAsync(
            "on the server of a",
            $"--config /a members declare-lost --new-key {foreign.GetProperty("line")}"
        );
        await RefusedAsync("add --endpoint", "--config /a keys allow /a");
        await RefusedAsync("has a voting key", "keys journal /new --folder /b-server");

        AssertKeysAreApart();
    }

    [Theory]
    [InlineData("secret\n", "secret")]
    [InlineData("# operators\r\nada\tsecret\r\n\r\n", "secret")]
    [InlineData("ada secret\nbob other\n", null)]
    [InlineData("", null)]
    public void The_console_uses_the_token_of_a_folder_that_has_only_one(string text, string? expected)
    {
        using (var file = Security.PrivateFiles.Create(PathOf("a/token")))
            file.Write(System.Text.Encoding.UTF8.GetBytes(text));

        Commands.GlobalOptions.UseTokenIn(PathOf("a"));

        Assert.Equal(expected, Client.SiloHttp.Token);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_member_is_run_and_recovered_without_a_key_of_its_silo_at_the_administrator()
    {
        await FoundAsync();

        await RefusedAsync("Pbft__Client__Token", $"{ThroughSilo} keys allow /a");
        File.Copy(PathOf("a-server/token"), PathOf("a/token"));
        await DoneAsync($"{ThroughSilo} keys allow /a admin");
        await DoneAsync("--config /a put deed a");

        await DoneAsync("keys client --name shop --out /shop");
        await DoneAsync(
            $"{ThroughSilo} keys allow {(await DoneAsync("keys consent /shop a")).GetProperty("consent")} shop"
        );
        Assert.Contains("shop", await ListAsync());
        await DoneAsync($"{ThroughSilo} keys remove shop");
        Assert.DoesNotContain("shop", await ListAsync());

        await RefusedAsync("with --endpoint", "--config /a members rotate voting");
        await RefusedAsync(
            "Your silo does not answer",
            "--config /a --endpoint http://127.0.0.1:9 members rotate voting"
        );
        var voting = (await DoneAsync($"{ThroughSilo} members rotate voting")).GetProperty("votingKey").GetString();
        await EntersAsync(member => member.VotingKey.Fingerprint == voting);

        await RefusedAsync("'pbft keys identity'", "--config /a members rotate identity");
        var identity = await DoneAsync("keys identity --folder /a-server");
        await DoneAsync($"--config /a members rotate identity --new-key {identity.GetProperty("line")}");
        await DoneAsync("--config /b-server members approve a-1 --folder /b");
        await DoneAsync("--config /c-server members approve a-1 --folder /c");
        await EntersAsync(member => member.IdentityKey.Fingerprint == identity.GetProperty("fingerprint").GetString());
        await RefusedAsync(
            "in use already",
            $"--config /a members rotate identity --new-key {identity.GetProperty("line")}"
        );

        await DoneAsync($"{ThroughSilo} backup --out /backup.pbft");

        await _silos["a"].DisposeAsync();
        _silos.Remove("a");
        Directory.Delete(PathOf("a-server/journal"), recursive: true);
        var journal = await DoneAsync("keys journal /a-server/journal --folder /a-server");
        await DoneAsync($"--config /a members declare-lost --new-key {journal.GetProperty("line")}");
        await StartAsync("a");
        await EntersAsync(member => member.VotingKey.Fingerprint == journal.GetProperty("fingerprint").GetString());
        AssertKeysAreApart();

        await MakeKeysAsync("n");
        await DoneAsync("cluster recover --backup /backup.pbft --member /n/member.json --out /recovered");
        await DoneAsync("keys sign /recovered/cluster.json --folder /n");

        async Task<string?[]> ListAsync() =>
            [
                .. (await DoneAsync("--config /a keys list"))
                    .GetProperty("clients")
                    .EnumerateArray()
                    .Select(static client => client.GetProperty("name").GetString()),
            ];
    }

    private async Task FoundAsync()
    {
        string[] founders = ["a", "b", "c", "d"];
        foreach (var name in founders[1..])
            await MakeKeysAsync(name);
        await DoneAsync("keys assemble /a/member.json /b/member.json /c/member.json /d/member.json --out /doc.json");
        foreach (var name in founders.Concat(founders))
            await DoneAsync($"keys sign /doc.json --folder /{name}");
        using (var token = Security.PrivateFiles.Create(PathOf("a-server/token")))
            token.Write("ada 0123456789abcdef01234567\n"u8);
        foreach (var name in founders)
        {
            File.Copy(PathOf($"{name}/cluster.json"), PathOf($"{name}-server/cluster.json"));
            await StartAsync(name);
        }
    }

    private async Task MakeKeysAsync(string name)
    {
        await DoneAsync($"keys silo --name {name} --address 127.0.0.1:{TestPorts.Reserve()} --out /{name}-server");
        await DoneAsync($"keys admin /{name}-server/silo.json --out /{name}");
        File.Copy(PathOf($"{name}/member.json"), PathOf($"{name}-server/member.json"));
    }

    private async Task StartAsync(string name) =>
        _silos[name] = await TestSilo.StartMemberAsync(
            PathOf($"{name}-server"),
            args: $"--Pbft:ClientTimeout={SafetyNet.Limit}"
        );

    /// <summary>Waits until all silos run a replica in an epoch in which the first member has the wanted key.</summary>
    private Task EntersAsync(Func<Member, bool> hasKey) =>
        TestSilo.Eventually(() =>
            Task.FromResult(
                _silos.Values.All(silo =>
                    silo.Cluster is { Inactive: null } epoch && hasKey(epoch.Configuration!.Find("a")!)
                )
            )
        );

    private void AssertKeysAreApart()
    {
        var own = Directory.GetFiles(PathOf("a"), "*.pem", SearchOption.AllDirectories);
        var ofServer = Directory.GetFiles(PathOf("a-server"), "*.pem", SearchOption.AllDirectories);
        Assert.Equal(["admin.pem", "client.pem"], own.Select(Path.GetFileName).Order());
        Assert.Equal(["client.pem", "identity.pem", "voting.pem"], ofServer.Select(Path.GetFileName).Order());
        Assert.Empty(own.Select(File.ReadAllText).Intersect(ofServer.Select(File.ReadAllText)));
    }

    private async Task<JsonElement> DoneAsync(string line)
    {
        var run = await RunAsync($"{line} --json --timeout {SafetyNet.Limit.TotalSeconds}");
        Assert.True(run.ExitCode == ExitCode.Done, $"{line}: {run.Output}{run.Errors}");
        return run.Json;
    }

    private async Task RefusedAsync(string reason, string line)
    {
        var run = await RunAsync(line);
        Assert.NotEqual(ExitCode.Done, run.ExitCode);
        Assert.Contains(reason, run.Errors, StringComparison.Ordinal);
    }

    /// <summary>Runs a line whose paths begin with a slash, which stands for the test's folder.</summary>
    private Task<ConsoleRun> RunAsync(string line) =>
        ConsoleRun.OfAsync([.. line.Split(' ').Select(word => word[0] == '/' ? PathOf(word[1..]) : word)]);

    private string PathOf(string name) => Path.Combine(_root.FullName, name);
}
