using System.Buffers.Binary;
using System.Numerics;
using System.Security.Cryptography;
using OrleansPbft.Core;

namespace OrleansPbft.Services;

/// <summary>
/// The random numbers of one operation, equal at every replica: xoshiro256** (Blackman and Vigna, 2018), seeded with
/// the SHA-256 of the operation's context.
/// </summary>
/// <remarks><c>new Random(seed)</c> has only 2^31 sequences, and another version of .NET may change them.</remarks>
internal sealed class OperationRandom : Random
{
    private ulong _s0,
        _s1,
        _s2,
        _s3;

    public OperationRandom(in OperationContext context)
        : base(0) // the base generator is unused, because every virtual method is overridden
    {
        Span<byte> seed = stackalloc byte[20];
        BinaryPrimitives.WriteUInt64LittleEndian(seed, context.Seed);
        BinaryPrimitives.WriteInt64LittleEndian(seed[8..], context.Sequence.Value);
        BinaryPrimitives.WriteInt32LittleEndian(seed[16..], context.Position);
        Span<byte> state = stackalloc byte[SHA256.HashSizeInBytes];
        SHA256.HashData(seed, state);
        (_s0, _s1) = (
            BinaryPrimitives.ReadUInt64LittleEndian(state),
            BinaryPrimitives.ReadUInt64LittleEndian(state[8..])
        );
        (_s2, _s3) = (
            BinaryPrimitives.ReadUInt64LittleEndian(state[16..]),
            BinaryPrimitives.ReadUInt64LittleEndian(state[24..])
        );
    }

    public override int Next() => Next(int.MaxValue);

    public override int Next(int maxValue) => (int)NextInt64(maxValue);

    public override int Next(int minValue, int maxValue) => (int)NextInt64(minValue, maxValue);

    public override long NextInt64() => NextInt64(long.MaxValue);

    public override long NextInt64(long maxValue)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(maxValue);
        return NextInt64(0, maxValue);
    }

    public override long NextInt64(long minValue, long maxValue)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(minValue, maxValue);
        var range = unchecked((ulong)(maxValue - minValue));
        if (range == 0)
            return minValue;
        var biased = (0 - range) % range; // Lemire, "Fast Random Integer Generation in an Interval", 2019
        while (true)
        {
            var high = Math.BigMul(NextUInt64(), range, out var low);
            if (low >= biased)
                return unchecked(minValue + (long)high);
        }
    }

    public override double NextDouble() => (NextUInt64() >> 11) * (1.0 / (1UL << 53));

    public override float NextSingle() => (NextUInt64() >> 40) * (1.0f / (1U << 24));

    public override void NextBytes(byte[] buffer)
    {
        ArgumentNullException.ThrowIfNull(buffer);
        NextBytes(buffer.AsSpan());
    }

    public override void NextBytes(Span<byte> buffer)
    {
        Span<byte> word = stackalloc byte[sizeof(ulong)];
        for (var at = 0; at < buffer.Length; at += word.Length)
        {
            BinaryPrimitives.WriteUInt64LittleEndian(word, NextUInt64());
            word[..Math.Min(word.Length, buffer.Length - at)].CopyTo(buffer[at..]);
        }
    }

    protected override double Sample() => NextDouble();

    private ulong NextUInt64()
    {
        var (result, shifted) = (BitOperations.RotateLeft(_s1 * 5, 7) * 9, _s1 << 17);
        _s2 ^= _s0;
        _s3 ^= _s1;
        _s1 ^= _s2;
        _s0 ^= _s3;
        _s2 ^= shifted;
        _s3 = BitOperations.RotateLeft(_s3, 45);
        return result;
    }
}
