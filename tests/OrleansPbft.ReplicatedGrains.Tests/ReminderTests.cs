using OrleansPbft.Core;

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

        var failure = await Assert.ThrowsAsync<OperationRejectedException>(() => RungAfterAsync(5));
        Assert.Equal("The egg broke.", failure.Message);
        Assert.Equal((1, 0), (await RungAfterAsync(0), await _grains.GetGrain<IEgg>("broken").Rung()));
    }

    private async Task<int> RungAfterAsync(int seconds)
    {
        _grains.Time += TimeSpan.FromSeconds(seconds);
        _grains.RunReminders();
        return await Egg.Rung();
    }
}

public interface IEgg : IReplicatedGrain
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

public sealed class Egg : ReplicatedGrain<EggState>, IEgg
{
    public Task Boil(int seconds, int period)
    {
        SetReminder("boiled", TimeSpan.FromSeconds(seconds), period > 0 ? TimeSpan.FromSeconds(period) : null);
        return Task.CompletedTask;
    }

    public Task TakeOut()
    {
        CancelReminder("boiled");
        return Task.CompletedTask;
    }

    public Task<int> Rung() => Task.FromResult(State.Rung);

    protected override ValueTask OnReminder(string reminder)
    {
        State.Rung++;
        if (Key == "loud")
            throw new InvalidOperationException(new('x', 200_000));
        return Key == "broken" ? throw new InvalidOperationException("The egg broke.") : default;
    }
}
