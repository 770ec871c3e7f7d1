using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

public sealed class ReminderTests
{
    private readonly ReplicatedGrainTester _grains = new(typeof(Egg));

    private IEgg Egg => _grains.GetGrain<IEgg>("a/b");

    [Fact]
    public async Task A_reminder_comes_once_when_it_is_due()
    {
        await Egg.Boil(60, 0);
        Assert.Equal(0, await RungAfterAsync(59));
        Assert.Equal(1, await RungAfterAsync(1));
        Assert.Equal(1, await RungAfterAsync(100));
    }

    [Fact]
    public async Task A_reminder_with_a_period_comes_again_but_not_for_what_was_missed()
    {
        await Egg.Boil(60, 10);
        Assert.Equal(1, await RungAfterAsync(60));
        Assert.Equal(2, await RungAfterAsync(10));
        Assert.Equal(3, await RungAfterAsync(35));
        Assert.Equal(4, await RungAfterAsync(5));
    }

    [Fact]
    public async Task A_reminder_can_be_replaced_and_cancelled()
    {
        await Egg.Boil(60, 0);
        await Egg.Boil(120, 0);
        Assert.Equal(0, await RungAfterAsync(60));
        await Egg.TakeOut();
        Assert.Equal(0, await RungAfterAsync(60));
    }

    [Fact]
    public async Task A_reminder_that_fails_changes_nothing_and_does_not_stop_the_others()
    {
        await _grains.GetGrain<IEgg>("broken").Boil(1, 0);
        await Egg.Boil(2, 0);

        var failure = await Assert.ThrowsAsync<PbftOperationException>(() => RungAfterAsync(5));
        Assert.Equal("The egg broke.", failure.Message);
        Assert.Equal((1, 0), (await RungAfterAsync(0), await _grains.GetGrain<IEgg>("broken").Rung()));
    }

    [Fact]
    public async Task A_reminder_that_fails_comes_again_after_growing_pauses_until_it_succeeds()
    {
        var broken = _grains.GetGrain<IEgg>("broken");
        await broken.Boil(0, 0);

        var failed = new List<int>();
        for (var second = 0; second < 40; second++, _grains.Time += TimeSpan.FromSeconds(1))
        {
            if (Record.Exception(_grains.RunReminders) is not null)
                failed.Add(second);
        }

        Assert.Equal([0, 1, 3, 7], failed);
        Assert.Equal(1, await broken.Rung());
    }

    private async Task<int> RungAfterAsync(int seconds)
    {
        _grains.Time += TimeSpan.FromSeconds(seconds);
        _grains.RunReminders();
        return await Egg.Rung();
    }
}

public interface IEgg : IReplicatedGrain, IGrainWithStringKey
{
    Task Boil(int seconds, int period);

    Task TakeOut();

    [Orleans.Concurrency.ReadOnly]
    Task<int> Rung();
}

public sealed class EggState
{
    public int Rung { get; set; }
}

public sealed class Egg : ReplicatedGrain<EggState>, IEgg, IRemindable
{
    public Task Boil(int seconds, int period) =>
        RegisterOrUpdateReminder(
            "boiled",
            TimeSpan.FromSeconds(seconds),
            period > 0 ? TimeSpan.FromSeconds(period) : Timeout.InfiniteTimeSpan
        );

    public async Task TakeOut() => await UnregisterReminder((await GetReminders()).Single());

    public Task<int> Rung() => Task.FromResult(State.Rung);

    public Task ReceiveReminder(string reminderName, TickStatus status)
    {
        State.Rung++;
        if (Key == "loud")
            throw new InvalidOperationException(new('x', 200_000));
        return Key == "broken" && status.CurrentTickTime < status.FirstTickTime.AddSeconds(10)
            ? throw new InvalidOperationException("The egg broke.")
            : Task.CompletedTask;
    }
}
