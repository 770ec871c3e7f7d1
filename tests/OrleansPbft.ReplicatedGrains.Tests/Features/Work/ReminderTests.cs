using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

public sealed class ReminderTests
{
    private readonly ReplicatedGrainTester _grains = new(typeof(ReminderGrain));

    private IReminderGrain Grain => _grains.GetGrain<IReminderGrain>("a/b");

    [Fact]
    public async Task A_reminder_fires_once_when_it_is_due()
    {
        await Grain.Schedule(60, 0);
        Assert.Equal(0, await TicksAfterAsync(59));
        Assert.Equal(1, await TicksAfterAsync(1));
        Assert.Equal(1, await TicksAfterAsync(100));
    }

    [Fact]
    public async Task A_periodic_reminder_repeats_but_skips_missed_ticks()
    {
        await Grain.Schedule(60, 10);
        Assert.Equal(1, await TicksAfterAsync(60));
        Assert.Equal(2, await TicksAfterAsync(10));
        Assert.Equal(3, await TicksAfterAsync(35));
        Assert.Equal(4, await TicksAfterAsync(5));
    }

    [Fact]
    public async Task A_reminder_can_be_replaced_and_cancelled()
    {
        await Grain.Schedule(60, 0);
        await Grain.Schedule(120, 0);
        Assert.Equal(0, await TicksAfterAsync(60));
        await Grain.Cancel();
        Assert.Equal(0, await TicksAfterAsync(60));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_reminder_that_fails_changes_nothing_and_does_not_stop_the_others()
    {
        await _grains.GetGrain<IReminderGrain>("broken").Schedule(1, 0);
        await Grain.Schedule(2, 0);

        var failure = await Assert.ThrowsAsync<PbftOperationException>(() => TicksAfterAsync(5));
        Assert.Equal("The reminder has failed.", failure.Message);
        Assert.Equal((1, 0), (await TicksAfterAsync(0), await _grains.GetGrain<IReminderGrain>("broken").Ticks()));
    }

    [Fact]
    public async Task A_failing_reminder_is_retried_with_backoff_until_it_succeeds()
    {
        var broken = _grains.GetGrain<IReminderGrain>("broken");
        await broken.Schedule(0, 0);

        var failed = new List<int>();
        for (var second = 0; second < 40; second++, _grains.Time += TimeSpan.FromSeconds(1))
        {
            if (Record.Exception(_grains.RunScheduledWork) is not null)
                failed.Add(second);
        }

        Assert.Equal([0, 1, 3, 7], failed);
        Assert.Equal(1, await broken.Ticks());
    }

    private async Task<int> TicksAfterAsync(int seconds)
    {
        _grains.Time += TimeSpan.FromSeconds(seconds);
        _grains.RunScheduledWork();
        return await Grain.Ticks();
    }
}

public interface IReminderGrain : IReplicatedGrain, IGrainWithStringKey
{
    Task Schedule(int seconds, int period);

    Task Cancel();

    [Orleans.Concurrency.ReadOnly]
    Task<int> Ticks();
}

public sealed class ReminderState
{
    public int Ticks { get; set; }
}

public sealed class ReminderGrain : ReplicatedGrain<ReminderState>, IReminderGrain, IRemindable
{
    public Task Schedule(int seconds, int period) =>
        RegisterOrUpdateReminder(
            "due",
            TimeSpan.FromSeconds(seconds),
            period > 0 ? TimeSpan.FromSeconds(period) : Timeout.InfiniteTimeSpan
        );

    public async Task Cancel() => await UnregisterReminder((await GetReminders()).Single());

    public Task<int> Ticks() => Task.FromResult(State.Ticks);

    public Task ReceiveReminder(string reminderName, TickStatus status)
    {
        State.Ticks++;
        if (Key == "loud")
            throw new InvalidOperationException(new('x', 200_000));
        return Key == "broken" && status.CurrentTickTime < status.FirstTickTime.AddSeconds(10)
            ? throw new InvalidOperationException("The reminder has failed.")
            : Task.CompletedTask;
    }
}
