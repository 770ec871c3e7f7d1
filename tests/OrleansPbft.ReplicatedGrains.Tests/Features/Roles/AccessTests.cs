using Microsoft.AspNetCore.Authorization;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>The replicas let only those call and read whom the grain's class names.</summary>
public sealed class AccessTests
{
    private readonly ReplicatedGrainTester _grains = new(typeof(Token), typeof(Wallet));

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    private IToken Gold => _grains.GetGrain<IToken>("gold");

    [Fact]
    public async Task Only_the_named_grains_can_call_a_method_that_is_for_grains()
    {
        _grains.SignInAs("ann", "minter");
        var wallet = _grains.GetGrain<IWallet>("ann");
        await Gold.Mint(5);

        await Assert.ThrowsAsync<UnauthorizedAccessException>(() => wallet.Add(1));
        await Assert.ThrowsAsync<UnauthorizedAccessException>(() =>
            _grains.GetGrain<IWallet>("other").AskWallet(wallet)
        );
        await Assert.ThrowsAsync<UnauthorizedAccessException>(() => wallet.AddLater(1));

        Assert.Equal(5, await Gold.Mine());
    }

    [Fact]
    public async Task A_method_needs_its_role_and_its_class_may_need_a_name()
    {
        Assert.Equal("gold", await Gold.Symbol());
        var nameless = await Assert.ThrowsAsync<UnauthorizedAccessException>(Gold.Mine);
        Assert.EndsWith(
            $"the client {_grains.Client}, which has no name and no role.",
            nameless.Message,
            StringComparison.Ordinal
        );
        var bob = _grains.SignInAs("bob", "auditor");

        var refusal = await Assert.ThrowsAsync<UnauthorizedAccessException>(() => Gold.Mint(1));

        Assert.Equal(
            $"Token.Mint is only for clients with the role minter or admin. The call came from the client bob ({bob}), which has the role auditor.",
            refusal.Message
        );
        Assert.Equal(0, await Gold.Mine());
    }

    [Fact]
    public async Task Keys_states_and_events_are_closed_unless_the_class_opens_them()
    {
        _grains.SignInAs("ann", "minter");
        await Gold.Mint(5);

        Assert.Equal(["ann"], (await _grains.ListKeysAsync<IWallet>(cancellationToken: Cancelled)).Keys);
        await Assert.ThrowsAsync<UnauthorizedAccessException>(() => _grains.GetStateAsync<IWallet>("ann", Cancelled));
        await Assert.ThrowsAsync<UnauthorizedAccessException>(() =>
            _grains.ListKeysAsync<IToken>(cancellationToken: Cancelled)
        );
        await Assert.ThrowsAsync<UnauthorizedAccessException>(() => _grains.ExistsAsync<IToken>("gold", Cancelled));
        await Assert.ThrowsAsync<UnauthorizedAccessException>(async () =>
            await _grains.WatchAsync<IWallet>(cancellationToken: Cancelled).FirstAsync(Cancelled)
        );
        _grains.SignInAs("bob", "auditor");
        Assert.Equal("""{"$fields":{"coins":5}}""", $"{await _grains.GetStateAsync<IWallet>("ann", Cancelled)}");
    }

    [Fact]
    public async Task An_owner_reads_only_its_own_grain()
    {
        _grains.SignInAs("ann", "minter", "member");
        await Gold.Mint(5);

        Assert.Equal("""{"$fields":{"coins":5}}""", $"{await _grains.GetStateAsync<IWallet>("ann", Cancelled)}");
        await Assert.ThrowsAsync<UnauthorizedAccessException>(async () =>
            await _grains.WatchAsync<IWallet>(cancellationToken: Cancelled).FirstAsync(Cancelled)
        );
        await _grains.GetLatestEventPositionAsync<IWallet>("ann", Cancelled);
        _grains.SignInAs("bob", "member");
        await Assert.ThrowsAsync<UnauthorizedAccessException>(() => _grains.GetStateAsync<IWallet>("ann", Cancelled));
        await Assert.ThrowsAsync<UnauthorizedAccessException>(() =>
            _grains.GetLatestEventPositionAsync<IWallet>("ann", Cancelled)
        );
        await Assert.ThrowsAsync<UnauthorizedAccessException>(async () =>
            await _grains.WatchAsync<IWallet>("ann", cancellationToken: Cancelled).FirstAsync(Cancelled)
        );
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Roles_come_only_from_the_authority_and_orleans_callers_act_as_their_silo()
    {
        using KeyPair authorityKey = KeyPair.Create(),
            annKey = KeyPair.Create();
        using var silo = await HostTests.StartAsync(
            typeof(Token),
            options => options.RoleAuthority = $"{authorityKey.ClientId}",
            add: static silo =>
                silo.Services.PostConfigure<Orleans.Serialization.Configuration.TypeManifestOptions>(static types =>
                    types.InterfaceImplementations.Add(typeof(Wallet))
                )
        );
        var orleans = silo.Services.GetRequiredService<IClusterClient>();
        await using (
            PbftClient authority =
                    await PbftClient.ConnectAsync(
                        new PbftClientOptions { Key = authorityKey }.UseOrleans(orleans),
                        Cancelled
                    ),
                ann =
                    await PbftClient.ConnectAsync(new PbftClientOptions { Key = annKey }.UseOrleans(orleans), Cancelled)
        )
        {
            var token = ann.GetGrain<IToken>("gold");
            await Assert.ThrowsAsync<UnauthorizedAccessException>(() =>
                ann.SetRolesAsync(ann.Id, "ann", ["minter"], Cancelled)
            );
            await authority.SetRolesAsync(ann.Id, "ann", ["minter"], Cancelled);
            await Assert.ThrowsAsync<PbftOperationException>(() =>
                authority.SetRolesAsync(authority.Id, "ann", [], Cancelled)
            );
            await token.Mint(5);

            Assert.Equal(5, await token.Mine()); // a read knows its caller
            Assert.Equal(
                ("ann", "ann"),
                (
                    (await ann.GetOwnRolesAsync(Cancelled))!.Name,
                    Assert.Single(await authority.ListRolesAsync(Cancelled)).Name
                )
            );
            await Assert.ThrowsAsync<UnauthorizedAccessException>(() => ann.ListRolesAsync(Cancelled));
            await Assert.ThrowsAsync<UnauthorizedAccessException>(() => orleans.GetGrain<IToken>("gold").Mint(1));
            await authority.RemoveRolesAsync(ann.Id, Cancelled);
            await Assert.ThrowsAsync<UnauthorizedAccessException>(() => token.Mint(1));
        }

        await silo.StopAsync(Cancelled);
    }

    [Theory]
    [InlineData("Wipe")]
    [InlineData("Wipe()")]
    [InlineData("Open")]
    public void No_other_declaration_of_a_method_lifts_its_rule(string method) =>
        Assert.Contains(
            "is only for clients with the role admin",
            Assert
                .Throws<PbftOperationException>(() =>
                    new ReplicatedGrainTester(typeof(Safe)).Run(new(nameof(Safe), "a", method, []), isReadOnly: false)
                )
                .Message,
            StringComparison.Ordinal
        );

    public interface IWipeable : IReplicatedGrain
    {
        Task Wipe();

        [AllowAnonymous]
        Task Open();
    }

    public interface ISafe : IWipeable
    {
        [Authorize(Roles = "admin")]
        new Task Wipe();
    }

    public sealed class Safe : ReplicatedGrain, ISafe
    {
        public Task Wipe() => Task.CompletedTask;

        [Authorize(Roles = "admin")]
        public Task Open() => Task.CompletedTask;
    }

    public interface IToken : IReplicatedGrain, IGrainWithStringKey
    {
        [Authorize(Roles = "minter, admin")]
        Task Mint(long coins);

        [ReadOnly]
        Task<long> Mine();

        [ReadOnly, AllowAnonymous]
        Task<string> Symbol();
    }

    public interface IWallet : IReplicatedGrain, IGrainWithStringKey
    {
        [GrainsOnly(typeof(IToken))]
        Task Add(long coins);

        [OneWay]
        Task AddLater(long coins);

        Task AskWallet(IWallet other);

        [ReadOnly]
        Task<long> Coins();
    }

    [Authorize]
    public sealed class Token : ReplicatedGrain, IToken
    {
        public Task Mint(long coins) => GrainFactory.GetGrain<IWallet>(CallerName!).Add(coins);

        public Task<long> Mine() => GrainFactory.GetGrain<IWallet>(CallerName!).Coins();

        public Task<string> Symbol() => Task.FromResult(Key);
    }

    [AllowRead(GrainData.Keys)]
    [AllowRead(GrainData.State | GrainData.Events, Roles = "member", OwnerOnly = true)]
    [AllowRead(GrainData.State | GrainData.Events, Roles = "auditor")]
    public sealed class Wallet : ReplicatedGrain, IWallet
    {
        [Id(0)]
        private long _coins;

        public Task Add(long coins) => Task.FromResult(_coins += coins);

        [GrainsOnly]
        public Task AddLater(long coins) => Add(coins);

        public Task AskWallet(IWallet other) => other.Add(1);

        public Task<long> Coins() => Task.FromResult(_coins);
    }
}
