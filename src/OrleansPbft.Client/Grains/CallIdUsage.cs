namespace OrleansPbft;

/// <summary>How much of the state the call ids take. It is only for reports, and differs between replicas.</summary>
internal sealed record CallIdUsage
{
    private const double WindowMicroseconds = 600e6; // of the moving average

    public long Bytes { get; init; }

    /// <summary>The last client without a name that has used half of its room; null for none.</summary>
    public ClientId? ClientNearLimit { get; init; }

    private (double Bytes, Instant At) Forecast { get; init; }

    /// <summary>The size at which the ids level off: their recent rate times their retention (Little's law).</summary>
    public double ForecastAt(Instant now) =>
        Forecast.Bytes * Math.Exp(Math.Min(0, Forecast.At.Microseconds - now.Microseconds) / WindowMicroseconds);

    /// <summary>Adds new ids to the forecast.</summary>
    public CallIdUsage With(long bytes, Instant now, Instant expiry) =>
        this with
        {
            Forecast = (
                ForecastAt(now) + (bytes * ((expiry.Microseconds - now.Microseconds) / WindowMicroseconds)),
                now
            ),
        };
}
