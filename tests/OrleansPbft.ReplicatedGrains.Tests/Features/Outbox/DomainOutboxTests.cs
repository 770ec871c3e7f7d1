using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Services;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>The same grain reaches a domain in a tester, in a local cluster and among a federation's members.</summary>
public sealed class DomainOutboxTests
{
    private readonly ReplicatedGrainTester _grains = new(typeof(Buyer));

    private IBuyer Ada => _grains.GetGrain<IBuyer>("ada");

    [Fact]
    public async Task A_tester_answers_for_each_domain_that_it_knows()
    {
        _grains.SignInAs("ann@alpha");
        _grains.SignInAs("bob@beta");
        await Ada.AskDomain("alpha", 1);
        await Ada.AskDomain("beta", 2);
        var refusal = await Assert.ThrowsAnyAsync<Exception>(() => Ada.AskDomain("gamma", 3));

        Assert.Equal(1, _grains.AnswerOutbox(static (Quote _, string domain) => domain.Length, "beta"));
        Assert.Equal(1, _grains.AnswerOutbox(static (Quote _, string domain) => domain.Length));
        Assert.Equal(["Answered 4 replica-0", "Answered 5 replica-0"], await Ada.Results());
        Assert.Contains("There is no domain 'gamma'", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_earlier_format_refuses_a_domain()
    {
        _grains.FormatVersion = 2;
        _grains.SignInAs("ann@alpha");

        var refusal = await Assert.ThrowsAnyAsync<Exception>(() => Ada.AskDomain("alpha", 1));

        Assert.Contains("needs FormatVersion 3", refusal.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("domain=alpha member=carol; domain=bob member=dave", "alpha", "carol", null)]
    [InlineData("domain=alpha member=carol; domain=bob member=dave", "bob", "dave", null)]
    [InlineData("domain=alpha member=carol", "bob", null, "There is no domain")]
    [InlineData("domain=alpha member=erin", "alpha", null, "erin, which is no member")]
    [InlineData("", "bob", "bob", null)]
    [InlineData("", "alpha", null, "There is no domain")]
    public void In_a_federation_only_the_member_of_the_domain_is_asked(
        string authority,
        string domain,
        string? member,
        string? refusal
    )
    {
        var service = new ReplicatedGrainService(
            new GrainClasses([typeof(Buyer)], new ServiceCollection().BuildServiceProvider())
        )
        {
            RoleAuthority = RoleAuthorityList.Parse(authority),
            Options = new() { Cluster = new(4) },
            Members = new(["alice", "bob", "carol", "dave"], []),
        };
        var call = GrainCall.Decode(
            System.Text.Encoding.UTF8.GetBytes(
                $$"""{"grain":"Buyer","key":"ada","call":"AskDomain","args":["{{domain}}",1]}"""
            )
        );

        var failure = Record.Exception(() =>
            service.Apply(call.Encode(), new OperationContext(new(1), new(1), new(1), 0, 1, FormatVersions.Newest))
        );

        Assert.Contains(refusal ?? "nothing", failure?.Message ?? "nothing", StringComparison.Ordinal);
        Assert.Equal(member, new OutboxStore(service.Values).All.SingleOrDefault()?.Waiting.Single());
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task The_handler_of_a_local_cluster_learns_the_domain()
    {
        using var silo = await HostTests.StartAsync(
            typeof(Buyer),
            static options => options.RoleAuthority = $"domain=alpha keys={new ClientId(7)}",
            add: static silo =>
                silo.Services.AddOutboxHandler<Quote, int>(
                    static (_, context) => Task.FromResult(context.Domain!.Length)
                )
        );
        var ada = silo.Services.GetRequiredService<IGrainFactory>().GetGrain<IBuyer>("ada");

        await ada.AskDomain("alpha", 7);

        await HostTests.EventuallyAsync(async () => await ada.Results() is ["Answered 5 replica-0"]);
        await silo.StopAsync(TestContext.Current.CancellationToken);
    }
}
