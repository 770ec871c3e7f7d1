using System.Collections.Concurrent;
using System.Diagnostics;
using Ardalis.GuardClauses;
using Microsoft.AspNetCore.Authorization;
using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>A grain can have ordinary interfaces and several of its own, and can let other grains in.</summary>
public sealed class InterfaceTests
{
    [Fact]
    public async Task A_reminder_needs_no_role_for_a_method_that_allows_its_grain()
    {
        var grains = new ReplicatedGrainTester(typeof(Meter));
        var meter = grains.GetGrain<IMeter>("a");
        await Assert.ThrowsAsync<UnauthorizedAccessException>(meter.Reset);
        await grains.GetGrain<IMeter>("b").Tick();
        await meter.ResetLater();

        grains.RunScheduledWork();

        Assert.Equal(0, await grains.GetGrain<IMeterDisplay>("b").Read());
    }

    [Fact]
    public async Task A_permission_on_the_class_does_not_override_the_rule_of_a_method() =>
        await Assert.ThrowsAsync<UnauthorizedAccessException>(
            new ReplicatedGrainTester(typeof(Meter)).GetGrain<IMeter>("a").BreakOther
        );

    [Fact]
    [Trait("Category", "Long")]
    public async Task Orleans_carries_values_and_exceptions_that_have_no_serializer_of_its_own()
    {
        using var silo = await HostTests.StartAsync(typeof(Meter));
        var meter = silo.Services.GetRequiredService<IGrainFactory>().GetGrain<IMeter>("a");
        var serializer = silo.Services.GetRequiredService<Orleans.Serialization.Serializer>();
        var reading = new Reading(new(2030, 3, 1), [1, 2], meter);

        var echo = await meter.Echo(reading);
        var sent = serializer.Deserialize<Reading>(serializer.SerializeToArray(echo))!;

        Assert.Equal((reading.Day, "1 2", meter), (sent.Day, string.Join(' ', sent.Values), sent.Meter));
        await Assert.ThrowsAsync<NotFoundException>(() => meter.Echo(null));
        await silo.StopAsync(TestContext.Current.CancellationToken);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Orleans_calls_all_interfaces_of_one_grain_and_nested_calls_are_spans()
    {
        ConcurrentQueue<Activity> spans = [];
        using var listener = new ActivityListener
        {
            ShouldListenTo = static source => source.Name.StartsWith("OrleansPbft", StringComparison.Ordinal),
            Sample = static (ref _) => ActivitySamplingResult.AllDataAndRecorded,
            ActivityStopped = spans.Enqueue,
        };
        ActivitySource.AddActivityListener(listener);
        using var silo = await HostTests.StartAsync(typeof(Meter));
        var grains = silo.Services.GetRequiredService<IGrainFactory>();

        await grains.GetGrain<IMeter>("a").Tick();

        Assert.Equal(1, await grains.GetGrain<IMeterDisplay>("a").Read());
        Assert.Equal(1, await grains.GetGrain<IMeter>("b").ReadOther(grains.GetGrain<IMeter>("a")));
        using var deadline = new CancellationTokenSource(TimeSpan.FromMinutes(1));
        while (!spans.Any(read => read.OperationName == "Meter.Read" && IsNested(read)))
            await Task.Delay(10, deadline.Token);
        await silo.StopAsync(deadline.Token);

        bool IsNested(Activity span) =>
            spans.Any(parent => parent.SpanId == span.ParentSpanId && parent.OperationName == "Meter.ReadOther");
    }
}

public sealed record Reading(NodaTime.LocalDate Day, List<int> Values, IMeter Meter);

public interface ITicking
{
    Task Tick();
}

public interface IMeter : IReplicatedGrain, IGrainWithStringKey, ITicking
{
    [Authorize(Roles = "engineer")]
    [AllowGrains(typeof(IMeter))]
    Task Reset();

    [Authorize(Roles = "engineer")]
    Task Break();

    Task BreakOther();

    Task<Reading> Echo(Reading? reading);

    Task ResetLater();

    Task<int> ReadOther(IMeter other);
}

public interface IMeterDisplay : IReplicatedGrain, IGrainWithStringKey
{
    Task<int> Read();
}

[AllowGrains]
public sealed class Meter : ReplicatedGrain, IMeterDisplay, IMeter, IRemindable
{
    private int _ticks;

    public Task Tick() => Task.FromResult(++_ticks);

    public Task Reset() => Task.FromResult(_ticks = 0);

    public Task Break() => Task.CompletedTask;

    public Task BreakOther() => GrainFactory.GetGrain<IMeter>("b").Break();

    public Task<Reading> Echo(Reading? reading) => Task.FromResult(Guard.Against.NotFound(Key, reading));

    public Task ResetLater() => RegisterOrUpdateReminder("reset", TimeSpan.Zero, Timeout.InfiniteTimeSpan);

    public Task ReceiveReminder(string reminderName, TickStatus status) => GrainFactory.GetGrain<IMeter>("b").Reset();

    public Task<int> ReadOther(IMeter other) => other.AsReference<IMeterDisplay>().Read();

    public Task<int> Read() => Task.FromResult(_ticks);
}
