namespace OrleansPbft.GrainStore;

/// <summary>Deletes expired entries of histories, after a batch with a scheduler poll.</summary>
/// <remarks>
/// Each grain that has entries has one row, and a class's rows are sorted by the hour of their oldest entries. No row
/// depends on the retention, so an upgrade changes that for all grains with one write.
/// </remarks>
internal sealed class HistorySweeper(ServiceState state) : BatchFeature
{
    public const string Prefix = "~history-due/";

    /// <summary>The key of the row of a grain whose oldest entry has this time, in microseconds.</summary>
    public static string KeyOf(GrainPath grain, long time) =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"{Prefix}{grain.Name}/{time / TimeSpan.MicrosecondsPerHour:D8}/{grain.Key}"
        );

    /// <summary>Entries expire at full hours, so that a busy class does not keep the silos polling.</summary>
    public static long ExpiryOf(long time, int days) =>
        (((time / TimeSpan.MicrosecondsPerHour) + 1) * TimeSpan.MicrosecondsPerHour)
        + (days * TimeSpan.MicrosecondsPerDay);

    /// <summary>The time before which a class has no entry any more; null if it has no entry at all.</summary>
    public Instant? FindOldest(string grain) => FindFirstHour(grain) is var (hour, _) ? new Instant(hour) : null;

    public override long? NextDue(MemberKeys members) =>
        HistoryStore.ReadClasses(state).Min(stored => FindFirst(stored)?.Due);

    public override OperationEffects EndBatch(OperationEffects effects, Instant now)
    {
        if (!effects.HasFlag(OperationEffects.Polled))
            return OperationEffects.None;

        var budget = SweepBytes;
        foreach (var stored in HistoryStore.ReadClasses(state))
        {
            while (budget > 0 && FindFirst(stored) is var (due, grain) && due <= now.Microseconds)
                budget =
                    new HistoryStore(state, grain).Expire(now, stored.Days!.Value, budget, Growth) - Work.SeekBytes;
        }

        return budget < SweepBytes ? OperationEffects.RanScheduled : OperationEffects.None;
    }

    private (long Due, GrainPath Grain)? FindFirst(ClassPeriod stored) =>
        stored.Days is int days and > 0 && FindFirstHour(stored.Grain) is var (hour, key)
            ? (ExpiryOf(hour, days), new(stored.Grain, key))
            : null;

    private (long Hour, string Key)? FindFirstHour(string grain) =>
        state.Keys($"{Prefix}{grain}/").FirstOrDefault()?.Split('/', 2) is [var hour, var key]
            ? (long.Parse(hour, CultureInfo.InvariantCulture) * TimeSpan.MicrosecondsPerHour, key)
            : null;
}
