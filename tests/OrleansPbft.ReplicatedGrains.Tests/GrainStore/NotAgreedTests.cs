using System.Security.Claims;
using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Client;
using OrleansPbft.Testing;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>A call or scheduled work on which the replicas differ fails alone, and changes nothing.</summary>
public sealed class NotAgreedTests : LogbookRig
{
    private static readonly byte[] Poll = GrainCall.Remind.Encode();

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Fact]
    public void The_other_requests_in_the_batch_of_a_differing_call_are_executed_once()
    {
        var before = Grains.RequestOf(new(2), Note("a", "before"));
        var differing = Grains.RequestOf(new(3), Note("differing", "lost"));
        var after = Grains.RequestOf(new(4), Note("a", "after"));

        Assert.Equal(["1", "NotAgreed: ", ""], Execute());
        Clock.IsStopped = true; // the failure is final, although the replicas would now agree
        Assert.Equal(["1", "NotAgreed: ", "2"], Execute());

        Assert.Equal(("before after", ""), (Read("a"), Read("differing")));

        IEnumerable<string> Execute() =>
            Grains.Execute(before, differing, after).Select(static results => string.Join(' ', results));
    }

    [Fact]
    public void A_differing_call_leaves_no_id_and_the_earlier_calls_of_its_bundle_take_effect()
    {
        byte[][] bundle =
        [
            Note("a", "first"),
            (CallOf("differing", nameof(ILogbook.Note), "once") with { Id = "1" }).Encode(),
            Note("a", "last"),
        ];

        Assert.Equal(
            ["1", "NotAgreed: ", "NotExecuted: "],
            Grains.Submit(new(2), bundle).Select(static result => $"{result}")
        );
        Assert.Equal(("first", ""), (Read("a"), Read("differing")));

        Clock.IsStopped = true;
        Grains.Submit(new(2), bundle[1..]);
        Grains.Submit(new(2), bundle[1]);
        Assert.Equal(("first last", "once"), (Read("a"), Read("differing")));
    }

    [Fact]
    public void A_differing_item_keeps_its_place_after_one_failure_and_earlier_items_of_the_poll_take_effect()
    {
        foreach (var (key, line) in new[] { ("a", "1"), ("differing", "2"), ("differing", "3") })
            Call("sender", nameof(ILogbook.Send), key, line);

        Assert.Equal(["true", "NotAgreed: ", "NotExecuted: "], Grains.Poll()[..3].Select(static result => $"{result}"));
        Assert.Equal("1", Read("a"));

        Clock.IsStopped = true;
        Grains.Poll();
        Assert.Equal(("1", "2 3"), (Read("a"), Read("differing")));
        Assert.Empty(Grains.Service.Values.Keys(FairQueue.Prefix));
    }

    [Theory]
    [InlineData("reminder")]
    [InlineData("call")]
    [InlineData("item")]
    [InlineData("callback")]
    public void Work_that_differs_is_postponed_alone_and_runs_once_when_the_replicas_agree(string kind)
    {
        foreach (var key in new[] { "a", "b", "differing", "c", "d" })
            Schedule(key, kind);

        RunScheduledAfter(seconds: 2);

        Assert.All(["a", "b", "c", "d"], key => Assert.Equal(kind, Read(key)));
        Assert.Equal([("differing", 1)], Scheduled.Select(static work => (work.Key, work.Postponements)));
        Assert.Empty(Grains.Service.Waiting);
        Assert.InRange(Enumerable.Range(0, 40).Sum(_ => RunScheduledAfter(seconds: 1)), 4, 5); // the delay doubles
        Assert.Equal("", Read("differing"));

        Clock.IsStopped = true;
        RunScheduledAfter(seconds: 100);
        Assert.Equal(kind, Read("differing"));
        Assert.Empty(Scheduled);
    }

    [Fact]
    public void A_subscriber_that_differs_does_not_keep_or_repeat_the_item_of_later_subscribers()
    {
        foreach (var key in new[] { "a", "differing", "z" })
            Call(key, nameof(ILogbook.Follow), "source");
        Call("source", nameof(ILogbook.NoteLater), "item", "news");

        Grains.RunScheduled();
        Assert.Equal(["news", "", "news"], [Read("a"), Read("differing"), Read("z")]);

        Clock.IsStopped = true;
        RunScheduledAfter(seconds: 2);
        Assert.Equal(["news", "news", "news"], [Read("a"), Read("differing"), Read("z")]);
    }

    [Fact]
    public void Postponed_work_and_regular_work_take_turns()
    {
        for (var i = 0; i < 20; i++)
            Schedule("differing", "call");
        Grains.RunScheduled();
        Grains.Now = Grains.Now.Plus(TimeSpan.FromSeconds(10));
        for (var i = 0; i < 20; i++)
            Grains.Call(CallOf("a", nameof(ILogbook.NoteLater), "call", "call"), new(3));

        for (var i = 0; i < 6; i++)
            Grains.Poll();

        Assert.Equal(20, Read("a").Split(' ').Length);
        Assert.Equal(6, Scheduled.Count(static work => work.Postponements == 2));
    }

    [Fact]
    [Trait("Category", "Long")]
    public void A_call_waits_few_polls_behind_many_differing_calls_of_its_sender_and_reports_name_those_calls()
    {
        for (var i = 0; i < 200; i++)
            Call("sender", nameof(ILogbook.Send), "differing", "call");
        Grains.Call(CallOf("sender", nameof(ILogbook.Send), "a", "call"), new(3));

        for (var i = 0; i < 12; i++)
            Grains.Poll();

        Assert.Equal("call", Read("a"));
        Assert.Equal(200, Scheduled.Count());
        Assert.Contains(
            "Logbook/differing.NoteOneWay",
            Grains.Service.Describe(GrainCall.Remind.Encode()),
            StringComparison.Ordinal
        );
    }

    [Fact]
    public void A_client_cannot_get_work_blamed_by_bundling_a_poll_with_a_bad_call()
    {
        Schedule("a", "call");
        var before = Grains.Service.State.Root;

        for (var i = 0; i < 3; i++)
        {
            Assert.Equal(ExecutionStatus.NotExecuted, Grains.Submit(new(2), Note("differing", "x"), Poll)[1].Status);
            Assert.Equal(ExecutionStatus.NotAgreed, Grains.Submit(new(2), Note("differing", "x"))[0].Status);
        }

        Assert.Equal(before, Grains.Service.State.Root);
        Grains.Submit(new(2), Poll, Note("differing", "x"));
        Assert.Equal("call", Read("a"));
    }

    [Fact]
    public void Work_is_no_longer_a_suspect_once_the_replicas_agree_that_it_throws()
    {
        Call("differing", nameof(ILogbook.NoteLater), "reminder", "throw");
        Grains.RunScheduled();
        Assert.Equal(1, Assert.Single(Scheduled).Postponements);

        Clock.IsStopped = true;
        RunScheduledAfter(seconds: 2);

        Assert.True(Assert.Single(Scheduled) is Reminder { Postponements: 0, Failures: 1 });
    }

    [Fact]
    public void A_postponed_reminder_can_be_cancelled()
    {
        Schedule("differing", "reminder");
        Grains.RunScheduled();

        Call("differing", nameof(ILogbook.CancelReminder), "reminder");

        Assert.Empty(Scheduled);
    }

    [Fact]
    public async Task The_tester_reports_the_difference_and_continues_without_the_call()
    {
        var tester = new ReplicatedGrainTester(
            Clock.AddTo(new ServiceCollection()).BuildServiceProvider(),
            typeof(Logbook)
        );
        var (differing, steady) = (tester.GetGrain<ILogbook>("differing"), tester.GetGrain<ILogbook>("a"));

        Assert.Matches(
            "on Logbook/differing.Note: Logbook/differing has '.*clock 1.*' here and '.*clock 2.*' there",
            (await Assert.ThrowsAsync<ReplicasDisagreeException>(() => differing.Note("lost"))).Message
        );
        Assert.Matches(
            "on Logbook/a.ReadClock: one answers 3, and the other 4",
            (await Assert.ThrowsAsync<ReplicasDisagreeException>(steady.ReadClock)).Message
        );
        await differing.NoteLater("call", "postponed");
        await steady.NoteLater("call", "kept");
        Assert.Matches(
            "on Logbook/differing.NoteOneWay: ",
            Assert.Throws<ReplicasDisagreeException>(tester.RunScheduledWork).Message
        );

        Assert.Equal(("", "kept"), (await differing.Read(), await steady.Read()));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task In_a_cluster_a_differing_call_fails_alone_and_is_named_on_every_path()
    {
        using var key = KeyPair.Create();
        var builder = HostTests.Builder(1);
        builder.ConfigureSilo(
            (_, silo) =>
            {
                Clock.AddTo(silo.Services);
                HostTests.AddGrain(
                    silo.AddPbftLocalCluster(options =>
                    {
                        options.RoleAuthority = $"{key.PublicKey.ClientId}";
                        options.ClientTimeout = SafetyNet.Limit;
                    }),
                    typeof(Logbook)
                );
            }
        );
        await using var cluster = builder.Build();
        await cluster.DeployAsync(Cancelled);
        await using var client = await PbftClient.ConnectAsync(
            new PbftClientOptions { Key = key, RequestTimeout = SafetyNet.Limit }.UseOrleans(cluster.Client),
            Cancelled
        );
        await client.SetRolesAsync(client.Id, "web", [], Cancelled);
        await new GrainClient(client).AskAsync(
            GrainCall.AllowUsers($"{client.Id}", new("bank", [])),
            isReadOnly: false,
            Cancelled
        );
        var user = client.ForUser(
            new(new ClaimsIdentity([new(ClaimTypes.NameIdentifier, "ada"), new(ClaimTypes.Name, "ada")], "test")),
            "bank"
        );

        await AssertWritesAsync("client", name => client.GetGrain<ILogbook>(name));
        await AssertWritesAsync(
            "user with ids",
            name => user.GetGrain<ILogbook>(name).WithCallId($"{Guid.NewGuid()}"),
            hasIds: true
        );
        await AssertWritesAsync("forwarder", name => cluster.Client.GetGrain<ILogbook>(name));
        await AssertWritesAsync("client grain", name =>
            cluster.Silos[0].ServiceProvider.GetRequiredService<IPbftClient>().GetGrain<ILogbook>(name)
        );

        var logbook = client.GetGrain<ILogbook>("read");
        await logbook.Note("line");
        Task<string>[] reads = [.. Enumerable.Range(0, 8).Select(_ => logbook.Read())];
        await AssertNotAgreedAsync(logbook.ReadClock(), "Logbook/read.ReadClock");
        Assert.All(await Task.WhenAll(reads), static text => Assert.Equal("line", text));

        // The silo's own polls get past work that differs.
        await client.GetGrain<ILogbook>("differing").NoteLater("call", "postponed");
        await logbook.NoteLater("call", "later");
        await HostTests.EventuallyAsync(async () => await logbook.Read() == "line later");
        Assert.Equal("", await client.GetGrain<ILogbook>("differing").Read());
    }

    /// <summary>Makes concurrent calls, which share requests. Each good call must be executed exactly once.</summary>
    private static async Task AssertWritesAsync(string name, Func<string, ILogbook> getLogbook, bool hasIds = false)
    {
        Task<int>[] calls =
        [
            .. Enumerable.Range(0, 16).Select(i => getLogbook(i is 5 or 11 ? "differing" : name).Note("x")),
        ];

        await AssertNotAgreedAsync(calls[5], "Logbook/differing.Note", hasIds);
        await AssertNotAgreedAsync(calls[11], "Logbook/differing.Note", hasIds);
        Assert.Equal(
            Enumerable.Range(1, 14),
            (await Task.WhenAll(calls.Where(static (_, i) => i is not (5 or 11)))).Order()
        );
        Assert.Equal(15, await getLogbook(name).Note("x"));
    }

    private static async Task AssertNotAgreedAsync(Task call, string name, bool hasId = false)
    {
        var thrown = await Assert.ThrowsAnyAsync<PbftException>(() => call);
        var failure = Assert.IsType<PbftOperationException>(
            hasId ? Assert.IsType<PbftOutcomeUnknownException>(thrown).InnerException : thrown
        );
        Assert.Equal(
            (ExecutionStatus.NotAgreed, "not-agreed", false),
            (failure.Status, failure.Code, failure.MayHaveExecuted)
        );
        Assert.Contains(name, failure.Message, StringComparison.Ordinal);
    }
}
