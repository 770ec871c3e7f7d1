namespace OrleansPbft.Core;

/// <summary>Identifies a <see cref="Session"/>. The client chooses the id.</summary>
/// <param name="Value">
/// The expiry in seconds since 1970 (32 bits), then 31 random bits. The random bits keep apart the sessions of programs
/// that share a client key.
/// </param>
internal readonly record struct SessionId(long Value)
{
    private const int RandomBits = 31;
    private const long MicrosecondsPerSecond = 1_000_000;

    /// <summary>The placeholder for reads, which belong to no session.</summary>
    public static SessionId None => new(0);

    /// <summary>No request of the session is executed once the agreed time has reached this instant.</summary>
    public Instant Expiry => new((Value >> RandomBits) * MicrosecondsPerSecond);

    /// <summary>Creates an id. The expiry is rounded down to a second.</summary>
    public static SessionId Create(Instant expiry, int random) =>
        new(
            (Math.Clamp(expiry.Microseconds / MicrosecondsPerSecond, 1, uint.MaxValue) << RandomBits)
                | (uint)(random & int.MaxValue)
        );

    public override string ToString() => $"s{Value & int.MaxValue:x}";
}
