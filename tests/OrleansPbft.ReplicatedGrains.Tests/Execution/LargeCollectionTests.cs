using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Client;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>What a call does with a durable collection costs the same whatever its size.</summary>
public sealed class LargeCollectionTests
{
    private readonly ReplicatedGrainService _service = new(
        new([typeof(LargeCollectionGrain)], new ServiceCollection().BuildServiceProvider())
    )
    {
        Options = new() { Cluster = new(4) },
    };

    [Fact]
    public void Keys_sort_like_their_values_and_equal_values_give_the_same_key()
    {
        object[][] sorted =
        [
            [decimal.MinValue, -1.5m, -1e-28m, 0m, 1e-28m, 2m, 10.25m, decimal.MaxValue],
            [DayOfWeek.Sunday, DayOfWeek.Monday, DayOfWeek.Saturday, (DayOfWeek)100],
            [new Bin("a", 2), new Bin("a", 10), new Bin("ab", 0)],
            [
                NodaTime.Instant.FromUnixTimeSeconds(5),
                NodaTime.Instant.FromUnixTimeMilliseconds(5001),
                NodaTime.Instant.FromUnixTimeSeconds(6),
            ],
        ];

        Assert.All(sorted.Select(static keys => keys.Select(OrderedKey.Encode)), static keys =>
            Assert.Equal(keys.Distinct().Order(StringComparer.Ordinal), keys)
        );
        Assert.Equal(
            [OrderedKey.Encode(1m), OrderedKey.Encode(0m)],
            [OrderedKey.Encode(1.000m), OrderedKey.Encode(-0.0m)]
        );
        Assert.All([typeof(double), typeof(Caseless), typeof(Version)], static type =>
            Assert.False(OrderedKey.Supports(type))
        );
    }

    [Fact]
    public async Task Queue_and_set_behave_like_those_of_dotnet()
    {
        var depot = new ReplicatedGrainTester(typeof(LargeCollectionGrain)).GetGrain<ILargeCollectionGrain>("d");

        for (var seed = 0; seed < 5; seed++)
            Assert.Equal(200, await depot.CompareWithDotNet(seed, steps: 200));
    }

    [Theory]
    [InlineData(nameof(ILargeCollectionGrain.Tails))]
    [InlineData(nameof(ILargeCollectionGrain.Clear))]
    [InlineData(nameof(ILargeCollectionGrain.Delete))]
    public void Reading_the_end_clearing_and_deleting_cost_the_same_for_any_size(string method)
    {
        Apply("a", nameof(ILargeCollectionGrain.Fill), 1000, 100);
        Apply("b", nameof(ILargeCollectionGrain.Fill), 1000, 1500);
        Apply("b", nameof(ILargeCollectionGrain.Fill), 2500, 1500);

        var (few, many) = (Apply("a", method).Steps, Apply("b", method).Steps);

        Assert.InRange(many, few, few + 50); // the counts have more digits
    }

    [Fact]
    public void The_last_entries_are_read_in_the_right_order()
    {
        Apply("a", nameof(ILargeCollectionGrain.Fill), 0, 100);

        Assert.Equal("[99,98,99,49,48,9,97,98,99,99,98]", Apply("a", nameof(ILargeCollectionGrain.Tails)).Result);
    }

    [Fact]
    public void A_cleared_collection_can_be_refilled_at_once_and_its_old_entries_are_purged_gradually()
    {
        const int Entries = 1000;
        const int OldRows = 4 * Entries; // the grain has four collections
        var grains = new ExecutedGrains(replicas: 3, new ServiceCollection(), typeof(LargeCollectionGrain));
        grains.Call(ExecutedGrains.CallOf<LargeCollectionGrain>(nameof(ILargeCollectionGrain.Fill), 0, Entries));
        grains.Call(ExecutedGrains.CallOf<LargeCollectionGrain>(nameof(ILargeCollectionGrain.Clear)));
        grains.Call(ExecutedGrains.CallOf<LargeCollectionGrain>(nameof(ILargeCollectionGrain.Fill), 5000, 3));

        Assert.StartsWith(
            "[5002,5001,5002,",
            $"{grains.Call(ExecutedGrains.CallOf<LargeCollectionGrain>(nameof(ILargeCollectionGrain.Tails)))}"
        );
        Assert.InRange(grains.Service.State.Count, OldRows, OldRows + 100); // a batch without a poll purges nothing
        var batches = 0;
        for (; grains.Clock.Next.Due != Instant.Never; batches++)
        {
            Assert.InRange(batches, 0, 10);
            grains.RestartFirst();
            grains.Submit(new(2), Enumerable.Repeat(GrainCall.Remind.Encode(), 5)); // a batch purges only once
            Assert.InRange(grains.OutcomeBytes, 0, 200); // the purged keys are not sent
        }

        Assert.Equal(2 + (4 * 3), grains.Service.State.Count); // with the record and the schema
        Assert.InRange(batches, 3, 10);
        Assert.Empty(
            UpgradeCheck.FindLosses(
                new([typeof(LargeCollectionGrain)], new ServiceCollection().BuildServiceProvider()),
                grains.Service.State,
                new() { Cluster = new(4) }
            )
        );
    }

    [Fact]
    public void A_collection_can_be_cleared_while_the_state_is_full()
    {
        Apply("a", nameof(ILargeCollectionGrain.Fill), 0, 1000);

        Apply("a", nameof(ILargeCollectionGrain.Clear), isFull: true);

        Assert.Empty(_service.Values.Keys(CollectionHeader.Entries));
    }

    private (string Result, int Steps) Apply(string key, string method, params int[] arguments) =>
        Apply(key, method, isFull: false, arguments);

    private (string Result, int Steps) Apply(string key, string method, bool isFull, params int[] arguments)
    {
        var call = new GrainCall(
            "LargeCollectionGrain",
            key,
            method,
            [.. arguments.Select(static argument => JsonSerializer.SerializeToElement(argument))]
        );
        var tried = _service.Apply(call.Encode(), new() { IsStateFull = isFull });
        return ($"{tried.Result}", (int)tried.Work);
    }

    private readonly record struct Caseless(string Name)
    {
        public bool Equals(Caseless other) => string.Equals(Name, other.Name, StringComparison.OrdinalIgnoreCase);

        public override int GetHashCode() => 0;
    }
}

public readonly record struct Bin(string Aisle, int Number);

public interface ILargeCollectionGrain : IReplicatedGrain, IGrainWithStringKey
{
    Task Fill(int from, int count);

    Task<int[]> Tails();

    [AllowWhenFull]
    Task Clear();

    Task Delete();

    Task<int> CompareWithDotNet(int seed, int steps);
}

public sealed class LargeCollectionGrain(
    [FromKeyedServices("bins")] IReplicatedDictionary<Bin, int> bins,
    [FromKeyedServices("log")] IReplicatedList<int> log,
    [FromKeyedServices("queue")] IReplicatedQueue<int> queue,
    [FromKeyedServices("set")] IReplicatedSet<int> set
) : ReplicatedGrain, ILargeCollectionGrain
{
    public Task Fill(int from, int count)
    {
        foreach (var number in Enumerable.Range(from, count))
        {
            bins[new("a", number)] = number;
            log.Add(number);
            queue.Enqueue(number);
            set.Add(number);
        }

        return Task.CompletedTask;
    }

    public Task<int[]> Tails() =>
        Task.FromResult<int[]>([
            .. bins.Values.Reverse().Take(2),
            bins.Last().Value,
            .. bins.Range(new("a", 10), new("a", 50)).Reverse().Take(2).Select(static entry => entry.Value),
            set.Before(10).LastOrDefault(),
            .. log.TakeLast(3),
            queue.Last(),
            set.Last(static number => number % 2 == 0),
        ]);

    public Task Clear()
    {
        bins.Clear();
        log.Clear();
        queue.Clear();
        set.Clear();
        return Task.CompletedTask;
    }

    public Task Delete()
    {
        DeleteGrain();
        return Task.CompletedTask;
    }

    /// <returns>The first step after which the durable collections differ from their .NET counterparts.</returns>
    public Task<int> CompareWithDotNet(int seed, int steps)
    {
        var (random, plainQueue, plainSet) = (new Random(seed), new Queue<int>(queue), new SortedSet<int>(set));
        var step = 0;
        for (; step < steps && queue.SequenceEqual(plainQueue) && set.SequenceEqual(plainSet); step++)
        {
            int[] some = [random.Next(4), random.Next(4), random.Next(4)];
            var isQueueEqual =
                queue.TryDequeue(out var oldest) == plainQueue.TryDequeue(out var expected) && oldest == expected;
            foreach (var number in some.Take(random.Next(3)))
            {
                queue.Enqueue(number);
                plainQueue.Enqueue(number);
            }

            var change = random.Next(4);
            if (!isQueueEqual || Change(set, change, some) != Change(plainSet, change, some))
                break;
        }

        return Task.FromResult(step);
    }

    private static string Change(ISet<int> target, int change, int[] some)
    {
        var before =
            $"{target.IsSubsetOf(some)} {target.IsProperSubsetOf(some)} {target.IsSupersetOf(some)} {target.IsProperSupersetOf(some)} {target.SetEquals(some)} {target.Overlaps(some)}";
        if (change == 0)
            target.UnionWith(some);
        else if (change == 1)
            target.ExceptWith(some);
        else if (change == 2)
            target.IntersectWith(some);
        else
            target.SymmetricExceptWith(some);
        return $"{before} {target.Count}";
    }
}
