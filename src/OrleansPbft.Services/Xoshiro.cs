namespace OrleansPbft.Services;

/// <summary>The generator xoshiro256** (Blackman and Vigna, 2018). A state gives the same numbers on every runtime.</summary>
internal struct Xoshiro(ulong s0, ulong s1, ulong s2, ulong s3)
{
    public ulong Next()
    {
        var (result, shifted) = (ulong.RotateLeft(s1 * 5, 7) * 9, s1 << 17);
        s2 ^= s0;
        s3 ^= s1;
        s1 ^= s2;
        s0 ^= s3;
        s2 ^= shifted;
        s3 = ulong.RotateLeft(s3, 45);
        return result;
    }

    /// <summary>A number that is at least 0, and below 1.</summary>
    public double NextDouble() => (Next() >> 11) * (1.0 / (1UL << 53));
}
