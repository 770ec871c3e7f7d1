namespace OrleansPbft.Node;

/// <summary>
/// The random generator xoshiro256**, seeded by SplitMix64. It is our own, so that a seed gives the same run on every
/// runtime.
/// </summary>
internal sealed class Prng
{
    private ulong _a;
    private ulong _b;
    private ulong _c;
    private ulong _d;

    public Prng(ulong seed)
    {
        _a = SplitMix(ref seed);
        _b = SplitMix(ref seed);
        _c = SplitMix(ref seed);
        _d = SplitMix(ref seed);
    }

    /// <summary>The next 64 bits.</summary>
    public ulong Next()
    {
        var result = ulong.RotateLeft(_b * 5, 7) * 9;
        var t = _b << 17;
        _c ^= _a;
        _d ^= _b;
        _b ^= _c;
        _a ^= _d;
        _c ^= t;
        _d = ulong.RotateLeft(_d, 45);
        return result;
    }

    /// <summary>A random number from <paramref name="min"/> to <paramref name="max"/>, both included.</summary>
    public int Between(int min, int max) => (int)Between((long)min, max);

    /// <summary>A random time from <paramref name="min"/> to <paramref name="max"/>, in whole microseconds.</summary>
    public TimeSpan Between(TimeSpan min, TimeSpan max) =>
        TimeSpan.FromMicroseconds(Between((long)min.TotalMicroseconds, (long)max.TotalMicroseconds));

    /// <summary>True with a probability of <paramref name="perMille"/> in a thousand.</summary>
    public bool Chance(int perMille) => perMille > 0 && Between(0, 999) < perMille;

    /// <summary>True with a probability of <paramref name="rate"/>, from 0 (never) to 1 (always).</summary>
    public bool Happens(double rate) => (Next() >> 11) * (1.0 / (1UL << 53)) < rate;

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
