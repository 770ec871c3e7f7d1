namespace OrleansPbft.Silo;

/// <summary>
/// The machine's clock with a constant error, as a fault on purpose (<c>Pbft:FaultInjection:ClockOffset</c>). Timers
/// are not affected.
/// </summary>
internal sealed class ShiftedClock(TimeSpan offset) : TimeProvider
{
    public override DateTimeOffset GetUtcNow() => base.GetUtcNow() + offset;

    private static readonly TimeSpan MaxOffset = TimeSpan.FromDays(1);

    /// <summary>
    /// Makes the clock of a silo. An offset of more than a day is ignored here, because the check of the settings
    /// refuses it a moment later.
    /// </summary>
    public static TimeProvider Of(TimeSpan offset) =>
        offset == TimeSpan.Zero || offset < -MaxOffset || offset > MaxOffset ? System : new ShiftedClock(offset);
}
