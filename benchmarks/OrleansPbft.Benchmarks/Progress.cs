using System.Diagnostics;

namespace OrleansPbft.Benchmarks;

/// <summary>Says on standard error what a report is doing, so that standard output has only its results.</summary>
internal static class Progress
{
    private static readonly Stopwatch Clock = Stopwatch.StartNew();

    public static void Report(string step) => Console.Error.WriteLine($"{Clock.Elapsed.TotalSeconds, 5:F0} s  {step}");

    public static void Report(string turn, Measurement measured) =>
        Report(
            $"  {turn}: {measured.Calls:N0} calls, {measured.Rate:N0} a second, median {1000 * measured.Median:N0} ms, p99 {1000 * measured.P99:N0} ms"
        );
}
