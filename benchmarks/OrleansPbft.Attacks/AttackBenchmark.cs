using System.Diagnostics;
using OrleansPbft.Core;

namespace OrleansPbft.Attacks;

/// <summary>Compares the honest callers' throughput under each attack with the median of the last pauses between attacks.</summary>
/// <remarks>The table goes to the standard output as Markdown, and the progress to the standard error.</remarks>
internal sealed class AttackBenchmark(AttackedFederation federation, ChildProcess callers, TimeSpan window)
{
    private const int Baselines = 5;
    private const double Target = 0.25;

    /// <summary>One compaction or one long request can decide a short window. A lower ratio is measured for longer.</summary>
    private const double Doubtful = 0.3;

    private static readonly TimeSpan LongWindow = TimeSpan.FromSeconds(30);

    /// <summary>The silos compile their hot code during this time.</summary>
    private static readonly TimeSpan WarmUp = TimeSpan.FromSeconds(60);

    /// <summary>
    /// An attack runs this long before the throughput counts, to use up the credit of a quiet sender. So does a pause, to
    /// let the silos finish the work that an attack has left.
    /// </summary>
    private static readonly TimeSpan Lead = TimeSpan.FromSeconds(0.5);

    private static readonly TimeSpan Pause = TimeSpan.FromSeconds(1);

    private readonly Queue<double> _baselines = [];

    private double Baseline => _baselines.Order().ElementAt(Baselines / 2);

    /// <summary>Returns true if every attack was executed, left a quarter of the throughput, and made no honest call fail.</summary>
    public async Task<bool> RunAsync(Attack[] attacks)
    {
        await Console.Error.WriteLineAsync("Warming up");
        await MeasureAsync(WarmUp);
        while (_baselines.Count < Baselines)
            _baselines.Enqueue((await MeasureAsync(Pause)).Rate);
        Console.WriteLine(
            "| attack | input | executed | throughput | failed calls | slowest call, ms | longest step, ms |"
        );
        Console.WriteLine("|---|---|--:|--:|--:|--:|--:|");
        List<string> missed = [];
        foreach (var (index, attack) in attacks.Index())
        {
            await Console.Error.WriteAsync($"{index + 1} of {attacks.Length}: ");
            var row = await MeasureAsync(attack, TimeSpans.Max(window, attack.MinWindow));
            if (row is not { Executed: > 0, Failed: 0, Ratio: >= Target })
                missed.Add(attack.Name);
            Console.WriteLine(
                $"| {attack.Name} | {attack.Input} | {row.Executed:N0} | {row.Ratio:F2} | {row.Failed} "
                    + $"| {row.SlowestCall.TotalMilliseconds:N0} | {row.LongestStep.TotalMilliseconds:N0} |"
            );
        }

        await Console.Error.WriteLineAsync(
            missed.Count == 0
                ? "All attacks met the target."
                : $"Missed the target, or not executed: {string.Join(", ", missed)}"
        );
        return missed.Count == 0;
    }

    /// <summary>Failed calls, slow calls and long steps count from the first message until the attack has drained.</summary>
    private async Task<Outcome> MeasureAsync(Attack attack, TimeSpan duration)
    {
        var spent = Stopwatch.StartNew();
        var run = await attack.PrepareAsync(federation);
        await federation.TakeLongestStepAsync();
        using var stop = new CancellationTokenSource();
        var attacking = Task.Run(() => run(stop.Token));
        var lead = await MeasureAsync(Lead);
        var during = await MeasureAsync(duration);
        if (duration < LongWindow && during.Rate < Doubtful * Baseline)
        {
            var rest = await MeasureAsync(LongWindow - duration);
            during = rest with
            {
                Rate = double.Lerp(rest.Rate, during.Rate, duration / LongWindow),
                Failed = during.Failed + rest.Failed,
                Slowest = TimeSpans.Max(during.Slowest, rest.Slowest),
            };
        }

        await stop.CancelAsync();
        await federation.ForgiveDebtsUntilAsync(attacking);
        var executed = await attacking;
        await federation.ForgiveDebtsUntilAsync(federation.WaitForScheduledWorkAsync());
        CallerReport[] reports = [lead, during, await callers.AskAsync<CallerReport>(), await MeasureAsync(Lead)];
        var step = await federation.TakeLongestStepAsync();
        var after = await MeasureAsync(Pause);
        _baselines.Dequeue();
        _baselines.Enqueue(after.Rate);

        await Console.Error.WriteLineAsync(
            $"{during.Rate:F0} of {Baseline:F0} calls/s, in {spent.Elapsed.TotalSeconds:F1} s. Longest step: {step.Cause}"
        );
        return new(
            executed,
            during.Rate / Baseline,
            reports.Sum(static report => report.Failed) + after.Failed,
            reports.Max(static report => report.Slowest),
            step.LongestStep
        );
    }

    private async Task<CallerReport> MeasureAsync(TimeSpan duration)
    {
        var earlier = await callers.AskAsync<CallerReport>();
        await Task.Delay(duration);
        var report = await callers.AskAsync<CallerReport>();
        return report with { Failed = earlier.Failed + report.Failed };
    }

    private sealed record Outcome(long Executed, double Ratio, int Failed, TimeSpan SlowestCall, TimeSpan LongestStep);
}
