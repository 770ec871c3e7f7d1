using System.Diagnostics;
using OrleansPbft.Core;

namespace OrleansPbft.Attacks;

/// <summary>Compares the honest callers' throughput under each attack with the better of those just before and after it.</summary>
/// <remarks>The table goes to the standard output as Markdown, and the progress to the standard error.</remarks>
internal sealed class AttackBenchmark(AttackedFederation federation, ChildProcess callers, TimeSpan window)
{
    private const double Target = 0.5;

    /// <summary>One compaction or one long request can decide a short window. A lower ratio is measured again, for longer.</summary>
    private const double Doubtful = 0.55;

    private static readonly TimeSpan LongWindow = TimeSpan.FromSeconds(15);

    /// <summary>The silos compile their hot code during this time.</summary>
    private static readonly TimeSpan WarmUp = TimeSpan.FromSeconds(30);

    /// <summary>An attack runs this long before the throughput counts, to use up the credit of a quiet sender.</summary>
    private static readonly TimeSpan Lead = TimeSpan.FromSeconds(1);

    private CallerReport? _baseline;

    /// <summary>Returns true if every attack was executed, left half of the throughput, and made no honest call fail.</summary>
    public async Task<bool> RunAsync(Attack[] attacks)
    {
        await Console.Error.WriteLineAsync("Warming up");
        await MeasureAsync(WarmUp);
        Console.WriteLine(
            "| attack | input | executed | throughput | failed calls | slowest call, ms | longest step, ms |"
        );
        Console.WriteLine("|---|---|--:|--:|--:|--:|--:|");
        List<string> missed = [];
        foreach (var (index, attack) in attacks.Index())
        {
            await Console.Error.WriteAsync($"{index + 1} of {attacks.Length}: ");
            var duration = TimeSpans.Max(window, attack.MinWindow);
            var row = await MeasureAsync(attack, duration);
            if (row is { Ratio: < Doubtful, Failed: 0 } && duration < LongWindow)
                row = await MeasureAsync(attack, LongWindow);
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
        var preparation = Stopwatch.StartNew();
        var run = await attack.PrepareAsync(federation);
        if (_baseline is null || preparation.Elapsed > Lead)
        {
            await federation.WaitForCheckpointAsync();
            _baseline = await MeasureAsync(window / 2);
        }

        var before = _baseline;
        await federation.WaitForDebtsAsync();
        await federation.TakeLongestStepAsync();
        using var stop = new CancellationTokenSource();
        var attacking = Task.Run(() => run(stop.Token));
        var lead = await MeasureAsync(Lead);
        var during = await MeasureAsync(duration);
        await stop.CancelAsync();
        var executed = await attacking;
        if (attack is OperationAttack { IsRead: false })
            await federation.WaitForCheckpointAsync();
        CallerReport[] reports = [lead, during, await callers.AskAsync<CallerReport>()];
        var step = await federation.TakeLongestStepAsync();
        _baseline = await MeasureAsync(window / 2);

        await Console.Error.WriteLineAsync(
            $"{before.Rate:F0}, {during.Rate:F0} and {_baseline.Rate:F0} calls/s before, during and after. Longest step: {step.Cause}"
        );
        return new(
            executed,
            during.Rate / Math.Max(before.Rate, _baseline.Rate),
            reports.Sum(static report => report.Failed) + _baseline.Failed,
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
