using System.Collections.Immutable;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>A grain cannot tell whether its state was decoded, or copied from the cache.</summary>
public sealed class DecodedStateCacheTests
{
    private static readonly Codecs Codecs = Codecs.For(typeof(DecodedStateCacheTests).Assembly);
    private static readonly Codec Codec = Codecs.Of<List<Line>>();
    private static readonly ValueReader Reader = new(References: null);
    private static readonly StateId Id = new(new("Order", "1"), "state");

    private readonly DecodedStateCache _cache = new();

    [Theory]
    [Trait("Category", "Long")]
    [InlineData(50)]
    [InlineData(1500)]
    public void A_warm_cache_gives_the_values_and_charges_of_a_cold_cache(int count)
    {
        var random = new Random(count);
        List<byte[]> versions = [_cache.Write(Id, Codec, Lines(count), new())];
        for (var call = 0; call < 60; call++)
        {
            // An earlier version returns when a call or a trial is rolled back.
            var stored = versions[random.Next(4) == 0 ? random.Next(versions.Count) : versions.Count - 1];
            var (warm, cold) = (Load(_cache, stored), Load(new(), stored));

            Assert.Equal(cold.Charges, warm.Charges);
            Assert.Equal(cold.Lines.Capacity, warm.Lines.Capacity);
            Assert.Equal(cold.Lines.Select(Observe), warm.Lines.Select(Observe));

            warm.Lines[random.Next(count)].Price = -0.00m * call;
            warm.Lines.Insert(random.Next(count), new() { Text = "literal", Note = call % 2 == 0 ? "literal" : null });
            if (random.Next(4) > 0)
                versions.Add(_cache.Write(Id, Codec, warm.Lines, new()));
            warm.Lines[0].Price++; // a change that is never saved
        }

        static object Observe(Line line) =>
            (
                line,
                decimal.IsNegative(line.Price),
                ReferenceEquals(line.Text, "literal"),
                ReferenceEquals(line.Text, line.Note)
            );
    }

    [Fact]
    public void The_cached_state_is_the_snapshot_of_a_read_at_the_price_of_a_copy()
    {
        var stored = _cache.Write(Id, Codec, Lines(50), new());
        var empty = new DecodedStateCache();
        var (warm, cold) = (new CallBudget(), new CallBudget());
        _cache.BeginTransaction();

        GrainMeter.Use(cold);
        ValueSnapshot.TryCopy(Codec, empty.Read(Id, Codec, stored, Reader, target: null));
        GrainMeter.Use(warm);
        var lines = (List<Line>)_cache.ReadWithSnapshot(Id, Codec, stored, Reader, target: null, out var snapshot)!;
        GrainMeter.Use(null);

        Assert.Equal((cold.Steps, cold.Bytes), (warm.Steps, warm.Bytes));
        Assert.True(snapshot!.Value.Matches(lines, "The state"));
        lines[7].Price++;
        _cache.Write(Id, Codec, lines, new()); // must neither recycle the snapshot nor overwrite the stored bytes
        Assert.False(snapshot.Value.Matches(lines, "The state"));
        Assert.Equal(Lines(50), Load(_cache, stored).Lines);
    }

    [Fact]
    public void A_large_state_is_cached_and_a_read_costs_the_same_with_any_cache()
    {
        var stored = _cache.Write(Id, Codec, Lines(25_000), new());
        Assert.True(_cache.Bytes > ValueCopier.MaxBytes);
        var decoding = new DecodedStateCache();

        Assert.Single(new[] { _cache, decoding, decoding }.Select(Read).Distinct());

        (int, long) Read(DecodedStateCache cache)
        {
            var budget = new CallBudget();
            cache.BeginTransaction();
            GrainMeter.Use(budget);
            var lines = (List<Line>)cache.ReadWithSnapshot(Id, Codec, stored, Reader, target: null, out var snapshot)!;
            GrainMeter.Use(null);
            Assert.True(snapshot!.Value.Matches(lines, "The state"));
            lines[^1].Price++;
            Assert.False(snapshot.Value.Matches(lines, "The state"));
            return (budget.Steps, budget.Bytes);
        }
    }

    [Theory]
    [InlineData(typeof(KeyValuePair<(int, string), OlderLine>), false)]
    [InlineData(typeof(ImmutableArray<OlderLine>), false)]
    [InlineData(typeof(ImmutableArray<Line>), true)]
    [InlineData(typeof(IReadOnlyList<int>), true)]
    [InlineData(typeof((int, byte[])?), true)]
    [InlineData(typeof(FalselyImmutable), true)]
    public void A_value_needs_no_snapshot_only_if_no_part_can_change(Type type, bool canChange) =>
        Assert.Equal(canChange, Codecs.Of(type).CanChange);

    [Fact]
    public void Only_different_transactions_share_strings()
    {
        var stored = _cache.Write(Id, Codec, Lines(50), new());

        var (first, second) = (Load(_cache, stored).Lines, Load(_cache, stored).Lines);
        var again = (List<Line>)_cache.Read(Id, Codec, stored, Reader, target: null)!;

        Assert.Same(first[0].Text, second[0].Text); // so the cache was used
        Assert.NotSame(second[0].Text, again[0].Text);
    }

    [Fact]
    public void A_state_whose_constructors_supply_defaults_is_not_cached()
    {
        var older = Lines(100).ConvertAll(static line => new OlderLine(line.Text));

        Load(_cache, ValueWriter.Encode(Codecs.Of<List<OlderLine>>(), older, ValueUse.State, "The state"));

        Assert.Equal(0, _cache.Bytes);
    }

    [Fact]
    public void The_cache_stays_within_its_limit()
    {
        List<Line> large = [new() { Text = new('x', 500_000) }];

        for (var key = 0; key < 30; key++)
            _cache.Write(Id with { Member = $"{key}" }, Codec, large, new());

        Assert.InRange(_cache.Bytes, DecodedStateCache.MaxBytes * 9 / 10, DecodedStateCache.MaxBytes);
    }

    private static List<Line> Lines(int count) =>
        [.. Enumerable.Range(0, count).Select(static i => new Line { Text = $"line {i}", Price = 9.95m + i })];

    private static (List<Line> Lines, (int Steps, long Bytes) Charges) Load(DecodedStateCache cache, byte[] stored)
    {
        var budget = new CallBudget();
        cache.BeginTransaction();
        GrainMeter.Use(budget);
        try
        {
            return ((List<Line>)cache.Read(Id, Codec, stored, Reader, target: null)!, (budget.Steps, budget.Bytes));
        }
        finally
        {
            GrainMeter.Use(null);
        }
    }

    [Immutable]
    private sealed class FalselyImmutable
    {
        public int Count { get; set; }
    }

    private sealed record OlderLine(string Text);

    private sealed record Line
    {
        public string Text { get; init; } = "";

        public string? Note { get; init; }

        public decimal Price { get; set; }
    }
}
