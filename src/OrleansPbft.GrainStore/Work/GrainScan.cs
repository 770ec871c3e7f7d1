namespace OrleansPbft.GrainStore;

/// <summary>The next slice of a visit to all grains of a class. Each slice schedules its successor.</summary>
/// <param name="Key">The inclusive lower bound of the keys that are left.</param>
internal closed record GrainScan(string Grain, string Key, string Name, long Due) : ScheduledWork(Grain, Key, Name, Due)
{
    public const int MaxSliceGrains = 100;

    /// <summary>After so many, which take four minutes, the scan passes a grain that hangs or is not deterministic.</summary>
    public const int MaxPostponements = 8;

    private static readonly TimeSpan Pause = TimeSpan.FromSeconds(10);

    /// <summary>Identifies the scan. A scan ends by itself if an upgrade has replaced it, or has removed its class.</summary>
    public string Prefix { get; init; } = "";

    /// <summary>The largest key when the scan began, so that new grains at the end do not prolong it.</summary>
    public string Last { get; init; } = "";

    /// <summary>How many of the next grains get a slice of their own, because the replicas did not agree on a slice with them.</summary>
    public int Suspects { get; init; }

    public override string SortKey => Prefix;

    /// <summary>How many grains this slice may visit.</summary>
    public int MaxGrains => Postponements > 0 || Suspects > 0 ? 1 : MaxSliceGrains;

    public override ScheduledWork AfterFailure(Instant now, string error) =>
        Delay(now, Pause) with
        {
            Postponements = 0,
        };

    /// <summary>Returns the slice that begins at a key, and is due at once.</summary>
    public GrainScan ContinueAt(string key, Instant now) =>
        this with
        {
            Key = key,
            Due = now.Microseconds,
            Postponements = 0,
            WaitingSince = null,
            Hold = null,
            Suspects = Postponements > 0 ? MaxSliceGrains : Math.Max(0, Suspects - 1),
        };
}
