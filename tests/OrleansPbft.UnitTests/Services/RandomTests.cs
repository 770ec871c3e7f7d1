using OrleansPbft.Core;

namespace OrleansPbft.Services.Tests;

/// <summary>The random numbers of an operation.</summary>
public sealed class RandomTests
{
    /// <summary>If the generator's seed had only 31 bits, about nine of these 200,000 ids would repeat.</summary>
    [Fact]
    public void Ids_do_not_repeat() => AssertDistinct(200_000);

    [Fact]
    [Trait("Category", "Nightly")]
    [Trait("Category", "Sweep")]
    public void Ids_do_not_repeat_in_ten_million_operations() => AssertDistinct(10_000_000);

    /// <summary>
    /// Journals are executed again, so the numbers must never change. These come from a separate implementation of the
    /// algorithm.
    /// </summary>
    [Fact]
    public void The_numbers_match_xoshiro256_seeded_from_the_hashed_context()
    {
        var bytes = new byte[20];

        RandomOf(seed: 7, sequence: 8, position: 9).NextBytes(bytes);

        Assert.Equal("c00e0413a7b423974326eec6a707a7156eda5f30", Convert.ToHexStringLower(bytes));
    }

    [Fact]
    public void Numbers_cover_their_range_and_stay_in_it()
    {
        var random = RandomOf(seed: 1, sequence: 1, position: 0);

        Assert.Equal([-2, -1, 0, 1, 2], Enumerable.Range(0, 200).Select(_ => random.Next(-2, 3)).Distinct().Order());
        Assert.Equal((0, 5), (random.Next(0), random.Next(5, 5)));
        Assert.Equal(
            [-1, 1],
            Enumerable
                .Range(0, 200)
                .Select(_ => Math.Sign(random.NextInt64(long.MinValue, long.MaxValue)))
                .Distinct()
                .Order()
        );
        Assert.InRange(Enumerable.Range(0, 10_000).Average(_ => random.NextDouble()), 0.49, 0.51);
        Assert.InRange(Enumerable.Range(0, 10_000).Average(_ => random.NextSingle()), 0.49, 0.51);
        Assert.Throws<ArgumentOutOfRangeException>(() => random.Next(-1));
    }

    /// <summary>
    /// Asserts that operations get distinct ids even if all have the same <see cref="OperationContext.Seed"/>, which is
    /// the worst that a faulty primary could achieve.
    /// </summary>
    private static void AssertDistinct(int operations)
    {
        var ids = new Guid[operations];
        Span<byte> bytes = stackalloc byte[16];
        for (var i = 0; i < ids.Length; i++)
        {
            RandomOf(seed: 1, sequence: i / 100, position: i % 100).NextBytes(bytes);
            ids[i] = new(bytes);
        }

        Assert.Equal(operations, ids.ToHashSet().Count);
    }

    private static OperationRandom RandomOf(ulong seed, long sequence, int position) =>
        new(new(default, default, new(sequence), position, seed, FormatVersions.Newest));
}
