using System.Diagnostics;
using System.Globalization;
using System.Security.Cryptography;
using OrleansPbft.ClientConsole.Keys;
using OrleansPbft.ClientConsole.Tests.Support;
using OrleansPbft.Server.Tests.Support;
using OrleansPbft.Services;
using OrleansPbft.Tests;

namespace OrleansPbft.ClientConsole.Tests;

/// <summary>The administrator's key is in SoftHSM, with another outside signer, or in a file that openssl has encrypted.</summary>
[Trait("Category", "Long")]
public sealed class AdminKeyTests : IAsyncLifetime
{
    private const string Openssl = "openssl pkeyutl -sign -inkey key.pem";
    private const string Token =
        "SOFTHSM2_CONF=hsm.conf pkcs11-tool --module /usr/lib/softhsm/libsofthsm2.so --token-label pbft --pin 1234";

    private const string Member = "keys member --name a --address a.example:7000 --out /a";
    private const string Sign = "keys sign /doc.json --folder /a";
    private const string Passphrase = "Łódź is a city ";

    private readonly DirectoryInfo _root = Directory.CreateTempSubdirectory("orleanspbft-admin-key-");
    private readonly List<TestSilo> _silos = [];

    public async ValueTask InitializeAsync()
    {
        Requires.Linux("a shell, /proc and the path of SoftHSM's library");
        Requires.Program("openssl");
        await ShellAsync(
            $"""
            for key in key other; do openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out $key.pem; done
            openssl pkey -in key.pem -pubout -out public.pem
            umask 077; echo '{Passphrase}' >passphrase; echo other >wrong
            """
        );
    }

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_silos.Select(static silo => silo.DisposeAsync().AsTask()));
        _root.Delete(recursive: true);
    }

    [Theory]
    [InlineData("rs")]
    [InlineData("openssl")]
    public async Task A_key_in_SoftHSM_founds_a_cluster_and_the_folder_has_only_its_public_key(string format)
    {
        await MakeTokenAsync("01");
        await WriteSignerAsync($"{Token} --sign --mechanism ECDSA --id 01 --signature-format {format}");

        await DoneAsync($"{Member} --admin-key /01.pem --signer /signer");
        await DoneAsync("keys assemble /a/member.json --out /doc.json");
        await DoneAsync($"{Sign} --signer /signer");

        Assert.Equal(Read("01.pem"), Read("a/admin.pem"));
        Assert.Equal(AdminKey.ReadPublic(PathOf("01.pem")), ConfigurationOf("a").Members[0].AdminKey);
    }

    [Theory]
    [InlineData("--admin-key /public.pem --signer", "/signer", "false", "ended with exit code 1")]
    [InlineData("--admin-key /encrypted.pem --passphrase-file", "/passphrase", "/wrong", "encrypted.pem is wrong")]
    public async Task A_protected_key_founds_a_cluster_with_a_silo_that_has_made_its_own_keys(
        string options,
        string right,
        string wrong,
        string reason
    )
    {
        await WriteSignerAsync(Openssl);
        await ShellAsync("openssl pkcs8 -topk8 -in key.pem -out encrypted.pem -passout file:passphrase");
        await DoneAsync("keys silo --name a --address a.example:7000 --out /server");

        await RefusedAsync(reason, $"keys admin /server/silo.json --out /a {options} {wrong}");
        await DoneAsync($"keys admin /server/silo.json --out /a {options} {right}");
        await DoneAsync("keys assemble /a/member.json --out /doc.json");
        await DoneAsync($"{Sign} {options} {right}");

        var member = ConfigurationOf("a").Members[0];
        Assert.Equal(Read("public.pem"), Read("a/admin.pem"));
        Assert.Equal(AdminKey.ReadPublic(PathOf("public.pem")), member.AdminKey);
        Assert.Equal(KeyFile.PublicKeyIn(PathOf("server/identity.pem")), member.IdentityKey);
    }

    [Fact]
    public async Task The_console_shows_the_statement_and_the_digest_that_the_signer_gets()
    {
        await AssembleAsync();
        await WriteSignerAsync($"echo $@ >arguments; tee digest | {Openssl}");

        var run = await DoneAsync($"{Sign} --signer /signer");

        var founded = ConfigurationOf("a");
        var fingerprint = founded.Members[0].AdminKey.Fingerprint;
        Assert.Equal($"{fingerprint}\n", Read("arguments"));
        Assert.Contains($"the founding document\n  cluster {founded.Membership.ClusterId}, epoch 0", run.Errors);
        Assert.Contains("member a at a.example:7000", run.Errors);
        var digest = await File.ReadAllBytesAsync(PathOf("digest"), TestContext.Current.CancellationToken);
        Assert.EndsWith($"  digest {Convert.ToHexStringLower(digest)}\n", run.Errors);
        Assert.Contains($"a public key. Fingerprint {fingerprint}", (await DoneAsync("keys show /a")).Output);
    }

    [Theory]
    [InlineData("exit 3", "ended with exit code 3")]
    [InlineData(Openssl + "; exit 1", "ended with exit code 1")]
    [InlineData("true", "wrote 0 bytes that are not a signature")]
    [InlineData("openssl pkeyutl -sign -inkey other.pem", "are not a signature of this digest with the key")]
    [InlineData("openssl dgst -sha256 -sign key.pem", "must not hash the digest again")]
    [InlineData(Openssl + "; echo", "must write only the signature")]
    [InlineData("yes", "wrote much more than a signature")]
    public async Task A_signer_that_fails_changes_nothing(string script, string reason)
    {
        await AssembleAsync();
        await WriteSignerAsync(script);

        await RefusedAsync(reason, $"{Sign} --signer /signer");
        await RefusedAsync(
            reason,
            "keys member --name b --address b:1 --out /b --admin-key /public.pem --signer /signer"
        );
    }

    [Theory]
    [InlineData("Name the program that signs with --signer", Sign)]
    [InlineData("cannot be started", Sign + " --signer /missing")]
    [InlineData("is missing. It must be the administrator's key of a", Sign + " --admin-key /missing.pem")]
    [InlineData("is not a P-256 public key", Sign + " --admin-key /k1.pem")]
    [InlineData("Name the signer's public key", "keys member --name b --address b:1 --out /b --signer /signer")]
    public async Task A_missing_signer_or_key_is_explained(string reason, string line)
    {
        await AssembleAsync();
        await ShellAsync(
            "openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:secp256k1 | openssl pkey -pubout >k1.pem"
        );

        await RefusedAsync(reason, line);
    }

    [Theory]
    [InlineData(false, "did not answer within 90 s")]
    [InlineData(true, "Stopped.")]
    public async Task A_signer_that_hangs_is_ended_with_its_children(bool isInterrupted, string reason)
    {
        await AssembleAsync();
        await WriteSignerAsync("sleep 1000 & echo $! >child.new; mv child.new child; wait");
        var (time, unsigned) = (new ManualTime(), Read("doc.json"));
        using var stop = new CancellationTokenSource();
        var running = Task.Run(() => RunAsync($"{Sign} --signer /signer", io => io with { Time = time }, stop));
        await TestSilo.Eventually(() => Task.FromResult(time.Armed > 0 && File.Exists(PathOf("child"))));
        var child = int.Parse(Read("child"), CultureInfo.InvariantCulture);

        if (isInterrupted)
            await stop.CancelAsync();
        else
            time.Advance(OutsideSigner.TimeLimit);

        Assert.Contains(reason, (await running.InTime()).Errors);
        Assert.Equal(unsigned, Read("doc.json"));
        // In a container, nobody may collect the ended child, which then stays a zombie.
        await ShellAsync($"while grep -qs '^State:.[^Z]' /proc/{child}/status; do :; done").InTime();
    }

    [Theory]
    [InlineData("pkcs8 -topk8")]
    [InlineData("pkey -aes256")]
    [InlineData("pkcs8 -topk8 -v2 aes-128-cbc -v2prf hmacWithSHA512 -iter 700000")]
    public async Task An_encrypted_key_takes_its_passphrase_from_a_file(string encryption)
    {
        await ShellAsync($"openssl {encryption} -in key.pem -out encrypted.pem -passout file:passphrase");
        const string Encrypted = $"{Member} --admin-key /encrypted.pem";

        await RefusedAsync("Give --passphrase-file", Encrypted);
        await RefusedAsync("encrypted.pem is wrong", $"{Encrypted} --passphrase-file /wrong");
        await DoneAsync($"{Encrypted} --passphrase-file /passphrase");

        Assert.Equal(Read("public.pem"), Read("a/admin.pem"));
        Assert.Contains("an encrypted private key", (await DoneAsync("keys show /encrypted.pem --json")).Output);
    }

    [Fact]
    public async Task An_encrypted_key_takes_its_passphrase_from_the_terminal()
    {
        await AssembleAsync();
        await ShellAsync("rm a/admin.pem; openssl pkcs8 -topk8 -in key.pem -out a/admin.pem -passout file:passphrase");

        var run = await RunAsync(Sign, static io =>
            io with
            {
                ReadSecretAsync = static _ => Task.FromResult(Passphrase),
            }
        );

        Assert.Equal((ExitCode.Done, $"Passphrase of {PathOf("a/admin.pem")}:\n"), (run.ExitCode, run.Errors));
    }

    [Fact]
    public async Task An_encrypted_key_takes_its_passphrase_from_the_environment()
    {
        await AssembleAsync();
        await ShellAsync("rm a/admin.pem; openssl pkcs8 -topk8 -in key.pem -out a/admin.pem -passout file:passphrase");

        // Only this class has encrypted keys, and its tests run one after the other.
        Environment.SetEnvironmentVariable("PBFT_PASSPHRASE", Passphrase);
        try
        {
            await DoneAsync(Sign);
        }
        finally
        {
            Environment.SetEnvironmentVariable("PBFT_PASSPHRASE", null);
        }
    }

    /// <summary>The keys of a and d are in SoftHSM. The silo of d never starts.</summary>
    [Fact]
    [Trait("Category", "Nightly")]
    public async Task A_key_in_SoftHSM_signs_each_kind_of_change_and_a_failed_signer_leaves_no_trace()
    {
        await MakeTokenAsync("0a", "0d", "0e");
        await WriteSignerAsync($"{Token} --sign --mechanism ECDSA --id $(cat $1)");
        await FoundAndStartAsync();

        await ChangeAsync("d", "declare-lost --journal /d/new", "d gets the voting key");
        Assert.Equal(KeyFile.PublicKeyIn(PathOf("d/new/voting.pem")), (await InEpochAsync(1)).Find("d")!.VotingKey);
        await ChangeAsync("a", "rotate voting", "a gets the voting key");
        await InEpochAsync(2);

        await ChangeAsync("d", "rotate identity", "Propose d-1:\n    ~ member:d:identityKey");
        await ChangeAsync("a", "approve d-1", "Approve d-1:\n    ~ member:d:identityKey");
        await ChangeAsync("d", "withdraw d-1", "Withdraw d-1:");

        await RefusedAsync("First put the new key into", "--config /a members rotate admin --signer /signer");
        File.Copy(PathOf("0e.pem"), PathOf("a/admin.next.pem"));
        await ChangeAsync("a", "rotate admin", "this key is the administrator's key of the member a");
        await DoneAsync("--config /b members approve a-1");
        await DoneAsync("--config /c members approve a-1");
        Assert.Equal(AdminKey.ReadPublic(PathOf("0e.pem")), (await InEpochAsync(3)).Find("a")!.AdminKey);
        await DoneAsync("--config /a members propose --option LogWindow=512 --signer /signer");
        Assert.Equal(Read("0e.pem"), Read("a/admin.pem"));

        var plain = await DoneAsync("--config /b members rotate admin");
        Assert.Contains($"-> key {KeyFile.PublicKeyIn(PathOf("b/admin.next.pem"))!.Value.Fingerprint}", plain.Output);

        var identity = (await DoneAsync("keys identity --folder /d --json")).Json;
        await ChangeAsync(
            "d",
            $"rotate identity --new-key {identity.GetProperty("line")}",
            $"-> key {identity.GetProperty("fingerprint")}"
        );
        var journal = (await DoneAsync("keys journal /d/newer --folder /d --json")).Json;
        await ChangeAsync("d", $"declare-lost --new-key {journal.GetProperty("line")}", "d gets the voting key");
        Assert.Equal(KeyFile.PublicKeyIn(PathOf("d/newer/voting.pem")), (await InEpochAsync(4)).Find("d")!.VotingKey);

        async Task ChangeAsync(string member, string command, string shown)
        {
            var line = $"--config /{member} members {command} --signer";
            await RefusedAsync("ended with exit code 1", $"{line} false");
            Assert.Contains(shown, (await DoneAsync($"{line} /signer")).Errors);
        }
    }

    private async Task FoundAndStartAsync()
    {
        string[] members = ["a", "b", "c", "d"];
        var ports = TestPorts.Reserve(members.Length);
        foreach (var (id, name) in members.Index())
            await DoneAsync(
                $"keys member --name {name} --address 127.0.0.1:{ports + id} --out /{name}"
                    + (name is "a" or "d" ? $" --admin-key /0{name}.pem --signer /signer" : "")
            );
        await DoneAsync("keys assemble /a/member.json /b/member.json /c/member.json /d/member.json --out /doc.json");
        foreach (var name in members.Concat(members))
            await DoneAsync($"keys sign /doc.json --folder /{name} --signer /signer");
        foreach (var name in members[..3])
            _silos.Add(await TestSilo.StartMemberAsync(PathOf(name)));
        await File.WriteAllTextAsync(PathOf("a/appsettings.json"), $$"""{"Urls":"{{_silos[0].Address}}"}""");
    }

    private async Task<ClusterConfiguration> InEpochAsync(int epoch)
    {
        await TestSilo.Eventually(() => Task.FromResult(ConfigurationOf("b").Epoch == epoch));
        return ConfigurationOf("b");
    }

    private ClusterConfiguration ConfigurationOf(string member) =>
        ClusterFile.Load(PathOf($"{member}/cluster.json")).Current;

    /// <summary>Makes a key for each id, with its public key in ID.pem, and its id in a file named by its fingerprint.</summary>
    private async Task MakeTokenAsync(params string[] ids)
    {
        Requires.Program("softhsm2-util", "softhsm2");
        Requires.Program("pkcs11-tool", "opensc");
        await ShellAsync(
            """
            mkdir tokens; echo "directories.tokendir = $PWD/tokens" >hsm.conf
            SOFTHSM2_CONF=hsm.conf softhsm2-util --init-token --free --label pbft --pin 1234 --so-pin 5678
            """
        );
        foreach (var id in ids)
        {
            await ShellAsync(
                $"""
                {Token} --keypairgen --key-type EC:prime256v1 --id {id}
                {Token} --read-object --type pubkey --id {id} | openssl pkey -pubin -inform DER -out {id}.pem
                """
            );
            await ShellAsync($"echo {id} >{AdminKey.ReadPublic(PathOf($"{id}.pem")).Fingerprint}");
        }
    }

    /// <summary>Makes an unsigned founding document of the member a, whose folder has only the public half of key.pem.</summary>
    private async Task AssembleAsync()
    {
        await DoneAsync($"{Member} --admin-key /key.pem");
        await DoneAsync("keys assemble /a/member.json --out /doc.json");
    }

    // A shell writes the file. If this process did, a child that it forks meanwhile could keep the file busy.
    private Task WriteSignerAsync(string script) =>
        ShellAsync($"cat >signer <<'END'\n#!/bin/sh\ncd \"$(dirname \"$0\")\"\n{script}\nEND\nchmod +x signer");

    private async Task ShellAsync(string script)
    {
        var start = new ProcessStartInfo("/bin/sh", ["-ec", script]) { WorkingDirectory = _root.FullName };
        var (exitCode, _, errors) = await ProcessControl.RunAsync(start, TestContext.Current.CancellationToken);
        Assert.True(exitCode == 0, errors);
    }

    private async Task<ConsoleRun> DoneAsync(string line)
    {
        var run = await RunAsync(line);
        Assert.True(run.ExitCode == ExitCode.Done, $"{line}: {run.Errors}");
        return run;
    }

    /// <summary>Expects an error, and that no file has changed except those that running silos write.</summary>
    private async Task RefusedAsync(string reason, string line)
    {
        var before = Files();
        var run = await RunAsync(line);
        Assert.NotEqual(ExitCode.Done, run.ExitCode);
        Assert.Contains(reason, run.Errors);
        Assert.Equal(before, Files());

        string[] Files() =>
            [
                .. Directory
                    .GetFiles(_root.FullName, _silos is [] ? "*" : "*.pem", SearchOption.AllDirectories)
                    .Where(path => _silos is [] || !path.Contains("/journal/", StringComparison.Ordinal))
                    .Select(static path => $"{path} {Convert.ToHexString(SHA256.HashData(File.ReadAllBytes(path)))}")
                    .Order(StringComparer.Ordinal),
            ];
    }

    /// <summary>Runs a line whose paths begin with a slash, which stands for the test's folder.</summary>
    private Task<ConsoleRun> RunAsync(
        string line,
        Func<ConsoleIo, ConsoleIo>? changeIo = null,
        CancellationTokenSource? stop = null
    ) =>
        ConsoleRun.OfAsync(
            [.. line.Split(' ').Select(word => word[0] == '/' ? PathOf(word[1..]) : word)],
            TextReader.Null,
            stop: stop,
            changeIo: changeIo
        );

    private string PathOf(string name) => Path.Combine(_root.FullName, name);

    private string Read(string name) => File.ReadAllText(PathOf(name));
}
