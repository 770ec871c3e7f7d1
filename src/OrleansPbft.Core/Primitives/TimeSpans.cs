namespace OrleansPbft.Core;

/// <summary><see cref="Math"/>-style helpers for <see cref="TimeSpan"/>.</summary>
internal static class TimeSpans
{
    public static TimeSpan Min(TimeSpan left, TimeSpan right) => left < right ? left : right;

    public static TimeSpan Max(TimeSpan left, TimeSpan right) => left > right ? left : right;
}
