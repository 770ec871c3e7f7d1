using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>Data can grow: collections are stored by entry, and grains can be listed and deleted.</summary>
public sealed class CollectionTests
{
    private readonly ReplicatedGrainTester _grains = new(typeof(CollectionGrain));

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    private ICollectionGrain Grain => _grains.GetGrain<ICollectionGrain>("a");

    [Fact]
    [Trait("Category", "Long")]
    public async Task The_collections_behave_like_those_of_dotnet()
    {
        var (random, stock, log) = (new Random(1), new SortedDictionary<int, int>(), new List<int>());
        for (var i = 0; i < 300; i++)
        {
            var (key, at, fails) = (random.Next(-10, 10), random.Next(log.Count + 1), random.Next(5) == 0);
            var removes = at < log.Count && random.Next(3) == 0;
            var failure = await Record.ExceptionAsync(() => Grain.Change(key, at, removes, fails));
            Assert.Equal(fails, failure is InvalidOperationException);
            if (!fails && removes)
            {
                stock.Remove(key);
                log.RemoveAt(at);
            }
            else if (!fails)
            {
                stock[key] = stock.GetValueOrDefault(key) + 1;
                log.Insert(at, key);
            }

            var (count, range, elements) = await Grain.Look(-3, 5);
            Assert.Equal(stock.Count, count);
            Assert.Equal(
                stock
                    .Where(static entry => entry.Key is >= -3 and < 5)
                    .Select(static entry => (entry.Key, entry.Value)),
                range
            );
            Assert.Equal(log, elements);
        }
    }

    [Fact]
    public void Encoded_keys_sort_like_their_values()
    {
        object[][] sorted =
        [
            [long.MinValue, -1, (byte)0, 10u, long.MaxValue, ulong.MaxValue],
            [("a", 2), ("a", 10), ("a\0", 1), ("ab", 0)],
            [DateTimeOffset.UnixEpoch.ToOffset(TimeSpan.FromHours(5)), DateTimeOffset.UnixEpoch.AddTicks(1)],
        ];

        Assert.All(sorted.Select(static keys => keys.Select(OrderedKey.Encode)), static keys =>
            Assert.Equal(keys.Distinct().Order(StringComparer.Ordinal), keys)
        );
    }

    [Fact]
    public async Task A_read_cannot_change_an_entry_in_place()
    {
        await Grain.Fill(0, 1);

        Assert.StartsWith(
            "CollectionGrain.WriteInRead is [ReadOnly], but changed",
            (await Assert.ThrowsAsync<PbftOperationException>(Grain.WriteInRead)).Message,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task Keys_come_in_pages_and_a_deleted_grain_is_gone()
    {
        foreach (var key in new[] { "c", "a", "b/x", "b" })
            await _grains.GetGrain<ICollectionGrain>(key).Fill(0, 2);
        await _grains.GetGrain<ICollectionGrain>("only read").Look(0, 1);
        await _grains.GetGrain<ICollectionGrain>("c").Delete();

        var first = await _grains.ListKeysAsync<ICollectionGrain>(limit: 2, cancellationToken: Cancelled);
        var second = await _grains.ListKeysAsync<ICollectionGrain>(first.Next, limit: 2, Cancelled);

        Assert.Equal(["a", "b", "b/x"], first.Keys.Concat(second.Keys));
        Assert.Null(second.Next);
        Assert.Equal(
            (true, false),
            (
                await _grains.ExistsAsync<ICollectionGrain>("a", Cancelled),
                await _grains.ExistsAsync<ICollectionGrain>("c", Cancelled)
            )
        );
        Assert.Equal(["a", "b", "b/x"], await Grain.Neighbours());
    }

    [Fact]
    public void A_deleted_grain_takes_no_room()
    {
        var service = CreateService();
        Apply(service, nameof(ICollectionGrain.Fill), 0, 10);
        Assert.Empty(
            UpgradeCheck.FindLosses(
                new([typeof(CollectionGrain)], new ServiceCollection().BuildServiceProvider()),
                service.State,
                new() { Cluster = new(4) }
            )
        );

        Apply(service, nameof(ICollectionGrain.Delete));

        Assert.Equal("~schema/CollectionGrain"u8, Assert.Single(service.State.Rows).KeySpan);
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public void The_cost_of_changing_an_entry_does_not_depend_on_the_size_of_the_collection()
    {
        var (few, many) = (Measure(100), Measure(100_000));

        Assert.InRange(many.Steps, few.Steps, few.Steps + 5); // the count has more digits
        Assert.InRange(many.Bytes, 0, 3 * few.Bytes);

        static (int Steps, long Bytes) Measure(int entries)
        {
            var service = CreateService();
            var state = new ReplicatedState(new() { Cluster = new(4) }, default, service);
            for (var from = 0; from < entries; from += 2000)
                Fill(from, Math.Min(entries, 2000));
            Fill(50, 1);
            var before = GC.GetAllocatedBytesForCurrentThread();
            var steps = (int)Fill(50, 1);
            return (steps, GC.GetAllocatedBytesForCurrentThread() - before);

            long Fill(int from, int count)
            {
                var work = Apply(service, nameof(ICollectionGrain.Fill), from, count);
                state.ComputeDigest(); // it moves the changes into the buffer, as the end of a batch does
                return work;
            }
        }
    }

    private static ReplicatedGrainService CreateService() =>
        new(new([typeof(CollectionGrain)], new ServiceCollection().BuildServiceProvider()))
        {
            Options = new() { Cluster = new(4) },
        };

    private static long Apply(ReplicatedGrainService service, string method, params int[] args)
    {
        var call = new GrainCall(
            nameof(CollectionGrain),
            "a",
            method,
            [.. args.Select(static argument => JsonSerializer.SerializeToElement(argument))]
        );
        return service.Apply(call.Encode(), new(new(1), new(1), new(1), 0, 0, FormatVersions.Newest)).Work;
    }
}

public interface ICollectionGrain : IReplicatedGrain, IGrainWithStringKey
{
    Task Fill(int from, int count);

    Task Change(int key, int at, bool removes, bool fails);

    Task Delete();

    [ReadOnly]
    Task<(int Count, List<(int, int)> Range, List<int> Log)> Look(int from, int limit);

    [ReadOnly]
    Task WriteInRead();

    [ReadOnly]
    Task<IReadOnlyList<string>> Neighbours();
}

public sealed class Stock
{
    public int Pieces { get; set; }
}

[AllowRead(GrainData.Keys)]
public sealed class CollectionGrain(
    [FromKeyedServices("stock")] IReplicatedDictionary<int, Stock> stock,
    [FromKeyedServices("log")] IReplicatedList<int> log
) : ReplicatedGrain, ICollectionGrain, IRemindable
{
    public Task Fill(int from, int count)
    {
        for (var key = from; key < from + count; key++)
            Add(key);
        return count == 10
            ? RegisterOrUpdateReminder("count", TimeSpan.FromDays(1), TimeSpan.FromDays(1))
            : Task.CompletedTask;
    }

    public Task Change(int key, int at, bool removes, bool fails)
    {
        if (removes)
        {
            stock.Remove(key);
            log.RemoveAt(at);
        }
        else
        {
            Add(key);
            log.Insert(at, key);
        }

        return fails ? throw new InvalidOperationException("It fails.") : Task.CompletedTask;
    }

    public Task Delete()
    {
        DeleteGrain();
        return Task.CompletedTask;
    }

    public Task<(int Count, List<(int, int)> Range, List<int> Log)> Look(int from, int limit) =>
        Task.FromResult(
            (
                stock.Count,
                stock.Range(from, limit).Select(static entry => (entry.Key, entry.Value.Pieces)).ToList(),
                log.ToList()
            )
        );

    public Task WriteInRead() => Task.FromResult(stock[0].Pieces++);

    public Task<IReadOnlyList<string>> Neighbours() => Task.FromResult(ListKeys<ICollectionGrain>().Keys);

    public Task ReceiveReminder(string reminderName, TickStatus status) => Task.CompletedTask;

    private void Add(int key)
    {
        if (!stock.TryGetValue(key, out var found))
            stock.Add(key, found = new());
        found.Pieces++; // changes the stored object in place
    }
}
