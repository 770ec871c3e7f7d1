namespace OrleansPbft.Core.Tests;

/// <summary>The cache of a table saves look-ups, stays within its limit, and changes no result.</summary>
public sealed class RowCacheTests
{
    private const int Capacity = 100;
    private const int ValueBytes = 200;

    private readonly StateBuffer _buffer = new(
        StateSnapshot.Empty([""], new MemoryStateStorage()),
        cacheBytes: Capacity * RowCache.MemoryOf(RowAt(0))
    );

    private TableBuffer Table => _buffer.Tables[0];

    [Theory]
    [InlineData(150, 0)]
    [InlineData(150, 2000)] // packed and large rows, which change their sizes
    [InlineData(2000, 300)]
    [InlineData(2000, 300, 1000)] // a checkpoint may come before the cache has taken the previous one
    public void The_cache_always_shows_the_current_checkpoint(int keys, int maxBytes, int interval = 100)
    {
        var random = new Random(keys);
        var versions = new long?[keys];
        List<StateSnapshot> checkpoints = [_buffer.Checkpoint];
        for (var step = 1; step <= 4000; step++)
        {
            var (written, read) = (random.Next(keys), random.Next(keys));
            versions[written] = random.Next(3) == 0 ? null : step;
            Table.Apply(
                versions[written] is null ? Row.Removal(KeyOf(written)) : RowAt(written, step, random.Next(maxBytes))
            );
            if (step % interval is 0 or 7)
                checkpoints.Add(Checkpoint());
            var source = checkpoints[^Math.Min(checkpoints.Count, random.Next(1, 4))];
            Table.Cache.Load(KeyOf(random.Next(keys)), source, source.Rows);

            Assert.Equal(versions[read], Table.Get(KeyOf(read))?.Version);
        }
    }

    [Fact]
    public void Appended_rows_need_few_look_ups_and_do_not_displace_the_rows_in_use()
    {
        Store(first: 0, count: Capacity / 2);
        Read(first: 0, count: Capacity / 2);

        Assert.InRange(CountMisses(() => Store(first: 1000, count: 10 * Capacity)), 0, KeyUpperBounds.MissesBeforeScan);
        Assert.Equal(0, CountMisses(() => Read(first: 0, count: Capacity / 2)));
    }

    [Fact]
    public void A_full_cache_keeps_nearly_all_rows_that_are_used_often()
    {
        Store(first: 0, count: 10 * Capacity);
        var random = new Random(1);
        int[] popular = [.. Enumerable.Range(0, 20)];
        var misses = 0L;

        for (var rare = 2 * Capacity; rare < 10 * Capacity; rare++)
        {
            Read(rare, count: 1);
            random.Shuffle(popular);
            misses += CountMisses(() => Array.ForEach(popular, key => Read(key, count: 1)));
        }

        Assert.InRange(misses, 0, 50); // evicting in the order of arrival would miss 200 times
    }

    [Fact]
    public void The_cache_holds_nearly_as_many_rows_as_its_limit_allows()
    {
        Store(first: 0, count: 10 * Capacity);
        Read(first: 0, count: 550);

        Assert.InRange(
            Enumerable.Range(0, 550).Count(key => Table.Cache.Contains(KeyOf(key))),
            0.75 * Capacity,
            Capacity
        );
        Assert.Equal(0, CountMisses(() => Read(first: 550 - (Capacity / 2), count: Capacity / 2)));
    }

    [Fact]
    public void An_insert_costs_no_look_up_but_tests_notice_if_its_key_has_a_row()
    {
        Store(first: 0, count: 2);
        var table = new StateTable(Table);

        Assert.Equal(0, CountMisses(() => table.Insert(new("key/"u8, version: 1, []))));
        Assert.Throws<System.Diagnostics.UnreachableException>(() => table.Insert(RowAt(1)));
    }

    private static byte[] KeyOf(int number) => Make.Bytes($"key/{number:d6}");

    private static Row RowAt(int key, long version = 1, int bytes = ValueBytes) =>
        new(KeyOf(key), version, new byte[bytes]);

    private long CountMisses(Action action)
    {
        var before = Table.Cache.Counts.Misses;
        action();
        return Table.Cache.Counts.Misses - before;
    }

    private void Read(int first, int count) =>
        Assert.All(Enumerable.Range(first, count), key => Assert.NotNull(Table.Get(KeyOf(key))));

    private void Store(int first, int count)
    {
        foreach (var key in Enumerable.Range(first, count))
            Table.Apply(RowAt(key));
        Checkpoint();
    }

    private StateSnapshot Checkpoint()
    {
        var next = _buffer.Checkpoint.Sequence.Next;
        _buffer.MoveTo(_buffer.TakeSnapshot(next, default, default, ProtocolOptions.DefaultRangeBytes));
        return _buffer.Checkpoint;
    }
}
