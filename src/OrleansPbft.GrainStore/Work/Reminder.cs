namespace OrleansPbft.GrainStore;

/// <summary>A grain's reminder.</summary>
/// <param name="First">When the first tick was due, in microseconds of agreed time.</param>
/// <param name="Period">The microseconds between ticks; 0 for a single tick.</param>
/// <param name="Failures">How often the reminder has failed since it last succeeded.</param>
internal sealed record Reminder(
    string Grain,
    string Key,
    string Name,
    long Due,
    long First,
    long Period,
    int Failures = 0
) : ScheduledWork(Grain, Key, Name, Due)
{
    public const string Kind = "reminder";

    private const int MaxNameChars = 200;

    public static readonly TimeSpan MaxTime = TimeSpan.FromDays(3650);

    private static readonly TimeSpan MinPeriod = TimeSpan.FromSeconds(1);

    public override string Method => "ReceiveReminder";

    public override string SortKey => WorkStore.IdOf(Path, Name);

    /// <summary>False for values that <see cref="Create"/> cannot have made.</summary>
    public bool IsValid =>
        Name.Length is > 0 and <= MaxNameChars
        && Failures >= 0
        && Postponements >= 0
        && Hold is null or { Cause.Length: <= MaxErrorChars, Attempts: >= 0 }
        && LastError is null or { Length: <= MaxErrorChars }
        && (Origin is null || WorkOrigin.Parse(Origin) is not null)
        && First >= 0
        && Due >= First
        && (WaitingSince is null || (WaitingSince >= First && WaitingSince <= Due))
        && Due < (DateTimeOffset.MaxValue - DateTimeOffset.UnixEpoch).TotalMicroseconds / 2
        && (Period == 0 || (Period >= MinPeriod.TotalMicroseconds && Period <= MaxTime.TotalMicroseconds));

    /// <exception cref="OperationRejectedException">An argument is out of range.</exception>
    public static Reminder Create(GrainPath grain, string name, Instant now, TimeSpan dueTime, TimeSpan period)
    {
        var isOnce = period == Timeout.InfiniteTimeSpan;
        if (name.Length is 0 or > MaxNameChars)
            throw new OperationRejectedException(
                $"A reminder must have a name of 1 to {MaxNameChars} characters, not {name.Length}."
            );
        if (dueTime < TimeSpan.Zero || dueTime > MaxTime)
            throw new OperationRejectedException($"A reminder must be due within ten years, not in {dueTime}.");
        if (!isOnce && (period < MinPeriod || period > MaxTime))
            throw new OperationRejectedException(
                $"A reminder must have a period from a second to ten years, or Timeout.InfiniteTimeSpan, not {period}."
            );
        var due = now.Plus(dueTime).Microseconds;
        return new(grain.Name, grain.Key, name, due, due, isOnce ? 0 : period.Ticks / TimeSpan.TicksPerMicrosecond);
    }

    /// <summary>The next tick; null if there is no period. Missed ticks are skipped.</summary>
    public Reminder? AfterSuccess(Instant now) =>
        Period == 0
            ? null
            : this with
            {
                Due = First + ((((now.Microseconds - First) / Period) + 1) * Period),
                Failures = 0,
                Postponements = 0,
                WaitingSince = null,
                Hold = null,
            };

    public override string Describe() => "reminder";

    public override ScheduledWork AfterFailure(Instant now, string error) =>
        (this with { Failures = Failures + 1 }).BackOff(now, Failures);
}
