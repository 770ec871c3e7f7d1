using System.Text.Json;
using System.Text.Json.Nodes;
using Orleans.Concurrency;
using OrleansPbft.Client;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>A grain's state shows the work that the grain has scheduled, to those who may read that state.</summary>
public sealed class WaitingWorkTests
{
    private readonly ReplicatedGrainTester _grains = new(typeof(Planner), typeof(BrokenAlarm));

    public WaitingWorkTests() => _grains.SignInAs("ada", "auditor");

    private IPlanner Grain => _grains.GetGrain<IPlanner>("a");

    [Fact]
    public async Task Reminders_and_sent_calls_are_shown_without_caller_arguments_or_receiver_until_they_have_run()
    {
        await Grain.Remind("cut-off", seconds: 60, period: 0);
        await Grain.Remind("audit", seconds: 90, period: 3600);
        await Grain.Send(calls: 1, chars: 5);
        await _grains.GetGrain<IPlanner>("a/b").Remind("of another grain", seconds: 1, period: 0);

        Assert.Equal(
            """
            {"$fields":{"sent":1,"note":""},"$waiting":{"reminders":[
            {"name":"audit","due":"2026-01-01T12:01:30+00:00","period":"01:00:00","failures":0},
            {"name":"cut-off","due":"2026-01-01T12:01:00+00:00","period":null,"failures":0}],
            "oneWayCalls":[{"method":"Planner.Receive","due":"2026-01-01T12:00:00+00:00"}],"held":[],"hasMore":false}}
            """.ReplaceLineEndings(""),
            $"{await ReadAsync()}"
        );

        await Grain.Cancel("audit");
        _grains.Time += TimeSpan.FromMinutes(1);
        _grains.RunScheduledWork();

        Assert.Equal("""{"$fields":{"sent":1,"note":""}}""", $"{await ReadAsync()}");
    }

    [Fact]
    public async Task A_grain_that_stores_nothing_shows_its_failing_reminder_but_only_to_readers_of_its_state()
    {
        Assert.Null(await ReadAlarmAsync());
        await _grains.GetGrain<IBrokenAlarm>("a").Arm();
        Assert.Throws<PbftOperationException>(_grains.RunScheduledWork);

        Assert.Equal(
            """{"$waiting":{"reminders":[{"name":"ring","due":"2026-01-01T12:00:01+00:00","period":null,"failures":1}],"oneWayCalls":[],"held":[],"hasMore":false}}""",
            $"{await ReadAlarmAsync()}"
        );
        _grains.SignInAs("eve");
        await Assert.ThrowsAsync<UnauthorizedAccessException>(ReadAlarmAsync);

        Task<JsonElement?> ReadAlarmAsync() =>
            _grains.GetStateAsync<IBrokenAlarm>("a", TestContext.Current.CancellationToken);
    }

    [Theory]
    [InlineData(20, 20, 1, 20, false)]
    [InlineData(21, 1, 1, 1, true)]
    [InlineData(1, 21, 1, 20, true)]
    [InlineData(0, 3, 100_000, 2, true)]
    [InlineData(0, 1, 700_000, 0, true)]
    public void The_lists_are_bounded_and_the_copy_for_the_operator_shows_the_same(
        int reminders,
        int calls,
        int chars,
        int shownCalls,
        bool hasMore
    )
    {
        var replica = new ExecutedGrains(typeof(Planner));
        for (var i = 0; i < reminders; i++)
            replica.Call(ExecutedGrains.CallOf<Planner>(nameof(IPlanner.Remind), $"{i}".PadRight(200, '<'), 60, 0));
        replica.Call(ExecutedGrains.CallOf<Planner>(nameof(IPlanner.Send), calls, chars));
        var read = GrainCall.GetState(nameof(Planner), "a");

        var state = replica.Service.Inspect(read);

        var work = state.GetProperty("$waiting");
        Assert.Equal(Math.Min(reminders, 20), work.GetProperty("reminders").GetArrayLength());
        Assert.Equal(shownCalls, work.GetProperty("oneWayCalls").GetArrayLength());
        Assert.Equal(hasMore, work.GetProperty("hasMore").GetBoolean());
        Assert.InRange(state.GetRawText().Length, 1, 32 << 10);
        Assert.Equal($"{state}", $"{replica.Service.CopyRecord(new(nameof(Planner), "a")).Inspect(read)}");
    }

    [Theory]
    [InlineData(30_000, 20, false)]
    [InlineData(15_000, 10, true)]
    [InlineData(200, 0, true)]
    [InlineData(0, null, null)]
    public async Task The_work_gets_only_the_room_that_the_state_leaves(int room, int? shown, bool? hasMore)
    {
        var note = new string('x', new ProtocolOptions { Cluster = new(4) }.MaxResultDataBytes - 50 - room);
        await Grain.Note(note);
        for (var i = 0; i < 20; i++)
            await Grain.Remind($"{i}".PadRight(200, '\u2028'), seconds: 60, period: 0);

        var state = JsonNode.Parse($"{await ReadAsync()}")!;

        Assert.Equal(note, (string?)state["$fields"]!["note"]);
        Assert.Equal(shown, state["$waiting"]?["reminders"]!.AsArray().Count);
        Assert.Equal(hasMore, (bool?)state["$waiting"]?["hasMore"]);
    }

    private Task<JsonElement?> ReadAsync() =>
        _grains.GetStateAsync<IPlanner>("a", TestContext.Current.CancellationToken);
}

public interface IPlanner : IReplicatedGrain, IGrainWithStringKey
{
    Task Remind(string name, int seconds, int period);

    Task Cancel(string name);

    Task Note(string text);

    Task Send(int calls, int chars);

    [OneWay]
    Task Receive(string text);
}

[AllowRead(GrainData.State, Roles = "auditor")]
public sealed class Planner : ReplicatedGrain, IPlanner, IRemindable
{
    private int _sent;
    private string _note = "";

    public Task Note(string text) => Task.FromResult(_note = text);

    public Task Remind(string name, int seconds, int period) =>
        RegisterOrUpdateReminder(
            name,
            TimeSpan.FromSeconds(seconds),
            period == 0 ? Timeout.InfiniteTimeSpan : TimeSpan.FromSeconds(period)
        );

    public async Task Cancel(string name) => await UnregisterReminder((await GetReminder(name))!);

    public async Task Send(int calls, int chars)
    {
        for (; _sent < calls; _sent++)
            await GrainFactory.GetGrain<IPlanner>("receiver").Receive(new('x', chars));
    }

    public Task Receive(string text) => Task.CompletedTask;

    public Task ReceiveReminder(string reminderName, TickStatus status) => Task.CompletedTask;
}

public interface IBrokenAlarm : IReplicatedGrain, IGrainWithStringKey
{
    Task Arm();
}

[AllowRead(GrainData.State, Roles = "auditor")]
public sealed class BrokenAlarm : ReplicatedGrain, IBrokenAlarm, IRemindable
{
    public Task Arm() => RegisterOrUpdateReminder("ring", TimeSpan.Zero, Timeout.InfiniteTimeSpan);

    public Task ReceiveReminder(string reminderName, TickStatus status) =>
        throw new InvalidOperationException("It is broken.");
}
