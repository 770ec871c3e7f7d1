using System.Diagnostics;
using System.Globalization;
using System.Text;
using System.Text.Json.Nodes;

namespace OrleansPbft.Simulator.Commands;

/// <summary>Runs simulations, and shows their progress and results.</summary>
internal static class SimulateRun
{
    /// <summary>The most failing plans that are shown. The rest are only counted.</summary>
    private const int MaxShown = 5;

    private const int CountWidth = 40;

    private static readonly TimeSpan ShowEvery = TimeSpan.FromMilliseconds(250);

    /// <summary>Runs all seeds, and then makes the first failing plan smaller.</summary>
    public static CommandResult Sweep(SimulateOptions options, CommandIo io, CancellationToken cancelled)
    {
        var watch = Stopwatch.StartNew();
        var shown = TimeSpan.Zero;
        var sweep = SimulationSweep.Run(options.First, options.Last, options.Changes, options.Jobs, Show, cancelled);
        io.ShowProgress("");
        var smallest = sweep.Failures.Count > 0 && options.ShrinkRuns > 0 ? Shrink(sweep.Failures[0].Plan) : null;
        return Describe(
            sweep,
            smallest,
            watch.Elapsed,
            countsInLine: Math.Clamp((io.Columns - CountWidth) / CountWidth + 1, 1, 4)
        );

        void Show(SweepProgress progress)
        {
            if (watch.Elapsed - shown < ShowEvery && progress.Done < progress.Total)
                return;
            shown = watch.Elapsed;
            var rate = progress.Done / Math.Max(0.001, watch.Elapsed.TotalSeconds);
            var which = progress.FailedSeed is { } seed ? $" (seed {seed})" : "";
            io.ShowProgress(
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"{progress.Done:N0} of {progress.Total:N0} runs, {rate:N0} each second, {progress.Failed:N0} failed{which}"
                )
            );
        }

        SimulationPlan Shrink(SimulationPlan plan)
        {
            io.ShowProgress($"making seed {plan.Seed} smaller ...");
            var smaller = PlanShrinker.Shrink(plan, options.ShrinkRuns, cancelled);
            io.ShowProgress("");
            return smaller;
        }
    }

    /// <summary>Runs one plan, and writes what happens if there should be a trace.</summary>
    public static CommandResult One(SimulationPlan plan, SimulateOptions options, TextWriter trace)
    {
        if (options.Trace)
            trace.Write(plan.ToString());
        try
        {
            var report = SimulationRun.Execute(plan, options.Trace ? Write : null);
            return Result(plan, report, null);
        }
        catch (SimulationFailedException failure)
        {
            return Result(plan, null, failure.InnerException?.Message ?? failure.Message);
        }

        void Write(string line)
        {
            if (options.Shows(line))
                trace.WriteLine(line);
        }
    }

    private static CommandResult Result(SimulationPlan plan, SimulationReport? report, string? violation)
    {
        var json = new JsonObject
        {
            ["plan"] = plan.Argument,
            ["replay"] = plan.Replay,
            ["violation"] = violation,
            ["occurrences"] = report is null ? null : Occurrences(report),
        };
        return report is null
            ? new(Passed: false, $"{violation}\n{plan}replay: {plan.Replay}", json)
            : new(Passed: true, $"{plan}{report}every property holds", json);
    }

    private static CommandResult Describe(
        SimulationSweep sweep,
        SimulationPlan? smallest,
        TimeSpan elapsed,
        int countsInLine
    )
    {
        var report = sweep.Report;
        var missing = report.Missing;
        var json = new JsonObject
        {
            ["runs"] = sweep.Runs,
            ["wanted"] = sweep.Wanted,
            ["failed"] = sweep.Failures.Count,
            ["seconds"] = Math.Round(elapsed.TotalSeconds, 3),
            ["simulatedSeconds"] = Math.Round(report.Elapsed.TotalSeconds, 3),
            ["runsWithViewChange"] = report[Occurrence.RunsWithViewChange],
            ["runsWithTransfer"] = report[Occurrence.RunsWithTransfer],
            ["failures"] = new JsonArray([
                .. sweep.Failures.Select(static failure =>
                    (JsonNode)
                        new JsonObject
                        {
                            ["seed"] = failure.Plan.Seed,
                            ["violation"] = failure.Message,
                            ["replay"] = failure.Plan.Replay,
                        }
                ),
            ]),
            ["smallest"] = smallest?.Replay,
            ["occurrences"] = Occurrences(report),
            ["neverOccurred"] = new JsonArray([
                .. missing.Select(static occurrence => (JsonNode)occurrence.ToString()),
            ]),
        };

        var text = new StringBuilder();
        foreach (var failure in sweep.Failures.Take(MaxShown))
        {
            text.AppendLine(CultureInfo.InvariantCulture, $"seed {failure.Plan.Seed}: {failure.Message}");
            text.AppendLine(CultureInfo.InvariantCulture, $"  replay: {failure.Plan.Replay}");
        }

        if (sweep.Failures.Count > MaxShown)
            text.AppendLine(
                CultureInfo.InvariantCulture,
                $"... and {sweep.Failures.Count - MaxShown} more; --json lists them all"
            );
        if (smallest is not null)
        {
            text.AppendLine("the first failing plan, made smaller:");
            text.Append(smallest);
            text.AppendLine(CultureInfo.InvariantCulture, $"  replay: {smallest.Replay}");
        }

        foreach (var line in report.Expected.Where(occurrence => report[occurrence] > 0).Chunk(countsInLine))
        {
            text.AppendLine(
                string.Join(
                        "  ",
                        line.Select(occurrence =>
                            string.Create(
                                CultureInfo.InvariantCulture,
                                $"{occurrence, -26} {report[occurrence], 11:N0}"
                            )
                        )
                    )
                    .TrimEnd()
            );
        }

        if (missing.Count > 0)
            text.AppendLine(CultureInfo.InvariantCulture, $"never happened: {string.Join(", ", missing)}");
        if (sweep.Runs < sweep.Wanted)
            text.AppendLine(CultureInfo.InvariantCulture, $"stopped after {sweep.Runs} of {sweep.Wanted} runs");
        text.Append(
            CultureInfo.InvariantCulture,
            $"{sweep.Runs:N0} runs in {elapsed.TotalSeconds:F1} s, {sweep.Failures.Count:N0} failed: "
        );
        text.Append(
            CultureInfo.InvariantCulture,
            $"{report.Elapsed.TotalSeconds:N0} simulated seconds, {report[Occurrence.OperationsApplied]:N0} operations applied, "
        );
        text.Append(CultureInfo.InvariantCulture, $"view changes in {report[Occurrence.RunsWithViewChange]:N0} runs, ");
        text.Append(CultureInfo.InvariantCulture, $"state transfers in {report[Occurrence.RunsWithTransfer]:N0}, ");
        text.Append(
            CultureInfo.InvariantCulture,
            $"{missing.Count:N0} of {report.Expected.Count} kinds of events never happened"
        );
        return new(Passed: sweep.Failures.Count == 0 && sweep.Runs == sweep.Wanted, text.ToString(), json);
    }

    private static JsonObject Occurrences(SimulationReport report)
    {
        var occurrences = new JsonObject();
        foreach (var occurrence in Enum.GetValues<Occurrence>())
            occurrences[occurrence.ToString()] = report[occurrence];
        return occurrences;
    }
}
