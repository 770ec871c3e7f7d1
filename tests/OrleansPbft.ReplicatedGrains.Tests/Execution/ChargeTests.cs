using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>
/// Work outside a grain's methods also counts towards a call's step limit, unless it happens only once in a process.
/// </summary>
public sealed class ChargeTests
{
    private const string Stopped = "The call took more than 5000000 steps, so it was stopped";

    private readonly ReplicatedGrainTester _grains = new(
        new ServiceCollection().AddSingleton<Table>().AddKeyedSingleton<Table>("other").BuildServiceProvider(),
        typeof(ChargedGrain)
    );

    private IChargedGrain ChargedGrain => _grains.GetGrain<IChargedGrain>("a");

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task A_call_can_replace_a_thousand_reminders_but_not_many_more()
    {
        await ChargedGrain.Set(1_000);

        Assert.Matches(
            Stopped,
            (await Assert.ThrowsAsync<PbftOperationException>(() => ChargedGrain.Set(1_200))).Message
        );
    }

    [Fact]
    public async Task A_call_is_charged_for_the_name_of_a_reminder() =>
        Assert.Matches(
            Stopped,
            (await Assert.ThrowsAsync<PbftOperationException>(() => ChargedGrain.Cancel(6))).Message
        );

    /// <summary>
    /// Only the first replica constructs the <c>Table</c> services. If their constructors counted, each would exceed
    /// the call's remaining steps.
    /// </summary>
    [Fact]
    [Trait("Category", "Long")]
    public async Task Constructors_of_grains_are_charged_but_constructors_of_services_are_not()
    {
        await ChargedGrain.Visit(40);

        Assert.Matches(
            Stopped,
            (await Assert.ThrowsAsync<PbftOperationException>(() => ChargedGrain.Visit(60))).Message
        );
    }
}

public interface IChargedGrain : IReplicatedGrain, IGrainWithStringKey
{
    Task Set(int reminders);

    Task Cancel(int reminders);

    Task Visit(int grains);
}

public sealed class Table
{
    public long Sum { get; } = SumOf(4_000_000);

    public static long SumOf(int count)
    {
        var sum = 0L;
        for (var i = 0; i < count; i++)
            sum += i;
        return sum;
    }
}

[Trusted] // it asks the container for a service
public sealed class ChargedGrain([FromKeyedServices("other")] Table other, IServiceProvider services)
    : ReplicatedGrain,
        IChargedGrain,
        IRemindable
{
    [Id(0)]
    public long Sum { get; } = Table.SumOf(100_000) + other.Sum + services.GetRequiredService<Table>().Sum;

    public Task Set(int reminders)
    {
        for (var i = 0; i < reminders; i++)
            RegisterOrUpdateReminder("a", TimeSpan.Zero, Timeout.InfiniteTimeSpan);
        return Task.CompletedTask;
    }

    public Task Cancel(int reminders)
    {
        var name = new string('x', 1_000_000);
        for (var i = 0; i < reminders; i++)
            GetReminder(name);
        return Task.CompletedTask;
    }

    public Task ReceiveReminder(string reminderName, TickStatus status) => Task.CompletedTask;

    public async Task Visit(int grains)
    {
        for (var i = 0; i < grains; i++)
            await GrainFactory.GetGrain<IChargedGrain>($"{i}").Visit(0);
    }
}
