namespace OrleansPbft.Server;

/// <summary>The machine's clock with <c>Pbft:FaultInjection:ClockOffset</c>. Timers are not affected.</summary>
internal sealed class ShiftedClock(TimeSpan offset) : TimeProvider
{
    public override DateTimeOffset GetUtcNow() => base.GetUtcNow() + offset;

    /// <summary>Makes the clock of a silo. It ignores an offset that the validator is about to refuse.</summary>
    public static TimeProvider Of(TimeSpan offset) =>
        offset == TimeSpan.Zero || !FaultInjectionOptions.IsInRange(offset) ? System : new ShiftedClock(offset);
}
