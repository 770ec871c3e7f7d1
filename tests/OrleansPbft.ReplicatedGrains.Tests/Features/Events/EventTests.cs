using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Client;
using OrleansPbft.Testing;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>A subscriber gets the events of committed transactions, each once and in order, or a clear error.</summary>
public sealed class EventTests
{
    private readonly ReplicatedGrainTester _grains = new(typeof(EventGrain));

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Only_the_events_of_calls_that_were_not_rolled_back_are_published()
    {
        await GrainOf("a").Emit(1, 0);
        await Assert.ThrowsAsync<InvalidOperationException>(() => GrainOf("broken").Emit(1, 0));
        await GrainOf("b").EmitWith(["broken", "a"]);

        var events = await TakeAsync(3);

        Assert.Equal(["a", "a", "b"], events.Select(static published => published.Key));
        Assert.Equal(events[^1].Position, await _grains.GetLatestEventPositionAsync<IEventGrain>(key: null, Cancelled));
        Assert.True(events[0].TryGet<Emitted>(out var emitted) && emitted == new Emitted(0, ""));
        Assert.False(events[0].TryGet<string>(out _));
    }

    [Fact]
    public async Task A_subscriber_resumes_after_any_position_also_inside_a_transaction_and_across_pages()
    {
        await GrainOf("other").Emit(1500, 0);
        await GrainOf("a").Emit(40, 4000);
        var all = await TakeAsync(40, "a");

        var rest = await TakeAsync(29, "a", all[10].Position);

        Assert.Equal(
            Enumerable.Range(0, 40),
            all.Select(static published => published.Data.GetProperty("number").GetInt32())
        );
        Assert.Equal(
            all.Skip(11).Select(static published => published.Position),
            rest.Select(static published => published.Position)
        );
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_subscriber_that_is_too_far_behind_gets_an_error_with_a_position_to_resume_from()
    {
        await GrainOf("a").Emit(1, 0);
        var seen = (await TakeAsync(1))[0].Position;
        for (var bytes = 0; bytes <= EventLog.MaxBytes; bytes += 40 * 16_000)
            await GrainOf("a").Emit(40, 16_000);

        var expired = await Assert.ThrowsAsync<PbftEventsExpiredException>(() => TakeAsync(1, after: seen));

        Assert.Equal((await TakeAsync(1))[0].Position, (await TakeAsync(1, after: expired.ResumeAfter))[0].Position);
    }

    [Fact]
    public void A_position_of_another_history_is_refused_before_and_after_its_sequence_number_is_reused()
    {
        var (lost, restored) = (new ExecutedGrains(typeof(EventGrain)), new ExecutedGrains(typeof(EventGrain)));
        var log = new EventLog(restored.Service.Values, "EventGrain");
        var survivor = EmitIn(lost);
        Assert.Equal(survivor, EmitIn(restored));
        var foreign = EmitIn(lost);
        restored.Now = restored.Now.Plus(TimeSpan.FromSeconds(1));

        for (var later = 0; later < 3; later++)
        {
            Assert.True(log.Read("a", foreign).IsForeign);
            Assert.False(log.Accepts(foreign));
            Assert.Equal(later, log.Read("a", survivor).Events.Count);
            Assert.Equal(foreign.Sequence.Plus(later), EmitIn(restored).Sequence);
        }

        static EventPosition EmitIn(ExecutedGrains grains)
        {
            grains.Call(ExecutedGrains.CallOf<EventGrain>(nameof(IEventGrain.Emit), 1, 0));
            return new EventLog(grains.Service.Values, "EventGrain").Latest;
        }
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task A_local_cluster_that_is_restored_from_its_copy_refuses_only_the_lost_positions()
    {
        var root = Directory.CreateTempSubdirectory("orleanspbft-restore-").FullName;
        var (original, copy) = (Path.Combine(root, "original"), Path.Combine(root, "copy"));
        try
        {
            var survivor = await EmitInAsync(original, static _ => Task.CompletedTask);
            foreach (var file in Directory.GetFiles(original, "*", SearchOption.AllDirectories))
            {
                var target = new FileInfo(Path.Combine(copy, Path.GetRelativePath(original, file)));
                target.Directory!.Create();
                File.Copy(file, target.FullName);
            }

            var lost = await EmitInAsync(original, static _ => Task.CompletedTask);

            await EmitInAsync(copy, async client =>
            {
                while (await client.GetLatestEventPositionAsync<IEventGrain>("a", Cancelled) <= lost)
                    await client.GetGrain<IEventGrain>("a").Emit(1, 0);

                Assert.NotEqual(lost, (await NextAsync(survivor)).Position);
                var refusal = await Assert.ThrowsAsync<PbftEventsExpiredException>(() => NextAsync(lost));
                Assert.Contains("another cluster", refusal.Message, StringComparison.Ordinal);

                Task<GrainEvent> NextAsync(EventPosition after) =>
                    client.WatchAsync<IEventGrain>("a", after, Cancelled).FirstAsync(Cancelled).InTime();
            });
        }
        finally
        {
            Directory.Delete(root, recursive: true);
        }

        static async Task<EventPosition> EmitInAsync(string folder, Func<IPbftClient, Task> then)
        {
            using var silo = await HostTests.StartAsync(typeof(EventGrain), options =>
                options.JournalDirectory = folder
            );
            var client = silo.Services.GetRequiredService<GrainClient>().Client;
            await client.GetGrain<IEventGrain>("a").Emit(1, 0);
            var position = await client.GetLatestEventPositionAsync<IEventGrain>("a", Cancelled);
            await then(client);
            await silo.StopAsync(Cancelled);
            return position;
        }
    }

    [Fact]
    public async Task An_event_that_no_page_could_hold_is_refused() =>
        Assert.StartsWith(
            "The event Emitted is",
            (await Assert.ThrowsAsync<PbftOperationException>(() => GrainOf("a").Emit(1, 20_000))).Message,
            StringComparison.Ordinal
        );

    private IEventGrain GrainOf(string key) => _grains.GetGrain<IEventGrain>(key);

    private async Task<List<GrainEvent>> TakeAsync(int count, string? key = null, EventPosition? after = null) =>
        await _grains
            .WatchAsync<IEventGrain>(key, after, Cancelled)
            .Take(count)
            .ToListAsync(Cancelled)
            .AsTask()
            .InTime();
}

public interface IEventGrain : IReplicatedGrain, IGrainWithStringKey
{
    Task Emit(int times, int chars);

    Task EmitWith(string[] others);
}

public sealed record Emitted(int Number, string Padding);

[AllowRead(GrainData.Events)]
public sealed class EventGrain : ReplicatedGrain, IEventGrain
{
    public Task Emit(int times, int chars)
    {
        var padding = new string('o', chars);
        for (var i = 0; i < times; i++)
            Publish(new Emitted(i, padding));
        return Key == "broken" ? throw new InvalidOperationException("It is broken.") : Task.CompletedTask;
    }

    public Task EmitWith(string[] others)
    {
        foreach (var other in others)
            GrainFactory.GetGrain<IEventGrain>(other).Emit(1, 0).Ignore();
        return Emit(1, 0);
    }
}
