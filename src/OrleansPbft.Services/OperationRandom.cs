namespace OrleansPbft.Services;

/// <summary>
/// The random numbers of one operation, equal at every replica: a <see cref="Xoshiro"/>, seeded with the
/// SHA-256 of the operation's context.
/// </summary>
/// <remarks><c>new Random(seed)</c> has only 2^31 sequences, and another version of .NET may change them.</remarks>
internal sealed class OperationRandom : Random
{
    private Xoshiro _bits;

    public OperationRandom(in OperationContext context)
        : base(0) // the base generator is unused, because every virtual method is overridden
    {
        Span<byte> seed = stackalloc byte[20];
        BinaryPrimitives.WriteUInt64LittleEndian(seed, context.Seed);
        BinaryPrimitives.WriteInt64LittleEndian(seed[8..], context.Sequence.Value);
        BinaryPrimitives.WriteInt32LittleEndian(seed[16..], context.Position);
        Span<byte> state = stackalloc byte[SHA256.HashSizeInBytes];
        SHA256.HashData(seed, state);
        _bits = new(
            BinaryPrimitives.ReadUInt64LittleEndian(state),
            BinaryPrimitives.ReadUInt64LittleEndian(state[8..]),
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
            var high = Math.BigMul(_bits.Next(), range, out var low);
            if (low >= biased)
                return unchecked(minValue + (long)high);
        }
    }

    public override double NextDouble() => _bits.NextDouble();

    public override float NextSingle() => (_bits.Next() >> 40) * (1.0f / (1U << 24));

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
            BinaryPrimitives.WriteUInt64LittleEndian(word, _bits.Next());
            word[..Math.Min(word.Length, buffer.Length - at)].CopyTo(buffer[at..]);
        }
    }

    protected override double Sample() => NextDouble();
}
