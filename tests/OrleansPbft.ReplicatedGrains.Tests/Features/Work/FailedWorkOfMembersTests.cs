using System.Collections.Immutable;
using System.Text;
using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Client;
using OrleansPbft.Security;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>Who pays for failed work in a federation, and who decides on it.</summary>
public sealed class FailedWorkOfMembersTests : IDisposable
{
    private const int Padding = 15_000;

    private static readonly string[] Members = ["a", "b", "c", "d"];

    private readonly KeyPair[] _keys = [.. Members.Select(static _ => KeyPair.Create())];
    private ExecutedGrains _grains;

    public FailedWorkOfMembersTests() => _grains = Start(isFederation: true);

    private FailedWork Failed => Assert.Single(new FailedWorkStore(_grains.Service.Values).All);

    public void Dispose() => Array.ForEach(_keys, static key => key.Dispose());

    [Fact]
    public void Only_the_charged_member_retries_a_call()
    {
        var id = FailPayment();
        Call("b", "bob", "Freeze", false);

        string[] answers =
        [
            Decide("b", id, discards: false),
            Decide("a", id, discards: false),
            Decide("a", id, discards: false),
        ];

        Assert.Equal(["Only a, which is charged for this work, may retry it.", "0", "null"], answers);
        Assert.Equal("\"30\"", Call("b", "bob", "Log"));
        Assert.Equal(new FailedWorkCount(0, 0), _grains.Service.FailedWork);
    }

    [Fact]
    public void Only_a_quorum_discards_a_call()
    {
        var id = FailPayment();

        string[] missing = [.. "aabb".Select(member => Decide($"{member}", id, discards: true))];
        _grains.RestartFirst();
        var before = _grains.Service.FailedWork;

        Assert.Equal(["2", "2", "1", "1", "0"], [.. missing, Decide("d", id, discards: true)]);
        Assert.Equal((new(1, 0), new FailedWorkCount(0, 0)), (before, _grains.Service.FailedWork));
    }

    [Fact]
    public void A_decision_counts_only_with_its_members_signature_and_from_the_key_that_it_names()
    {
        var decision = new WorkDecision("a", FailPayment(), Discards: true);

        string[] answers =
        [
            Submit("b", decision, Sign(decision, signer: "b", submitter: "b")),
            Submit("b", decision, Sign(decision, signer: "a", submitter: "a")),
            Submit("a", decision, Sign(decision with { Discards = false }, signer: "a", submitter: "a")),
        ];

        Assert.All(answers, static answer => Assert.Contains("is not signed", answer, StringComparison.Ordinal));
        Assert.Empty(Failed.Discards);
    }

    [Fact]
    public void The_maker_of_a_subscription_pays_for_its_item_and_may_discard_it_alone()
    {
        Subscribe("b");
        Call("a", "ada", "Announce", "explicit", 1, Padding);
        var (publisher, subscriber) = (GrowthOf("a"), GrowthOf("b"));
        _grains.RunScheduled();
        var (refund, charge) = (publisher - GrowthOf("a"), GrowthOf("b") - subscriber);

        string[] missing = [Decide("a", Failed.Id, discards: true), Decide("b", Failed.Id, discards: true)];

        Assert.InRange(refund, Padding, Padding + 3000);
        Assert.InRange(charge, Padding, Padding + 3000);
        Assert.Equal(["2", "0"], missing);
        Assert.InRange(GrowthOf("b") - subscriber, -100, 100);
    }

    [Fact]
    public void The_publisher_does_not_discard_an_item_of_an_implicit_subscriber_alone()
    {
        Call("b", "bob", "Freeze", true);
        Call("a", "ada", "Announce", "implicit", 1, 0);
        _grains.RunScheduled();

        Assert.Equal(("a", "2"), (Failed.Member, Decide("a", Failed.Id, discards: true)));
    }

    /// <summary>Publishers pay for the stream's log. So two members publish where the subscriber has a share of its own.</summary>
    [Theory]
    [InlineData(true, "b")]
    [InlineData(true, "a")]
    [InlineData(false, "b")]
    [Trait("Category", "Long")]
    public void A_subscriber_without_room_gets_a_gap_and_never_stops_the_publisher(bool isFederation, string subscriber)
    {
        _grains = Start(isFederation);
        Subscribe(subscriber);
        var items = 0;
        for (; _grains.Service.FailedWork.Gaps == 0; items++)
        {
            Call(
                isFederation && subscriber == "b" ? Members[items % 2 * 2] : "a",
                "ada",
                "Announce",
                "explicit",
                items,
                Padding
            );
            _grains.RunScheduled();
        }

        for (var more = 0; more < 3; more++, items++)
        {
            Call("a", "ada", "Announce", "explicit", items, Padding);
            _grains.RunScheduled();
        }

        var all = new FailedWorkStore(_grains.Service.Values).All.ToArray();
        Assert.Equal((items - 4, 4), (all.Length - 1, all[^1].Missed));
        Assert.Equal(new FailedWorkCount(items - 4, 1), _grains.Service.FailedWork);
        Assert.InRange(items, 20, 100);
    }

    private static ClientId ClientOf(string member) => new((UInt128)(10 + Array.IndexOf(Members, member)));

    private ExecutedGrains Start(bool isFederation)
    {
        var grains = new ExecutedGrains(
            replicas: 1,
            new() { Cluster = new(4), MaxStateMiB = isFederation ? 4 : 1 },
            new ServiceCollection(),
            isFederation ? new([.. Members], Members.ToImmutableDictionary(ClientOf)) : null,
            [typeof(FailedWorkTests.KeptPurse)]
        );
        grains.Service.Members = new([.. Members], [.. _keys.Select(static key => key.PublicKey)]);
        return grains;
    }

    private long GrowthOf(string member) => _grains.State.Quota!.Growth.GetValueOrDefault(member);

    private EventPosition FailPayment()
    {
        Call("b", "bob", "Freeze", true);
        Call("a", "ada", "Pay", "bob", 30);
        _grains.RunScheduled();
        return Failed.Id;
    }

    private void Subscribe(string member)
    {
        Call(member, "bob", "Subscribe", false);
        Call(member, "bob", "Freeze", true);
    }

    private string Call(string member, string key, string method, params object[] arguments)
    {
        var call = new GrainCall(
            "KeptPurse",
            key,
            method,
            [.. arguments.Select(static one => JsonSerializer.SerializeToElement(one))]
        );
        return Encoding.UTF8.GetString(_grains.Call(call, ClientOf(member)).Data.Span);
    }

    private string Decide(string member, EventPosition id, bool discards)
    {
        var decision = new WorkDecision(member, id, discards);
        return Submit(member, decision, Sign(decision, member, member));
    }

    private byte[] Sign(WorkDecision decision, string signer, string submitter) =>
        decision
            .InputFor($"{_grains.Service.Cluster}", ClientOf(submitter))
            .Sign((ISigner)_keys[Array.IndexOf(Members, signer)]);

    private string Submit(string member, WorkDecision decision, byte[] signature) =>
        Encoding.UTF8.GetString(
            _grains.Submit(ClientOf(member), GrainCall.DecideWork(decision, signature).Encode())[0].Data.Span
        );
}
