using System.Runtime.Versioning;
using OrleansPbft.ClientConsole.Commands;
using OrleansPbft.ClientConsole.Tests.Support;
using OrleansPbft.Security;
using OrleansPbft.Services;
using OrleansPbft.Tests;

namespace OrleansPbft.ClientConsole.Tests;

/// <summary>
/// The keys of a federation, from the command line: who gets which key, who can read it, and what is never shown.
/// </summary>
public sealed class KeysCommandTests : IDisposable
{
    private static readonly UnixFileMode OwnerOnly = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    private readonly string _directory = Directory.CreateTempSubdirectory("orleanspbft-console-").FullName;

    private string Out => Path.Combine(_directory, "cluster");

    [Fact]
    [Trait("Category", "Long")]
    public async Task Every_organisation_gets_its_own_secrets_and_the_public_files()
    {
        var run = await InitAsync();

        Assert.Equal((ExitCode.Done, ""), (run.ExitCode, run.Errors));
        var file = ClusterFile.Load(Path.Combine(Out, "cluster.json"));
        Assert.Equal(AccessMode.Listed, file.Current.Access);
        for (var id = 0; id < 4; id++)
        {
            var folder = Path.Combine(Out, $"replica-{id}");
            Assert.Equal(
                new(
                    $"replica-{id}",
                    new("127.0.0.1", 7000 + id),
                    KeyIn(folder, "admin.pem"),
                    KeyIn(folder, "identity.pem"),
                    KeyIn(folder, "journal/voting.pem")
                ),
                file.Current.Members[id]
            );
            Assert.Contains(new ListedClient(KeyIn(folder, "client.pem"), $"replica-{id}"), file.Current.Clients);
            AssertSameAsPublic(folder, "cluster.json");
            var settings = await ReadAsync(Path.Combine(folder, "appsettings.json"));
            Assert.Contains($"127.0.0.1:{5080 + id}", settings, StringComparison.Ordinal);
            Assert.Contains("\"JournalDirectory\": \"journal\"", settings, StringComparison.Ordinal);
        }

        using var client = KeyFile.Load(Path.Combine(Out, "client", "client.pem"));
        Assert.Contains(new ListedClient(client.PublicKey, "client"), file.Current.Clients);
        AssertSameAsPublic(Path.Combine(Out, "client"), "cluster.json");
    }

    /// <summary>
    /// From the first moment, only the owner can read a private file. Each secret is in one file only.
    /// </summary>
    [Fact]
    public async Task Only_the_owner_can_read_a_private_file_and_no_secret_is_in_two_files()
    {
        await InitAsync();

        var secrets = Directory
            .GetFiles(Out, "*", SearchOption.AllDirectories)
            .Where(static path => File.ReadAllText(path).Contains("PRIVATE", StringComparison.Ordinal))
            .ToArray();
        Assert.Equal(17, secrets.Length);
        Assert.Equal(17, secrets.Select(File.ReadAllText).Distinct().Count());
        Assert.All(Directory.GetDirectories(Out), static folder =>
            Assert.Contains("\n*\n", File.ReadAllText(Path.Combine(folder, ".gitignore")), StringComparison.Ordinal)
        );
        if (OperatingSystem.IsWindows())
            return;
        foreach (var path in secrets)
        {
            Assert.Equal(OwnerOnly, File.GetUnixFileMode(path));
            Assert.Equal(OwnerOnly | UnixFileMode.UserExecute, File.GetUnixFileMode(Path.GetDirectoryName(path)!));
        }
    }

    [Fact]
    public async Task Keys_are_never_overwritten()
    {
        await InitAsync();
        var before = await ReadAsync(Path.Combine(Out, "replica-0", "identity.pem"));

        var again = await InitAsync();
        var client = await ConsoleRun.OfAsync(
            "keys",
            "client",
            "--name",
            "alice",
            "--out",
            Path.Combine(Out, "client")
        );

        Assert.Equal((ExitCode.Failure, ExitCode.Failure), (again.ExitCode, client.ExitCode));
        Assert.Contains("Nothing is overwritten", again.Errors, StringComparison.Ordinal);
        Assert.Contains("client.pem", client.Errors, StringComparison.Ordinal);
        Assert.Equal(before, await ReadAsync(Path.Combine(Out, "replica-0", "identity.pem")));
    }

    [Fact]
    public async Task The_cluster_file_contains_the_given_settings()
    {
        var run = await ConsoleRun.OfAsync(
            "keys",
            "init",
            "--replicas",
            "4",
            "--out",
            Out,
            "--service",
            "Grains",
            "--access",
            "open",
            "--option",
            "LogWindow=512",
            "--option",
            "MaxSessions=7",
            "--address",
            "a.example:1",
            "--address",
            "b.example:2",
            "--address",
            "[2001:db8::3]:3",
            "--address",
            "192.0.2.4:4"
        );

        Assert.Equal((ExitCode.Done, ""), (run.ExitCode, run.Errors));
        var file = ClusterFile.Load(Path.Combine(Out, "cluster.json")).Current;
        Assert.Equal(
            ("Grains", AccessMode.Open, 512, 7),
            (file.Service, file.Access, file.Options.LogWindow, file.Options.MaxSessions)
        );
        Assert.Equal(
            ["a.example:1", "b.example:2", "[2001:db8::3]:3", "192.0.2.4:4"],
            file.Members.Select(static member => member.Address.ToString())
        );
        foreach (var (id, listens) in new[] { (0, "[::]:1"), (2, "[::]:3"), (3, "[::]:4") })
        {
            Assert.Contains(
                $"\"{listens}\"",
                await ReadAsync(Path.Combine(Out, $"replica-{id}", "appsettings.json")),
                StringComparison.Ordinal
            );
        }
    }

    [Theory]
    [InlineData("a.example:443", "[::]:7000")]
    [InlineData("localhost:443", "localhost:7000")]
    [InlineData("[::1]:443", "[::1]:7000")]
    public async Task A_member_can_listen_at_another_port_than_that_of_its_address(string address, string listens)
    {
        var run = await ConsoleRun.OfAsync(
            "keys",
            "member",
            "--name",
            "a",
            "--address",
            address,
            "--listen-port",
            "7000",
            "--out",
            Out
        );

        Assert.Equal((ExitCode.Done, ""), (run.ExitCode, run.Errors));
        Assert.Equal(address, $"{MemberFile.Load(Path.Combine(Out, "member.json")).ToMember().Address}");
        Assert.Contains(
            $"\"{listens}\"",
            await ReadAsync(Path.Combine(Out, "appsettings.json")),
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task The_line_for_a_new_client_is_a_valid_entry_in_the_client_list()
    {
        await InitAsync();

        var run = await ConsoleRun.OfAsync(
            "keys",
            "client",
            "--name",
            "alice",
            "--out",
            Path.Combine(_directory, "alice"),
            "--cluster",
            Path.Combine(Out, "cluster.json"),
            "--json"
        );

        Assert.Equal(ExitCode.Done, run.ExitCode);
        using var key = KeyFile.Load(Path.Combine(_directory, "alice", "client.pem"));
        AssertProves("alice", key.PublicKey, run.Json.GetProperty("line").GetString()!);
        Assert.Equal(key.PublicKey.ClientId.ToString(), run.Json.GetProperty("client").GetString());
        AssertSameAsPublic(Path.Combine(_directory, "alice"), "cluster.json");
    }

    [Fact]
    public async Task Showing_keys_reveals_no_secret()
    {
        await InitAsync();
        var folder = Path.Combine(Out, "replica-2");
        using var key = KeyFile.Load(Path.Combine(folder, "identity.pem"));
        var secret = string.Concat(
            (await File.ReadAllLinesAsync(Path.Combine(folder, "identity.pem"), TestContext.Current.CancellationToken))[
                1..^1
            ]
        );

        var run = await ConsoleRun.OfAsync("keys", "show", folder);
        var json = await ConsoleRun.OfAsync("keys", "show", Path.Combine(folder, "identity.pem"), "--json");

        Assert.Equal((ExitCode.Done, ""), (run.ExitCode, run.Errors));
        Assert.Contains(
            "identity.pem: a private key; only its owner can read it. ",
            run.Output,
            StringComparison.Ordinal
        );
        Assert.Contains(
            $"Fingerprint {key.PublicKey.Fingerprint}, public key {key.PublicKey}",
            run.Output,
            StringComparison.Ordinal
        );
        Assert.Contains("member replica-3 at 127.0.0.1:7003", run.Output, StringComparison.Ordinal);
        Assert.Contains("  client replica-3, key ", run.Output, StringComparison.Ordinal);
        Assert.Equal(
            key.PublicKey.Fingerprint,
            json.Json.GetProperty("files")[0].GetProperty("fingerprint").GetString()
        );
        foreach (var said in new[] { run.Output, json.Output })
        {
            Assert.DoesNotContain(secret[..40], said, StringComparison.Ordinal);
            Assert.DoesNotContain("PRIVATE KEY", said, StringComparison.Ordinal);
        }
    }

    [Fact]
    [UnsupportedOSPlatform("windows")]
    public async Task A_private_key_that_others_can_read_is_refused_with_the_command_to_fix_it()
    {
        Requires.Unix("file modes");
        await InitAsync();
        var path = Path.Combine(Out, "replica-1", "identity.pem");
        File.SetUnixFileMode(path, OwnerOnly | UnixFileMode.OtherRead);

        var run = await ConsoleRun.OfAsync("keys", "show", path);

        Assert.Equal(ExitCode.Failure, run.ExitCode);
        Assert.Contains($"chmod 600 {path}", run.Errors, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("4 to 64 replicas", "init", "--out", "x", "--replicas", "3")]
    [InlineData("once for each of the 4 replicas", "init", "--out", "x", "--address", "a:1")]
    [InlineData("'a' is not the address", "init", "--out", "x", "--replicas", "1", "--address", "a")]
    [InlineData("'LogWidth=3' is not an option", "init", "--out", "x", "--option", "LogWidth=3")]
    [InlineData("at least 131072", "init", "--out", "x", "--service", "Grains", "--option", "MaxResultBytes=65536")]
    [InlineData("FormatVersion 99 is newer", "init", "--out", "x", "--option", "FormatVersion=99")]
    [InlineData("LogWindow (3)", "init", "--out", "x", "--option", "LogWindow=3")]
    [InlineData("--http-port", "init", "--out", "x", "--http-port", "65535")]
    [InlineData("the name of a replica", "init", "--out", "x", "--client", "replica-0")]
    [InlineData("cannot be a name", "client", "--name", "a/b")]
    [InlineData("cannot be a name", "member", "--out", "x", "--name", "a,b", "--address", "a:1")]
    [InlineData("'a' is not the address", "member", "--out", "x", "--name", "a", "--address", "a")]
    [InlineData("Option '--out' is required", "init")]
    [InlineData("'alice' is not a client id", "init", "--out", "x", "--role-authority", "alice")]
    [InlineData("needs a domain", "init", "--out", "x", "--role-authority", "0123456789abcdef0123456789abcdef")]
    [InlineData("--role-authority is empty", "init", "--out", "x", "--role-authority", "")]
    public async Task Invalid_options_are_refused_and_nothing_is_written(string reason, params string[] arguments)
    {
        var run = await ConsoleRun.OfAsync(["keys", .. arguments.Select(argument => argument == "x" ? Out : argument)]);

        Assert.Equal(ExitCode.Usage, run.ExitCode);
        Assert.Contains(reason, run.Errors, StringComparison.Ordinal);
        Assert.Empty(Directory.EnumerateFileSystemEntries(_directory));
    }

    [Fact]
    public async Task A_client_is_given_as_its_folder_or_as_its_key_file()
    {
        var folder = Path.Combine(_directory, "bob");
        await ConsoleRun.OfAsync("keys", "client", "--name", "bob", "--out", folder);
        var file = Path.Combine(_directory, "shop.pem");
        File.Copy(Path.Combine(folder, "client.pem"), file);

        var key = KeyIn(folder, "client.pem");
        AssertProves("bob", key, folder);
        AssertProves("shop", key, file);
        Assert.Throws<UsageException>(() => KeysCommand.ClientOf($"{file}.missing"));
    }

    [Fact]
    public void Names_listed_by_another_authority_cannot_block_the_removal_of_a_client()
    {
        var (bank, rival) = (new ClientId(1), new ClientId(2));
        var ada = new ListedEntry($"{new ClientId(3)}", "ada@bank", By: $"{bank}");
        List<ListedEntry> all =
        [
            new($"{new ClientId(4)}", ada.Client, By: $"{rival}"),
            new($"{new ClientId(5)}", ada.Name, By: $"{rival}"),
            ada,
        ];

        Assert.Equal(ada, KeysCommand.FindEntry(all, ada.Client, bank));
        Assert.Equal(ada, KeysCommand.FindEntry(all, ada.Name, bank));
        Assert.Throws<UsageException>(() => KeysCommand.FindEntry(all[..^1], ada.Name, bank));
    }

    [Fact]
    public async Task A_missing_or_invalid_federation_file_is_reported()
    {
        var path = Path.Combine(_directory, "cluster.json");
        await File.WriteAllTextAsync(path, "{}", TestContext.Current.CancellationToken);

        var missing = await ConsoleRun.OfAsync("keys", "show", Path.Combine(_directory, "none"));
        var wrong = await ConsoleRun.OfAsync("keys", "show", path);

        Assert.Equal((ExitCode.Failure, ExitCode.Failure), (missing.ExitCode, wrong.ExitCode));
        Assert.Contains("nothing to show at", missing.Errors, StringComparison.Ordinal);
        Assert.Contains($"{path}: The cluster file is not valid", wrong.Errors, StringComparison.Ordinal);
    }

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    private Task<ConsoleRun> InitAsync() => ConsoleRun.OfAsync("keys", "init", "--replicas", "4", "--out", Out);

    private static void AssertProves(string name, PublicKey key, string given)
    {
        var proof = KeysCommand.ClientOf(given);
        Assert.Equal((name, key), (proof.Name, proof.Key));
        Assert.True(SigningInput.Possession(name).IsSignedBy(key, proof.Signature));
    }

    private static PublicKey KeyIn(string folder, string name) =>
        KeyFile.PublicKeyIn(Path.Combine(folder, name))!.Value;

    private void AssertSameAsPublic(string folder, string name) =>
        Assert.Equal(File.ReadAllText(Path.Combine(Out, name)), File.ReadAllText(Path.Combine(folder, name)));

    private static Task<string> ReadAsync(string path) =>
        File.ReadAllTextAsync(path, TestContext.Current.CancellationToken);
}
