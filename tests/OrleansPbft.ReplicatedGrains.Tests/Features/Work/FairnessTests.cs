using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Client;
using OrleansPbft.Core;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>Scheduled work takes turns between clients and methods, and keeps its promised order.</summary>
public sealed class FairnessTests : LogbookRig
{
    private const int PollsPerLane = 2;

    private static readonly ClientId Flooder = new(7);
    private static readonly ClientId Other = new(8);

    [Fact]
    [Trait("Category", "Nightly")]
    public void Thousands_of_differing_items_delay_other_clients_and_methods_by_two_polls_for_each_lane()
    {
        Submit(Flooder, 5000, static i => Later($"differing {i}", i % 2 == 0 ? "call" : "reminder"));
        Call("same client", nameof(ILogbook.Follow), "same client");

        for (var round = 1; round <= 3; round++)
        {
            Grains.Now = Grains.Now.Plus(TimeSpan.FromSeconds(10)); // postponed items fall due too
            Grains.Call(Later("same client", "item"), Flooder);
            Grains.Call(Later("same method", "call"), Other);

            Poll(PollsPerLane * 4);

            Assert.Equal((round, round), (CountLines("same client"), CountLines("same method")));
        }

        Assert.Equal(5000, Scheduled.Count());
    }

    [Fact]
    public void Deterministic_work_gets_every_other_poll_in_full_beside_a_lane_that_keeps_differing()
    {
        Submit(Flooder, 100, static i => Later($"differing {i}", "call"));
        Submit(Other, 400, static _ => Later("a", "call"));

        var schedule = new PollSchedule(Grains.Clock);
        for (var polls = 0; polls < 1 + (2 * 3); polls++)
        {
            var items = schedule.CountItems(Grains.Service.Options);
            schedule.OnPolled(
                Grains.Submit(ExecutedGrains.Authority, Enumerable.Repeat(GrainCall.Remind.Encode(), items))
            );
        }

        Assert.Equal(3 * WorkScheduler.MaxPollItems, CountLines("a"));
    }

    [Fact]
    public void A_lane_is_no_longer_suspect_after_its_probation()
    {
        Grains.Call(Later("differing", "call"), Other);
        Grains.RunScheduled();
        var lane = Lane.Of(Scheduled.Single() with { Postponements = 0 });

        Assert.True(IsSuspectAfter(FairQueue.ProbationItems - 1));
        Assert.False(IsSuspectAfter(1));

        bool IsSuspectAfter(int items)
        {
            Submit(Other, items, static _ => Later("a", "call"));
            Assert.Equal(1, Grains.RunScheduled());
            return new FairQueue(Grains.Service.Values).IsSuspect(lane);
        }
    }

    [Fact]
    public void A_backlog_of_deterministic_work_does_not_delay_another_client() =>
        AssertCallbackRunsInFirstPoll(subscribers: 30, items: 30);

    [Fact]
    [Trait("Category", "Nightly")]
    public void A_backlog_of_50_000_deliveries_does_not_delay_another_client() =>
        AssertCallbackRunsInFirstPoll(subscribers: 500, items: 100);

    [Theory]
    [InlineData("differing", "reminder", "ReceiveReminder")]
    [InlineData("differing", "call", "NoteOneWay")]
    [InlineData("differing", "item", "OnNextAsync")]
    [InlineData("huge", "reminder", "ReceiveReminder")]
    [InlineData("huge", "callback", "OnAnswer")]
    public void Work_keeps_its_age_through_retries_and_a_restart(string key, string kind, string method)
    {
        Schedule(key, kind);
        var expected = new WaitingWork($"Logbook.{method}", Scheduled.Single().Due);
        Assert.Equal(expected, Grains.Service.OldestWork);

        RunScheduledAfter(seconds: 10);
        RunScheduledAfter(seconds: 10);
        Schedule("a", "call"); // younger, but due before the next retry

        Assert.Equal(expected, Grains.Service.OldestWork);
        var restarted = new ReplicatedGrainService(new([], new ServiceCollection().BuildServiceProvider()))
        {
            Options = new() { Cluster = new(4) },
        };
        Assert.True(restarted.Restore(Grains.Service.State));
        Assert.Equal(expected, restarted.OldestWork);
    }

    [Fact]
    public void The_oldest_request_of_the_outbox_is_reported_until_it_ends()
    {
        var sent = Grains.Now;
        Schedule("a", "callback");
        Schedule("b", "callback");
        Assert.Equal(new($"{typeof(LogbookRequest)} for member", sent.Microseconds), Grains.Service.OldestRequest);

        RunScheduledAfter(seconds: 2);

        Assert.Null(Grains.Service.OldestRequest);
    }

    [Theory]
    [InlineData("call")]
    [InlineData("item")]
    public void A_sender_and_a_stream_keep_their_order_across_lanes_and_leave_no_rows(string kind)
    {
        Call("a", nameof(ILogbook.Follow), "a");
        Call("differing", nameof(ILogbook.Follow), "differing");
        Submit(Flooder, 5, _ => Later("differing", kind));
        for (var i = 0; i < 12; i++)
            Grains.Call(Later("a", kind, $"{i}"), i % 3 == 0 ? Flooder : Other);

        Grains.RunScheduled();
        Assert.Equal(string.Join(' ', Enumerable.Range(0, 12)), Read("a"));

        Clock.IsStopped = true;
        RunScheduledAfter(seconds: 10);
        Assert.Equal(5, CountLines("differing"));
        Assert.Empty(Grains.Service.Values.Keys(FairQueue.Prefix));
        Assert.Null(Grains.Service.OldestWork);
    }

    [Fact]
    public void The_error_of_an_item_comes_before_the_next_item_of_another_client()
    {
        Clock.IsStopped = true;
        Call("a", nameof(ILogbook.Follow), "a");
        Grains.Call(Later("a", "item", "throw"), Flooder);
        Grains.Call(Later("a", "item", "next"), Other);

        Grains.RunScheduled();

        Assert.Matches("has failed on the item.* next$", Read("a"));
    }

    [Theory]
    [InlineData("call")]
    [InlineData("reminder")]
    public void A_lane_stays_on_probation_while_its_only_postponed_item_keeps_differing(string kind)
    {
        Grains.Call(Later("differing", kind), Flooder);
        Grains.RunScheduled();

        RunScheduledAfter(seconds: 10);

        var scheduled = new WorkStore(Grains.Service.Values);
        var item = Assert.Single(scheduled.All);
        Assert.Equal(2, item.Postponements);
        Assert.True(scheduled.Lanes.IsSuspect(Lane.Of(item with { Postponements = 0 })));
    }

    [Theory]
    [InlineData("reminder")]
    [InlineData("call")]
    [InlineData("item")]
    [InlineData("callback")]
    public void The_quarantine_sees_the_client_and_user_that_have_caused_work_through_other_work(string kind)
    {
        AllowUsers(Flooder);
        foreach (var client in new[] { Flooder, Other })
        {
            Call($"{client}", nameof(ILogbook.Follow), $"{client}");
            Grains.Call(
                Later($"{client}", "reminder", $"then {kind}") with
                {
                    User = client == Flooder ? new("e/ve@bank", []) : null,
                },
                client
            );
        }

        var monitor = new RecordingMonitor();
        Grains.Monitor = monitor;
        Grains.RunScheduled();
        RunScheduledAfter(seconds: 2);

        Assert.Equal(2 * 2 * 3, monitor.Calls.Count); // clients, items and replicas
        Assert.All(monitor.Calls, static call => Assert.Equal(call.Key, $"{call.Client}"));
        Assert.All(monitor.Calls, static call => Assert.Equal(call.Client == Flooder ? "e/ve@bank" : null, call.User));
    }

    [Fact]
    public void The_users_of_a_client_share_its_lane_but_each_users_work_is_tried_before_it_is_postponed()
    {
        AllowUsers(Flooder);
        string[] users = ["ada@bank", "bob@bank", "cy@bank", "di@bank"];
        Submit(Flooder, users.Length, i => Later("differing", "call") with { User = new(users[i], []) });
        Assert.Single(Scheduled.Select(Lane.Of).Distinct());
        var postponed = 0;

        for (var polls = 0; polls < PollsPerLane * users.Length; polls++)
        {
            var before = postponed;
            Poll(1);
            postponed = Scheduled.Count(static work => work.Postponements > 0);
            Assert.InRange(postponed - before, 0, 1);
        }

        Assert.Equal(users.Length, postponed);
    }

    private void AllowUsers(ClientId client)
    {
        Grains.Call(GrainCall.SetRoles($"{client}", "web", []));
        Grains.Call(GrainCall.AllowUsers($"{client}", new("bank", [])));
    }

    private static GrainCall Later(string key, string kind, string line = "x") =>
        CallOf(key, nameof(ILogbook.NoteLater), kind, line);

    private void AssertCallbackRunsInFirstPoll(int subscribers, int items)
    {
        Submit(Flooder, subscribers, static i => CallOf($"subscriber {i}", nameof(ILogbook.Follow), "source"));
        for (var i = 0; i < items; i++)
            Grains.Call(Later("source", "item"), Flooder);
        Grains.Call(Later("a", "callback"), Other);
        Grains.Now = Grains.Now.Plus(TimeSpan.FromSeconds(2));

        Poll(1);

        Assert.Equal("callback", Read("a"));
        Assert.Equal("Logbook.OnNextAsync", Grains.Service.OldestWork?.Name);
    }

    private int CountLines(string key) => Read(key).Split(' ', StringSplitOptions.RemoveEmptyEntries).Length;

    private void Submit(ClientId client, int count, Func<int, GrainCall> createCall)
    {
        foreach (var calls in Enumerable.Range(0, count).Select(i => createCall(i).Encode()).Chunk(50))
            Assert.All(Grains.Submit(client, calls), static result =>
                Assert.Equal(ExecutionStatus.Done, result.Status)
            );
    }

    private void Poll(int count)
    {
        for (var i = 0; i < count; i++)
            Grains.Poll();
    }

    private sealed class RecordingMonitor : ICallMonitor
    {
        public List<CallName> Calls { get; } = [];

        public void OnRequest(RequestId request) { }

        public void OnCall(in CallName call) => Calls.Add(call);
    }
}
