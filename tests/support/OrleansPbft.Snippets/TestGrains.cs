// The code of docs/guides/test-grains.md.
using Microsoft.Extensions.Configuration;
using Orleans.TestingHost;
using OrleansPbft;
using OrleansPbft.Testing;
using Snippets.Reminders;
using Snippets.Transactions;
using Xunit;

namespace Snippets.TestGrains;

public sealed class AccountTests
{
    [Fact]
    public async Task Only_the_owner_can_pay()
    {
        var grains = new ReplicatedGrainTester(typeof(Account)); // the class of each grain that is called
        var alice = grains.GetGrain<IAccount>("alice");

        grains.SignInAs("tess", "teller");
        await alice.Deposit(100);
        await grains.GetGrain<IAccount>("bob").Deposit(5);
        await Assert.ThrowsAsync<UnauthorizedAccessException>(() => alice.Transfer("bob", 30));

        grains.SignInAs("alice");
        await alice.Transfer("bob", 30);
    }
}

public static class MoreTests
{
    public static async Task RunScheduledWork()
    {
        var grains = new ReplicatedGrainTester(typeof(Seat));
        await grains.GetGrain<ISeat>("12A").Reserve("alice");

        grains.Time += TimeSpan.FromMinutes(15);
        grains.RunScheduledWork();

        await grains.GetGrain<ISeat>("12A").Reserve("bob"); // the seat is free again
    }

    public static void UseSecondProcess()
    {
        var grains = new ReplicatedGrainTester(typeof(Account));
        using var process = grains.UseSecondProcess();
    }

    public static async Task UseTestCluster()
    {
        var builder = new TestClusterBuilder(initialSilosCount: 1);
        await using var cluster = builder
            .AddSiloBuilderConfigurator<Replicas>()
            .AddClientBuilderConfigurator<Replicas>()
            .Build();
        await cluster.DeployAsync();

        // cluster.GrainFactory calls as the silo, which has no role.
        await using var tess = await PbftClient.ConnectAsync(
            new PbftClientOptions { Key = Replicas.Authority }.UseOrleans(cluster.Client)
        );
        await tess.SetRolesAsync(tess.Id, "tess", ["teller"]);
        await tess.GetGrain<IAccount>("alice").Deposit(100);
    }
}

sealed class Replicas : ISiloConfigurator, IClientBuilderConfigurator
{
    public static KeyPair Authority { get; } = KeyPair.Create();

    public void Configure(IConfiguration configuration, IClientBuilder client) => client.Services.AddPbftSerializer();

    public void Configure(ISiloBuilder silo) =>
        silo.AddPbftLocalCluster(options =>
        {
            options.JournalDirectory = PbftOptions.InMemory;
            options.RoleAuthorities = [new() { Keys = [Authority.ClientId] }];
        });
}
