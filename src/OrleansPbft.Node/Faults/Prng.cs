namespace OrleansPbft.Node;

/// <summary>Random choices from a <see cref="Xoshiro"/> that SplitMix64 has seeded. A seed always gives the same run.</summary>
internal sealed class Prng(ulong seed)
{
    private Xoshiro _bits = new(SplitMix(ref seed), SplitMix(ref seed), SplitMix(ref seed), SplitMix(ref seed));

    public ulong Next() => _bits.Next();

    /// <summary>A random number from <paramref name="min"/> to <paramref name="max"/>, both included.</summary>
    public int Between(int min, int max) => (int)Between((long)min, max);

    /// <summary>A random time from <paramref name="min"/> to <paramref name="max"/>, in whole microseconds.</summary>
    public TimeSpan Between(TimeSpan min, TimeSpan max) =>
        TimeSpan.FromMicroseconds(Between((long)min.TotalMicroseconds, (long)max.TotalMicroseconds));

    /// <summary>True with a probability of <paramref name="perMille"/> in a thousand.</summary>
    public bool Chance(int perMille) => perMille > 0 && Between(0, 999) < perMille;

    /// <summary>True with a probability of <paramref name="rate"/>, from 0 (never) to 1 (always).</summary>
    public bool Happens(double rate) => _bits.NextDouble() < rate;

    private long Between(long min, long max)
    {
        var range = (ulong)(max - min) + 1;
        return min + (long)(ulong)(((UInt128)Next() * range) >> 64);
    }

    private static ulong SplitMix(ref ulong state)
    {
        state += 0x9E3779B97F4A7C15;
        var z = state;
        z = (z ^ (z >> 30)) * 0xBF58476D1CE4E5B9;
        z = (z ^ (z >> 27)) * 0x94D049BB133111EB;
        return z ^ (z >> 31);
    }
}
