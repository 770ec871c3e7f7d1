using System.Collections.Immutable;
using OrleansPbft.Projections;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>The description of a mapping changes with what the mapping computes, and with nothing else.</summary>
public sealed class MappingCodeTests
{
    [Fact]
    public void Equal_code_in_another_place_is_the_same_mapping() =>
        Assert.Equal(
            Describe(static price => price.Tags.Sum(tag => tag.Length * price.Net)),
            Describe(static other => other.Tags.Sum(one => one.Length * other.Net))
        );

    [Fact]
    public void A_changed_constant_member_or_helper_is_another_mapping() =>
        Assert.Distinct([
            Describe(static price => price.Net / 10),
            Describe(static price => price.Net / 100),
            Describe(static price => price.Gross / 100),
            Describe(static price => Half(price.Net)),
            Describe(static price => Third(price.Net)),
        ]);

    [Fact]
    public void A_captured_setting_counts()
    {
        Assert.Equal(With(new() { Divisor = 2 }, 1), With(new() { Divisor = 2, Unused = 5 }, 1));
        Assert.Distinct([
            With(new() { Divisor = 2 }, 1),
            With(new() { Divisor = 3 }, 1),
            With(new() { Divisor = 2 }, 7),
            With(new() { Divisor = 2, Round = static net => net & ~1 }, 1),
        ]);

        static string With(Settings settings, decimal rate)
        {
            var rates = ImmutableDictionary<string, decimal>.Empty.Add("EUR", rate).Add("USD", 2);
            return Describe(price => (long)(settings.Round(price.Net) / settings.Divisor * rates["EUR"]));
        }
    }

    [Fact]
    public void A_captured_counter_does_not_count()
    {
        Assert.Equal(With(0, 0), With(5, 6));

        static string With(int plain, int shared) =>
            Describe(price =>
            {
                plain++;
                Interlocked.Increment(ref shared);
                return price.Net;
            });
    }

    private static string Describe(Func<Price, long> map) => $"{new MappingCode(map, value: null)}";

    private static long Half(long net) => net / 2;

    private static long Third(long net) => net / 3;

    private sealed record Price(long Net, long Gross, string[] Tags);

    private sealed class Settings
    {
        public int Divisor { get; set; }

        public int Unused { get; set; }

        public Func<long, long> Round { get; set; } = static net => net;
    }
}
