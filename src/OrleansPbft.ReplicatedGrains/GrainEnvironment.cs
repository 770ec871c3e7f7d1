using System.ComponentModel;
using System.Diagnostics.CodeAnalysis;
using OrleansPbft.ReplicatedGrains;

namespace OrleansPbft;

/// <summary>
/// What the build calls in place of .NET's clock and random values. In a replicated call they are the agreed ones, and
/// anywhere else those of the machine.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
[Experimental("PBFT903")]
public static class GrainEnvironment
{
    /// <summary>Replaces <see cref="DateTime.UtcNow"/>.</summary>
    public static DateTime UtcNow() => UtcNowOffset().UtcDateTime;

    /// <summary>Replaces <see cref="DateTimeOffset.UtcNow"/>.</summary>
    public static DateTimeOffset UtcNowOffset() => GetUtcNow(TimeProvider.System);

    /// <summary>Replaces <see cref="TimeProvider.GetUtcNow"/>, whichever provider a service was given.</summary>
    public static DateTimeOffset GetUtcNow(TimeProvider time) => GrainTransaction.Current?.Now ?? time.GetUtcNow();

    /// <summary>Replaces <see cref="Guid.NewGuid"/>.</summary>
    public static Guid NewGuid()
    {
        if (GrainTransaction.Current is not { } transaction)
            return Guid.NewGuid();
        Span<byte> bytes = stackalloc byte[16];
        transaction.Random.NextBytes(bytes);
        return WithVersion(bytes, 4);
    }

    /// <summary>Replaces <see cref="Guid.CreateVersion7()"/>.</summary>
    public static Guid CreateVersion7() => CreateVersion7(UtcNowOffset());

    /// <summary>Replaces <see cref="Guid.CreateVersion7(DateTimeOffset)"/>.</summary>
    public static Guid CreateVersion7(DateTimeOffset timestamp)
    {
        var guid = Guid.CreateVersion7(timestamp);
        if (GrainTransaction.Current is not { } transaction)
            return guid;
        var bytes = guid.ToByteArray(bigEndian: true);
        transaction.Random.NextBytes(bytes.AsSpan(6)); // after the milliseconds
        return WithVersion(bytes, 7);
    }

    /// <summary>Replaces <see cref="Random.Shared"/>.</summary>
    public static Random SharedRandom() => GrainTransaction.Current?.Random ?? Random.Shared;

    /// <summary>Replaces <see cref="Random()"/>.</summary>
    public static Random NewRandom() => GrainTransaction.Current?.Random ?? new();

    /// <summary>Replaces <see cref="TimeProvider.System"/>.</summary>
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
