using OrleansPbft.ClientConsole.Tests.Support;
using OrleansPbft.Services;

namespace OrleansPbft.ClientConsole.Tests;

/// <summary>keys member, assemble and sign: four organisations found a cluster, and no private key leaves its folder.</summary>
public sealed class FoundingCommandTests : IAsyncLifetime
{
    private static readonly string[] Founders = ["a", "b", "c", "d"];

    private readonly DirectoryInfo _root = Directory.CreateTempSubdirectory("orleanspbft-founding-");

    public async ValueTask InitializeAsync()
    {
        foreach (var name in Founders)
            await DoneAsync($"keys member --name {name} --address {name}.example:7000 --out /{name}");
    }

    public ValueTask DisposeAsync()
    {
        _root.Delete(recursive: true);
        return default;
    }

    [Fact]
    public async Task The_founding_document_is_valid_once_all_founders_have_signed()
    {
        await AssembleAsync("doc.json");
        foreach (var name in Founders[..3])
            await DoneAsync($"keys sign /doc.json --folder /{name}");

        await RefusedAsync("not signed by d", "keys client --name x --out /x --cluster /doc.json");
        Assert.False(File.Exists(PathOf("a/cluster.json")));
        await DoneAsync("keys sign /doc.json --folder /d");
        File.Delete(PathOf("a/admin.pem")); // it has signed already
        await DoneAsync("keys sign /doc.json --folder /a");

        Assert.Equal(
            Founders.Select(name => MemberFile.Load(PathOf($"{name}/member.json")).ToMember()),
            ClusterFile.Load(PathOf("a/cluster.json")).Current.Members
        );
        Assert.Equal(Read("a/cluster.json"), Read("d/cluster.json"));
        Assert.DoesNotContain("PRIVATE", Read("doc.json") + Read("a/member.json"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_founder_signs_once_and_its_folder_accepts_only_that_document()
    {
        await AssembleAsync("abandoned.json", "--option LogWindow=512");
        await AssembleAsync("doc.json");
        foreach (var name in Founders)
            await DoneAsync($"keys sign /abandoned.json --folder /{name}");
        File.Delete(PathOf("d/cluster.json"));
        foreach (var name in Founders)
            await DoneAsync($"keys sign /doc.json --folder /{name}");

        File.Copy(PathOf("doc.json"), PathOf("a/cluster.json"));
        File.Copy(PathOf("abandoned.json"), PathOf("b/cluster.json"));

        Assert.Equal(Founders, ClusterFile.LoadOwn(PathOf("a/cluster.json")).Signatures.Keys);
        AssertNotSignedBy("b");
    }

    [Fact]
    public async Task A_founder_that_signs_the_document_in_its_own_folder_accepts_no_other()
    {
        await DoneAsync("keys init --out /other");
        await AssembleAsync("a/cluster.json");

        await DoneAsync("keys sign /a/cluster.json --folder /a");
        File.Copy(PathOf("other/cluster.json"), PathOf("a/cluster.json"), overwrite: true);

        AssertNotSignedBy("a");
    }

    [Fact]
    public async Task One_command_makes_the_checks_and_signs_for_each_folder_of_a_trial()
    {
        await AssembleAsync("doc.json");
        await DoneAsync("keys member --name a --address a.example:7000 --out /impostors/a");
        await RefusedAsync("Do not sign it", "keys sign /doc.json --all-in /impostors");
        await RefusedAsync("No folder in", "keys sign /doc.json --all-in /a");

        await DoneAsync("keys sign /doc.json --all-in /.");

        Assert.All(Founders, name => Assert.Equal(Read("doc.json"), Read($"{name}/cluster.json")));
    }

    [Fact]
    public async Task Copies_that_were_signed_separately_are_merged()
    {
        foreach (var name in Founders)
        {
            await AssembleAsync($"{name}.json");
            await DoneAsync($"keys sign /{name}.json --folder /{name}");
        }

        await AssembleAsync("other.json", "--option LogWindow=512");
        await RefusedAsync("One file is of the cluster", "keys sign /a.json /other.json --folder /a");
        await DoneAsync("keys sign /a.json /b.json /c.json /d.json --folder /a");

        Assert.Equal(Founders, ClusterFile.Load(PathOf("a/cluster.json")).Signatures.Keys);
    }

    [Theory]
    [InlineData("its keys")]
    [InlineData("its address")]
    [InlineData("its client")]
    public async Task A_founder_does_not_sign_if_the_assembler_has_replaced_its_keys_address_or_client(string what)
    {
        await DoneAsync("keys member --name a --address a.example:7000 --out /impostor");
        var (own, other) = (MemberFile.Load(PathOf("a/member.json")), MemberFile.Load(PathOf("impostor/member.json")));
        var shown = what switch
        {
            "its keys" => other,
            "its address" => own with { Address = "elsewhere.example:7000" },
            _ => own with { ClientKey = other.ClientKey, Proofs = new([.. own.Proofs, .. other.Proofs]) },
        };
        await File.WriteAllTextAsync(PathOf("shown.json"), shown.ToJson(), TestContext.Current.CancellationToken);
        await DoneAsync("keys assemble /shown.json /b/member.json /c/member.json /d/member.json --out /doc.json");

        await RefusedAsync("Do not sign it", "keys sign /doc.json --folder /a");

        Assert.Empty(ClusterFile.Load(PathOf("doc.json"), allowsUnsigned: true).Signatures);
    }

    [Theory]
    [InlineData("domain:d:keys")]
    [InlineData("client:d")]
    [InlineData("client:further")]
    public async Task A_founder_does_not_sign_if_the_assembler_claims_a_key_without_its_proof(string setting)
    {
        await AssembleAsync("doc.json");
        var honest = ClusterFile.Load(PathOf("doc.json"), allowsUnsigned: true);
        using var victim = KeyPair.Create();
        var settings = honest
            .Founding.Settings.Add("domain:d:member", "d")
            .SetItem(setting, setting == "domain:d:keys" ? $"{victim.ClientId}" : $"{victim}");
        ClusterFile
            .Of(new ClusterConfiguration(ConfigurationChanges.Of(settings)), honest.ClientProofs)
            .Save(PathOf("doc.json"));

        await RefusedAsync($"holds the key {victim.ClientId}", "keys sign /doc.json --folder /a");
    }

    [Fact]
    public async Task An_authority_is_founded_with_its_proof_and_not_with_its_id_or_consent()
    {
        foreach (var unproven in new[] { "keys id --create /bank.pem", "keys consent /bank.pem bank" })
            Assert.Contains("FILE bank --authority", await AssembleWithAsync(unproven), StringComparison.Ordinal);

        Assert.Equal("", await AssembleWithAsync("keys consent /bank.pem bank --authority"));
        await DoneAsync("keys sign /doc.json --folder /a");

        using var key = KeyFile.Load(PathOf("bank.pem"));
        var founded = ClusterFile.Load(PathOf("a/cluster.json"));
        Assert.Equal(key.ClientId, Assert.Single(founded.Current.RoleAuthority));
        Assert.Null(founded.ClientProofs);

        async Task<string> AssembleWithAsync(string command)
        {
            var domain = $"domain=bank member=a keys={(await RunAsync(command)).Output.Trim()}";
            string[] files = [PathOf("a/member.json"), "--out", PathOf("doc.json")];
            return (await ConsoleRun.OfAsync(["keys", "assemble", .. files, "--role-authority", domain])).Errors;
        }
    }

    [Fact]
    public async Task Only_the_founders_own_admin_key_signs()
    {
        await AssembleAsync("doc.json");

        await RefusedAsync(
            "is not the administrator's key of a",
            "keys sign /doc.json --folder /a --admin-key /b/admin.pem"
        );
        await RefusedAsync(
            "is not the administrator's key of a",
            "keys sign /doc.json --folder /a --admin-key /a/identity.pem"
        );
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_folder_stays_with_its_first_cluster()
    {
        await AssembleAsync("first.json");
        await AssembleAsync("second.json", "--option LogWindow=512");
        foreach (var name in Founders)
            await DoneAsync($"keys sign /first.json --folder /{name}");
        foreach (var name in Founders[..3])
            await DoneAsync($"keys sign /second.json --folder /{name}");

        await RefusedAsync("One file is of the cluster", "keys sign /second.json --folder /d");
        await AssembleAsync("third.json", "--option LogWindow=1024");
        await RefusedAsync("One file is of the cluster", "keys sign /third.json --folder /d");

        Assert.Equal(Read("first.json"), Read("d/cluster.json"));
        Assert.Equal(["d"], ClusterFile.Load(PathOf("second.json"), allowsUnsigned: true).Unsigned);
    }

    [Theory]
    [InlineData("but not 3", "/a/member.json /b/member.json /c/member.json")]
    [InlineData("is given twice", "/a/member.json /b/member.json /c/member.json /c/member.json")]
    [InlineData("is not a member's file", "/a/member.json /b/member.json /c/member.json /d/appsettings.json")]
    public async Task An_invalid_set_of_founders_is_refused(string reason, string files)
    {
        await RefusedAsync(reason, $"keys assemble {files} --out /doc.json");

        Assert.False(File.Exists(PathOf("doc.json")));
    }

    [Fact]
    public async Task A_new_member_gets_the_cluster_file_and_needs_a_new_name_and_folder()
    {
        await DoneAsync("keys init --out /cluster");
        const string Join = "keys member --address e.example:7000 --cluster /cluster/cluster.json";

        await RefusedAsync("has a member replica-1 already", $"{Join} --name replica-1 --out /e");
        await RefusedAsync("Nothing is overwritten", $"{Join} --name e --out /a");
        await DoneAsync($"{Join} --name e --out /e");

        Assert.Equal(Read("cluster/cluster.json"), Read("e/cluster.json"));
    }

    private void AssertNotSignedBy(string founder) =>
        Assert.Contains(
            "has last signed another founding document",
            Assert.Throws<InvalidDataException>(() => ClusterFile.LoadOwn(PathOf($"{founder}/cluster.json"))).Message,
            StringComparison.Ordinal
        );

    private Task AssembleAsync(string file, string options = "") =>
        DoneAsync($"keys assemble /a/member.json /b/member.json /c/member.json /d/member.json --out /{file} {options}");

    private async Task DoneAsync(string line)
    {
        var run = await RunAsync(line);
        Assert.Equal((ExitCode.Done, ""), (run.ExitCode, run.Errors));
    }

    private async Task RefusedAsync(string reason, string line)
    {
        var run = await RunAsync(line);
        Assert.NotEqual(ExitCode.Done, run.ExitCode);
        Assert.Contains(reason, run.Errors, StringComparison.Ordinal);
    }

    /// <summary>Runs a line whose paths begin with a slash, which stands for the test's folder.</summary>
    private Task<ConsoleRun> RunAsync(string line) =>
        ConsoleRun.OfAsync([.. line.Trim().Split(' ').Select(word => word[0] == '/' ? PathOf(word[1..]) : word)]);

    private string PathOf(string name) => Path.Combine(_root.FullName, name);

    private string Read(string name) => File.ReadAllText(PathOf(name));
}
