using System.Security.Claims;
using Microsoft.AspNetCore.Authorization;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>A web server calls only for the users, and with the roles, that the role authority has granted it.</summary>
public sealed class UserTests
{
    private readonly ReplicatedGrainTester _grains = new(typeof(Guestbook));

    public UserTests()
    {
        _grains.SignInAs("web", "owner");
        _grains.AllowUsers(new("bank-a", ["guest"]));
    }

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_grain_sees_the_user_and_the_key_and_only_granted_roles()
    {
        Assert.Equal("ada@bank-a by web, guest", await As(User("ada", "guest", "owner")).Sign());
        Assert.Equal("web by web, owner", await _grains.GetGrain<IGuestbook>("b").Who());
        await Assert.ThrowsAsync<UnauthorizedAccessException>(As(User("bob", "owner")).Sign);
    }

    [Theory]
    [InlineData("", "no role.")]
    [InlineData("cook waiter", "the roles cook, waiter.")]
    [InlineData("cook guest", "the role cook. The client's grant lacks the user's other roles.")]
    public async Task A_refusal_lists_the_roles_of_the_user_and_names_the_grant_only_if_it_drops_one(
        string roles,
        string ending
    )
    {
        _grains.AllowUsers(new("bank-a", ["cook", "waiter"]));
        var ada = User("ada", roles.Split(' ', StringSplitOptions.RemoveEmptyEntries));

        var refusal = await Assert.ThrowsAsync<UnauthorizedAccessException>(As(ada).Sign);

        Assert.Equal(
            $"Guestbook.Sign is only for clients with the role guest. The call came from the user ada@bank-a of the client {_grains.Client}, who has {ending}",
            refusal.Message
        );
    }

    [Fact]
    public async Task A_client_cannot_call_for_another_domain_for_a_client_or_without_a_grant()
    {
        await Assert.ThrowsAsync<UnauthorizedAccessException>(As(User("ada", "guest"), "bank-b").Who);
        Assert.Equal("ada%40bank-b@bank-a by web, ", await As(User("ada@bank-b")).Who());
        Assert.Equal("ada%2540bank-b@bank-a by web, ", await As(User("ada%40bank-b")).Who());

        _grains.SignInAs("boss@bank-a");
        await Assert.ThrowsAsync<UnauthorizedAccessException>(As(User("ada")).Who);
        _grains.SignInAs("web");
        await Assert.ThrowsAsync<UnauthorizedAccessException>(As(User("boss")).Who);

        _grains.AllowUsers(null);
        await Assert.ThrowsAsync<UnauthorizedAccessException>(As(User("ada")).Who);
    }

    [Fact]
    public async Task Only_the_authority_grants_users_and_a_user_must_be_authenticated()
    {
        await Assert.ThrowsAsync<UnauthorizedAccessException>(() =>
            _grains.AllowUsersAsync(_grains.Client, new("bank-b", []), Cancelled)
        );
        Assert.Throws<UnauthorizedAccessException>(() => As(new(new ClaimsIdentity([new(ClaimTypes.Name, "ada")]))));
    }

    [Fact]
    public async Task Each_user_has_its_own_call_ids_and_a_one_way_call_keeps_the_user()
    {
        Assert.StartsWith("ada@", await As(User("ada", "guest")).WithCallId("1").Sign(), StringComparison.Ordinal);
        Assert.StartsWith("bob@", await As(User("bob", "guest")).WithCallId("1").Sign(), StringComparison.Ordinal);
        await As(User("cat", "guest")).SignLater();
        _grains.RunScheduledWork();

        Assert.Equal("cat@bank-a by web, guest", await _grains.GetGrain<IGuestbook>("copy").Last());
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Receipts_and_history_show_the_user_and_the_key()
    {
        using var key = KeyPair.Create();
        using var silo = await HostTests.StartAsync(typeof(Guestbook), options =>
            (options.RoleAuthority, options.Protocol) = (
                $"{key.PublicKey.ClientId}",
                options.Protocol with
                {
                    LedgerMiB = 16,
                }
            )
        );
        await using var web = await PbftClient.ConnectAsync(
            new PbftClientOptions { Key = key }.UseOrleans(silo.Services.GetRequiredService<IClusterClient>()),
            Cancelled
        );
        await web.SetRolesAsync(web.Id, "web", [], Cancelled);
        await web.AllowUsersAsync(web.Id, new("bank-a", ["guest"]), Cancelled);
        var call = web.ForUser(User("ada", "guest"), "bank-a").WithReceipt();

        await call.GetGrain<IGuestbook>("b").Sign();

        var entry = (await call.GetReceiptAsync(Cancelled)).Verify(web.Cluster).Entry;
        Assert.Equal(
            (web.Id, """Guestbook["b"].Sign() for the user "ada@bank-a" """.TrimEnd()),
            (entry.Client, entry.Call!.OperationText)
        );
        Assert.Equal(
            entry.Call.OperationText,
            (await LedgerTests.HistoryAsync(web, "Guestbook", "b")).Single().Call!.OperationText
        );
        // The call is refused although the role authority's key signs it.
        await Assert.ThrowsAsync<UnauthorizedAccessException>(() =>
            call.SetRolesAsync(web.Id, "web", ["owner"], Cancelled)
        );
        await silo.StopAsync(Cancelled);
    }

    internal static ClaimsPrincipal User(string name, params string[] roles) =>
        new(
            new ClaimsIdentity(
                [
                    new(ClaimTypes.NameIdentifier, name),
                    .. roles.Select(static role => new Claim(ClaimTypes.Role, role)),
                ],
                "test"
            )
        );

    private IGuestbook As(ClaimsPrincipal user, string domain = "bank-a") =>
        _grains.ForUser(user, domain).GetGrain<IGuestbook>("b");
}

public interface IGuestbook : IReplicatedGrain, IGrainWithStringKey
{
    [Authorize(Roles = "guest")]
    Task<string> Sign();

    Task SignLater();

    [OneWay]
    Task Copy();

    [ReadOnly]
    Task<string> Who();

    Task<string?> Last();
}

[KeepHistory, AllowRead(GrainData.History)]
public sealed class Guestbook : ReplicatedGrain, IGuestbook
{
    private string? _last;

    public async Task<string> Sign() => _last = await Who();

    public Task SignLater() => GrainFactory.GetGrain<IGuestbook>("copy").Copy();

    public Task Copy() => Sign();

    public Task<string> Who() =>
        Task.FromResult(
            $"{CallerName} by {ClientName}, {(IsInRole("guest") ? "guest" : "")}{(IsInRole("owner") ? "owner" : "")}"
        );

    public Task<string?> Last() => Task.FromResult(_last);
}
