using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Client;
using OrleansPbft.Testing;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>A subscriber gets the events of committed transactions, each once and in order, or a clear error.</summary>
public sealed class EventTests
{
    private readonly ReplicatedGrainTester _grains = new(typeof(Bell));

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Only_the_events_of_calls_that_were_not_rolled_back_are_published()
    {
        await Bell("a").Ring(1, 0);
        await Assert.ThrowsAsync<InvalidOperationException>(() => Bell("broken").Ring(1, 0));
        await Bell("b").RingWith(["broken", "a"]);

        var events = await TakeAsync(3);

        Assert.Equal(["a", "a", "b"], events.Select(static one => one.Key));
        Assert.Equal(events[^1].Position, await _grains.GetLatestEventPositionAsync<IBell>(key: null, Cancelled));
        Assert.True(events[0].TryGet<Rung>(out var rung) && rung == new Rung(0, ""));
        Assert.False(events[0].TryGet<string>(out _));
    }

    [Fact]
    public async Task A_subscriber_resumes_after_any_position_also_inside_a_transaction_and_across_pages()
    {
        await Bell("other").Ring(1500, 0);
        await Bell("a").Ring(40, 4000);
        var all = await TakeAsync(40, "a");

        var rest = await TakeAsync(29, "a", all[10].Position);

        Assert.Equal(Enumerable.Range(0, 40), all.Select(static one => one.Data.GetProperty("number").GetInt32()));
        Assert.Equal(all.Skip(11).Select(static one => one.Position), rest.Select(static one => one.Position));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_subscriber_that_is_too_far_behind_is_told_so_and_where_to_go_on()
    {
        await Bell("a").Ring(1, 0);
        var seen = (await TakeAsync(1))[0].Position;
        for (var bytes = 0; bytes <= EventLog.MaxBytes; bytes += 40 * 16_000)
            await Bell("a").Ring(40, 16_000);

        var expired = await Assert.ThrowsAsync<PbftEventsExpiredException>(() => TakeAsync(1, after: seen));

        Assert.Equal((await TakeAsync(1))[0].Position, (await TakeAsync(1, after: expired.ResumeAfter))[0].Position);
    }

    [Fact]
    public void A_position_of_another_history_is_refused_before_and_after_its_sequence_number_is_reused()
    {
        var (lost, restored) = (new ExecutedGrains(typeof(Bell)), new ExecutedGrains(typeof(Bell)));
        var log = new EventLog(restored.Service.Values, "Bell");
        var survivor = RingIn(lost);
        Assert.Equal(survivor, RingIn(restored));
        var foreign = RingIn(lost);
        restored.Now = restored.Now.Plus(TimeSpan.FromSeconds(1));

        for (var later = 0; later < 3; later++)
        {
            Assert.True(log.Read("a", foreign).IsForeign);
            Assert.False(log.Accepts(foreign));
            Assert.Equal(later, log.Read("a", survivor).Events.Count);
            Assert.Equal(foreign.Sequence + later, RingIn(restored).Sequence);
        }

        static EventPosition RingIn(ExecutedGrains grains)
        {
            grains.Call(ExecutedGrains.CallOf<Bell>(nameof(IBell.Ring), 1, 0));
            return new EventLog(grains.Service.Values, "Bell").Latest;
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
            var survivor = await RingInAsync(original, static _ => Task.CompletedTask);
            foreach (var file in Directory.GetFiles(original, "*", SearchOption.AllDirectories))
            {
                var target = new FileInfo(Path.Combine(copy, Path.GetRelativePath(original, file)));
                target.Directory!.Create();
                File.Copy(file, target.FullName);
            }

            var lost = await RingInAsync(original, static _ => Task.CompletedTask);

            await RingInAsync(copy, async client =>
            {
                while (await client.GetLatestEventPositionAsync<IBell>("a", Cancelled) <= lost)
                    await client.GetGrain<IBell>("a").Ring(1, 0);

                Assert.NotEqual(lost, (await NextAsync(survivor)).Position);
                var refusal = await Assert.ThrowsAsync<PbftEventsExpiredException>(() => NextAsync(lost));
                Assert.Contains("another history", refusal.Message, StringComparison.Ordinal);

                Task<GrainEvent> NextAsync(EventPosition after) =>
                    client.WatchAsync<IBell>("a", after, Cancelled).FirstAsync(Cancelled).InTime();
            });
        }
        finally
        {
            Directory.Delete(root, recursive: true);
        }

        static async Task<EventPosition> RingInAsync(string folder, Func<IPbftClient, Task> then)
        {
            using var silo = await HostTests.StartAsync(typeof(Bell), options => options.JournalDirectory = folder);
            var client = silo.Services.GetRequiredService<GrainClient>().Client;
            await client.GetGrain<IBell>("a").Ring(1, 0);
            var position = await client.GetLatestEventPositionAsync<IBell>("a", Cancelled);
            await then(client);
            await silo.StopAsync(Cancelled);
            return position;
        }
    }

    [Fact]
    public async Task An_event_that_no_page_could_hold_is_refused() =>
        Assert.StartsWith(
            "The event Rung takes",
            (await Assert.ThrowsAsync<PbftOperationException>(() => Bell("a").Ring(1, 20_000))).Message,
            StringComparison.Ordinal
        );

    private IBell Bell(string key) => _grains.GetGrain<IBell>(key);

    private async Task<List<GrainEvent>> TakeAsync(int count, string? key = null, EventPosition? after = null) =>
        await _grains.WatchAsync<IBell>(key, after, Cancelled).Take(count).ToListAsync(Cancelled).AsTask().InTime();
}

public interface IBell : IReplicatedGrain, IGrainWithStringKey
{
    Task Ring(int times, int chars);

    Task RingWith(string[] others);
}

public sealed record Rung(int Number, string Sound);

[AllowRead(GrainData.Events)]
public sealed class Bell : ReplicatedGrain, IBell
{
    public Task Ring(int times, int chars)
    {
        var sound = new string('o', chars);
        for (var i = 0; i < times; i++)
            Publish(new Rung(i, sound));
        return Key == "broken" ? throw new InvalidOperationException("It is broken.") : Task.CompletedTask;
    }

    public Task RingWith(string[] others)
    {
        foreach (var other in others)
            GrainFactory.GetGrain<IBell>(other).Ring(1, 0).Ignore();
        return Ring(1, 0);
    }
}
