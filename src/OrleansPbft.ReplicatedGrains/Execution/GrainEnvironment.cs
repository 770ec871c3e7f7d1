using System.ComponentModel;

namespace OrleansPbft;

/// <summary>
/// Replacements for .NET's clock and random values, to which the build redirects the code of grains. In a
/// <em>replicated call</em>, which is a grain call that a replica runs, they return values that all replicas agree on.
/// Anywhere else they use the machine's clock and random numbers.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
[Experimental("PBFT903")]
public static class GrainEnvironment
{
    /// <summary>Replaces <see cref="DateTime.UtcNow"/>.</summary>
    /// <returns>The agreed time in a replicated call; otherwise the machine's time.</returns>
    public static DateTime UtcNow() => UtcNowOffset().UtcDateTime;

    /// <summary>Replaces <see cref="DateTimeOffset.UtcNow"/>.</summary>
    /// <returns>The agreed time in a replicated call; otherwise the machine's time.</returns>
    public static DateTimeOffset UtcNowOffset() => GetUtcNow(TimeProvider.System);

    /// <summary>Replaces <see cref="TimeProvider.GetUtcNow"/> for every provider.</summary>
    /// <returns>The agreed time in a replicated call; otherwise the provider's time.</returns>
    public static DateTimeOffset GetUtcNow(TimeProvider time) => GrainTransaction.Current?.Now ?? time.GetUtcNow();

    /// <summary>Replaces <see cref="Guid.NewGuid"/>.</summary>
    /// <returns>A version 4 UUID, which is predictable in a replicated call.</returns>
    public static Guid NewGuid()
    {
        if (GrainTransaction.Current is not { } transaction)
            return Guid.NewGuid();
        Span<byte> bytes = stackalloc byte[16];
        transaction.Random.NextBytes(bytes);
        return WithVersion(bytes, 4);
    }

    /// <summary>Replaces <see cref="Guid.CreateVersion7()"/>.</summary>
    /// <returns>A version 7 UUID, which is predictable in a replicated call.</returns>
    public static Guid CreateVersion7() => CreateVersion7(UtcNowOffset());

    /// <summary>Replaces <see cref="Guid.CreateVersion7(DateTimeOffset)"/>.</summary>
    /// <returns>A version 7 UUID, which is predictable in a replicated call.</returns>
    /// <exception cref="ArgumentOutOfRangeException">The timestamp is before the Unix epoch.</exception>
    public static Guid CreateVersion7(DateTimeOffset timestamp)
    {
        var guid = Guid.CreateVersion7(timestamp);
        if (GrainTransaction.Current is not { } transaction)
            return guid;
        var bytes = guid.ToByteArray(bigEndian: true);
        transaction.Random.NextBytes(bytes.AsSpan(6)); // the first six bytes hold the timestamp
        return WithVersion(bytes, 7);
    }

    /// <summary>Replaces <see cref="Random.Shared"/>.</summary>
    /// <returns>The operation's deterministic generator in a replicated call; otherwise the shared generator.</returns>
    public static Random SharedRandom() => GrainTransaction.Current?.Random ?? Random.Shared;

    /// <summary>Replaces <see cref="Random()"/>.</summary>
    /// <returns>The operation's deterministic generator in a replicated call; otherwise a new generator.</returns>
    public static Random NewRandom() => GrainTransaction.Current?.Random ?? new();

    /// <summary>Replaces <see cref="TimeProvider.System"/>.</summary>
    /// <returns>A provider whose current time is <see cref="UtcNowOffset"/>.</returns>
    public static TimeProvider Time() => AgreedTime.Instance;

    /// <summary>Sets the version and the variant of RFC 9562.</summary>
    private static Guid WithVersion(Span<byte> bytes, int version)
    {
        bytes[6] = (byte)((bytes[6] & 0x0F) | (version << 4));
        bytes[8] = (byte)((bytes[8] & 0x3F) | 0x80);
        return new(bytes, bigEndian: true);
    }

    private sealed class AgreedTime : TimeProvider
    {
        public static AgreedTime Instance { get; } = new();

        public override DateTimeOffset GetUtcNow() => UtcNowOffset();
    }
}
