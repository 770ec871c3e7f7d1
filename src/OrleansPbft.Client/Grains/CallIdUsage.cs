namespace OrleansPbft;

/// <summary>How much of the state the call ids occupy. Used only for reports, and differs between replicas.</summary>
internal sealed record CallIdUsage
{
    private const double WindowSeconds = 600; // of the moving average
    private const double MinSeconds = 10; // a shorter burst is spread over this time

    public long Bytes { get; init; }

    /// <summary>The last client without a name that has used half of its allowance; null for none.</summary>
    public ClientId? ClientNearLimit { get; init; }

    private (double Bytes, Instant At) Average { get; init; }

    /// <summary>When this replica saw its first id, since its start or that of the epoch.</summary>
    private Instant? Since { get; init; }

    /// <summary>The size at which the ids level off: their recent rate times their retention (Little's law).</summary>
    /// <remarks>A young average is scaled up, or a restart would end a warning.</remarks>
    public double ForecastAt(Instant now) =>
        AverageAt(now) / (1 - Math.Exp(-Math.Max(MinSeconds, now.Since(Since ?? now).TotalSeconds) / WindowSeconds));

    /// <summary>Adds new ids to the forecast.</summary>
    public CallIdUsage With(long bytes, Instant now, Instant expiry) =>
        this with
        {
            Average = (AverageAt(now) + (bytes * expiry.Since(now).TotalSeconds / WindowSeconds), now),
            Since = Since ?? now,
        };

    private double AverageAt(Instant now) =>
        Average.Bytes * Math.Exp(-Math.Max(0, now.Since(Average.At).TotalSeconds) / WindowSeconds);
}
