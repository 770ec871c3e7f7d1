namespace OrleansPbft.Simulator;

/// <summary>The progress of a sweep.</summary>
/// <param name="Done">Runs that have ended.</param>
/// <param name="Total">Runs in all.</param>
/// <param name="Failed">Runs that broke a property.</param>
/// <param name="FailedSeed">The lowest seed of those, so that it is known even if the sweep never ends.</param>
internal readonly record struct SweepProgress(long Done, long Total, long Failed, ulong? FailedSeed = null);

/// <summary>A run of a sweep that broke a property.</summary>
/// <param name="Plan">Its plan.</param>
/// <param name="Message">What went wrong, in one line.</param>
internal sealed record SweepFailure(SimulationPlan Plan, string Message);

/// <summary>
/// Runs many seeds, several at a time. Each run uses one thread. The results do not depend on how many run at a time.
/// </summary>
internal sealed class SimulationSweep
{
    private SimulationSweep(long runs, long wanted, SimulationReport report, IReadOnlyList<SweepFailure> failures)
    {
        Runs = runs;
        Wanted = wanted;
        Report = report;
        Failures = failures;
    }

    /// <summary>How many runs ended.</summary>
    public long Runs { get; }

    /// <summary>
    /// How many runs there should have been. More than <see cref="Runs"/> if the sweep was cancelled.
    /// </summary>
    public long Wanted { get; }

    /// <summary>What happened in all runs that broke no property.</summary>
    public SimulationReport Report { get; }

    /// <summary>The runs that broke a property, ordered by seed.</summary>
    public IReadOnlyList<SweepFailure> Failures { get; }

    /// <summary>Runs the seeds <paramref name="first"/> to <paramref name="last"/>.</summary>
    /// <param name="first">The first seed.</param>
    /// <param name="last">The last seed. It must not be below the first.</param>
    /// <param name="changes">Values that replace drawn ones in all plans.</param>
    /// <param name="jobs">How many runs at a time, 1 or more.</param>
    /// <param name="onProgress">Called after each run, never twice at the same time.</param>
    /// <param name="cancellationToken">Ends the sweep early, with the results so far.</param>
    /// <exception cref="ArgumentException">The changes contradict each other.</exception>
    public static SimulationSweep Run(
        ulong first,
        ulong last,
        PlanChanges changes,
        int jobs,
        Action<SweepProgress> onProgress,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(onProgress);
        ArgumentOutOfRangeException.ThrowIfLessThan(last, first);
        ArgumentOutOfRangeException.ThrowIfLessThan(jobs, 1);
        SimulationPlan.Draw(first, changes); // throws if the changes are wrong, as they are then wrong for all seeds

        var report = new SimulationReport();
        var failures = new SortedDictionary<ulong, SweepFailure>();
        var total = checked((long)(last - first + 1));
        var done = 0L;
        var gate = new Lock();
        Parallel.For(0, total, new() { MaxDegreeOfParallelism = jobs }, (i, loop) =>
        {
            if (cancellationToken.IsCancellationRequested)
            {
                loop.Stop();
                return;
            }

            var plan = SimulationPlan.Draw(first + (ulong)i, changes);
            SimulationReport? run = null;
            SimulationFailedException? failure = null;
            try
            {
                run = SimulationRun.Execute(plan);
            }
            catch (SimulationFailedException broken)
            {
                failure = broken;
            }

            lock (gate)
            {
                if (run is not null)
                    report.Add(run);
                if (failure is not null)
                    failures.Add(plan.Seed, new(plan, failure.InnerException?.Message ?? failure.Message));
                onProgress(new(++done, total, failures.Count, failures.Count > 0 ? failures.Keys.First() : null));
            }
        });
        return new(done, total, report, [.. failures.Values]);
    }
}
