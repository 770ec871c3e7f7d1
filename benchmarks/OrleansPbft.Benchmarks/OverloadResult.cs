namespace OrleansPbft.Benchmarks;

/// <summary>
/// The load that was offered during an overload, how evenly it was served, and how the cluster recovered.
/// </summary>
internal sealed record OverloadResult
{
    /// <summary>The requests per second that closed loops of the same clients reached just before.</summary>
    public required double CapacityPerSecond { get; init; }

    /// <summary>The intended rate, in requests per second.</summary>
    public required double OfferedPerSecond { get; init; }

    /// <summary>Requests that began.</summary>
    public required long Offered { get; init; }

    /// <summary>How many requests of each client were answered during the overload.</summary>
    public required BenchShares Shares { get; init; }

    /// <summary>The requests per second that closed loops reached from 10 s to 20 s after the load.</summary>
    public required double AfterPerSecond { get; init; }

    /// <summary>
    /// After how many seconds closed loops reached 90 % of <see cref="CapacityPerSecond"/> again; null if they did not
    /// within 20 s.
    /// </summary>
    public required int? RecoveredAfterSeconds { get; init; }

    /// <summary>Finds the first second in which 90 % of the capacity was answered; null if there is none.</summary>
    public static int? RecoveredAfter(List<long> answeredPerSecond, double capacity)
    {
        var second = answeredPerSecond.FindIndex(answered => answered >= 0.9 * capacity);
        return second < 0 ? null : second;
    }

    /// <summary>The lines of the report.</summary>
    public IEnumerable<string> Lines()
    {
        yield return $"  offered     {Offered:N0} requests = {OfferedPerSecond:N0} requests/s, {OfferedPerSecond / Math.Max(CapacityPerSecond, 1e-9):F1} times "
            + $"the {CapacityPerSecond:N0} requests/s of closed loops before";
        yield return $"  shares      min {Shares.Min:N0}, median {Shares.Median:N0}, max {Shares.Max:N0} requests answered per client";
        var when = RecoveredAfterSeconds is { } seconds
            ? $"90 % of the rate before was reached after {seconds} s"
            : "90 % OF THE RATE BEFORE WAS NOT REACHED in 20 s";
        yield return $"  after       {AfterPerSecond:N0} requests/s from 10 s after the load; {when}";
    }
}

/// <summary>How many answered requests the clients had: the fewest, the median and the most.</summary>
internal sealed record BenchShares(long Min, long Median, long Max)
{
    public static BenchShares Of(IEnumerable<long> answered)
    {
        var sorted = answered.Order().ToArray();
        return new(sorted[0], sorted[sorted.Length / 2], sorted[^1]);
    }
}
