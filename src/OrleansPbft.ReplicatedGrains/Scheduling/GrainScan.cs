namespace OrleansPbft.ReplicatedGrains;

/// <summary>The next slice of a visit to all grains of a class. Each slice schedules its successor.</summary>
/// <param name="Key">The inclusive lower bound of the keys that are left.</param>
/// <param name="Prefix">Identifies the scan. A scan ends by itself if an upgrade has replaced it, or has removed its class.</param>
/// <param name="Last">The largest key when the scan began, so that new grains at the end do not prolong it.</param>
/// <param name="Suspects">
/// How many of the next grains get a slice of their own, because the replicas did not agree on a slice with them.
/// </param>
internal abstract record GrainScan(
    string Grain,
    string Key,
    string Name,
    long Due,
    string Prefix,
    string Last,
    int Suspects
) : ScheduledWork(Grain, Key, Name, Due)
{
    public const int MaxSliceGrains = 100;

    /// <summary>After so many, which take four minutes, the scan passes a grain that hangs or is not deterministic.</summary>
    public const int MaxPostponements = 8;

    private const int OutcomeBytesPerChar = 16; // three bytes in each of two rows, and room for the rest of the outcome

    protected static readonly TimeSpan Pause = TimeSpan.FromSeconds(10);

    public override string SortKey => Prefix;

    /// <summary>How many grains this slice may visit.</summary>
    protected int MaxGrains => Postponements > 0 || Suspects > 0 ? 1 : MaxSliceGrains;

    public override ScheduledWork AfterFailure(Instant now, string error) =>
        Delay(now, Pause) with
        {
            Postponements = 0,
        };

    public override string? FindLoss(StoredStateCheck check) => null;

    /// <summary>After so many characters of keys and values, a slice must end, so that its outcome fits into a batch.</summary>
    protected static int MaxCharsOf(GrainTransaction transaction) =>
        transaction.Call!.Runner.Options.MaxOutcomeBytes / OutcomeBytesPerChar;

    /// <summary>Returns the slice that begins at a key, and is due at once.</summary>
    protected GrainScan ContinueAt(string key, Instant now) =>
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
