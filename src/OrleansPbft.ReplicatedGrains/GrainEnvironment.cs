namespace OrleansPbft.ReplicatedGrains;

/// <summary>What the build calls in place of .NET's clock and random values.</summary>
public static class GrainEnvironment
{
    /// <summary>Replaces <see cref="DateTime.UtcNow"/>.</summary>
    public static DateTime UtcNow() => DateTime.UtcNow;

    /// <summary>Replaces <see cref="DateTimeOffset.UtcNow"/>.</summary>
    public static DateTimeOffset UtcNowOffset() => DateTimeOffset.UtcNow;

    /// <summary>Replaces <see cref="Guid.NewGuid"/>.</summary>
    public static Guid NewGuid() => Guid.NewGuid();

    /// <summary>Replaces <see cref="Random.Shared"/>.</summary>
    public static Random SharedRandom() => Random.Shared;

    /// <summary>Replaces <see cref="Random()"/>.</summary>
    public static Random NewRandom() => new();

    /// <summary>Replaces <see cref="TimeProvider.System"/>.</summary>
    public static TimeProvider Time() => TimeProvider.System;
}
