using OrleansPbft.ClientConsole.Tests.Support;
using OrleansPbft.ClientConsole.Tests.Tables;
using OrleansPbft.Server.Tests.Support;
using OrleansPbft.Tests;

namespace OrleansPbft.ClientConsole.Tests;

/// <summary>grains roles server: one command does what naming a key and giving it a grant do.</summary>
[Trait("Category", "Long")]
public sealed class ServerCommandTests : IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("orleanspbft-server-");

    public void Dispose() => _folder.Delete(recursive: true);

    [Fact]
    public async Task A_consent_a_key_file_and_the_silo_each_get_a_name_and_a_grant()
    {
        var (authorityFile, webFile) = (
            Path.Combine(_folder.FullName, "authority.pem"),
            Path.Combine(_folder.FullName, "web.pem")
        );
        using KeyPair authority = KeyFile.LoadOrCreate(authorityFile),
            web = KeyFile.LoadOrCreate(webFile),
            shop = KeyPair.Create();
        await using var silo = await TestSilo.StartWithAsync(builder =>
        {
            TableCommandTests.AddGrains(builder);
            builder
                .AddPbftLocalCluster(options =>
                {
                    options.JournalDirectory = PbftOptions.InMemory;
                    options.RoleAuthority = $"domain=bank keys={authority.ClientId} roles=teller,boss";
                })
                .AddPbftEndpoints(TestSilo.AnyPort);
        });

        await ExpectAsync(
            $"server {KeyConsent.Create(shop, "shop@bank")} shop@bank teller",
            "shop@bank  no roles; calls for *@bank, with teller"
        );
        await ExpectAsync("server silo web@bank", "only to the name silo@bank");
        await ExpectAsync("server silo silo@bank teller", "silo@bank  no roles; calls for *@bank, with teller");
        await ExpectAsync("server silo silo@bank boss", "silo@bank  no roles; calls for *@bank, with boss");
        await ExpectAsync("server KEY web@rival", "end with @bank");
        await ExpectAsync("server KEY web", "must end with @");
        await ExpectAsync("server missing.pem web@bank", "neither a consent");
        await ExpectAsync("server KEY web@bank king", "has only these roles");
        await ExpectAsync($"set {web.ClientId} web@bank boss", "web@bank  boss");
        await ExpectAsync("server KEY web@bank teller", "web@bank  boss; calls for *@bank, with teller");
        await ExpectAsync(
            $"server {$"{web.ClientId}".ToUpperInvariant()} web@bank boss",
            "web@bank  boss; calls for *@bank, with boss"
        );
        Assert.Empty(JsonFields.Problems("grains roles server", (await RunAsync("server KEY web@bank --json")).Json));

        async Task ExpectAsync(string line, string part)
        {
            var run = await RunAsync(line);
            Assert.Contains(part, run.Output + run.Errors, StringComparison.Ordinal);
        }

        Task<ConsoleRun> RunAsync(string line) =>
            ConsoleRun.OfAsync([
                "grains",
                "roles",
                .. line.Split(' ').Select(word => word == "KEY" ? webFile : word),
                "--endpoint",
                silo.Address,
                "--key",
                authorityFile,
            ]);
    }
}
