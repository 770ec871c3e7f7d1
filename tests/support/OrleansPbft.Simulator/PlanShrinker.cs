namespace OrleansPbft.Simulator;

/// <summary>
/// Reduces a failing plan step by step while it still breaks the same property, to find a minimal reproduction.
/// </summary>
internal static class PlanShrinker
{
    /// <summary>Shrinks a plan by running smaller ones.</summary>
    /// <param name="failing">A plan that fails.</param>
    /// <param name="maxRuns">How many runs it may take.</param>
    /// <param name="cancellationToken">Ends the search early. The smallest plan found so far is returned.</param>
    /// <returns>
    /// The smallest plan found that breaks the same property, or <paramref name="failing"/> itself if it does not fail.
    /// </returns>
    public static SimulationPlan Shrink(
        SimulationPlan failing,
        int maxRuns,
        CancellationToken cancellationToken = default
    ) => Shrink(failing, BrokenProperty, maxRuns, cancellationToken);

    /// <summary>Shrinks a plan with a custom definition of failure.</summary>
    /// <param name="failing">A plan that fails.</param>
    /// <param name="broken">Returns the property that a plan breaks; null for none.</param>
    /// <param name="maxRuns">How often <paramref name="broken"/> may be called.</param>
    /// <param name="cancellationToken">Ends the search early. The smallest plan found so far is returned.</param>
    internal static SimulationPlan Shrink(
        SimulationPlan failing,
        Func<SimulationPlan, string?> broken,
        int maxRuns,
        CancellationToken cancellationToken
    )
    {
        var runs = 1;
        if (broken(failing) is not { } property)
            return failing;
        var smallest = failing;
        var progress = true;
        while (progress)
        {
            progress = false;
            foreach (var reduce in Reductions)
            {
                // A reduction is repeated as long as it works. Each tries its largest step first.
                var works = true;
                while (works)
                {
                    works = false;
                    foreach (var changes in reduce(smallest))
                    {
                        if (runs++ >= maxRuns || cancellationToken.IsCancellationRequested)
                            return smallest;
                        var smaller = SimulationPlan.Draw(smallest.Seed, changes);
                        if (broken(smaller) != property)
                            continue;
                        smallest = smaller;
                        works = true;
                        progress = true;
                        break;
                    }
                }
            }
        }

        return smallest;
    }

    /// <summary>The name of the property that a run of the plan breaks; null if it breaks none.</summary>
    private static string? BrokenProperty(SimulationPlan plan)
    {
        try
        {
            SimulationRun.Execute(plan);
            return null;
        }
        catch (SimulationFailedException failure)
        {
            return failure.Property;
        }
    }

    private static IReadOnlyList<Func<SimulationPlan, IEnumerable<PlanChanges>>> Reductions { get; } =
    [
        static plan => plan.DiskLoss is null ? [] : [plan.Changes with { LosesDisk = false }],
        static plan =>
            plan is { IsSigned: true, Changes.IsPlain: not true } ? [plan.Changes with { IsPlain = true }] : [],
        static plan => Lower(plan.FaultyClients, 0).Select(count => plan.Changes with { FaultyClients = count }),
        static plan =>
            Fewer(plan.Incidents.Select(static incident => incident.Number))
                .Select(kept => plan.Changes with { Incidents = kept }),
        static plan =>
            Fewer(plan.Faults.Select(static fault => $"{fault.Key.Index}:{fault.Value}"))
                .Select(kept => plan.Changes with { Faults = kept }),
        static plan => Lower(plan.Clients, 1).Select(count => plan.Changes with { Clients = count }),
        static plan => Lower(plan.RequestsPerClient, 0).Select(count => plan.Changes with { Requests = count }),
        static plan =>
            Lower(plan.RequestsAfterHealing, 0).Select(count => plan.Changes with { RequestsAfterHealing = count }),
        static plan => Lower(plan.MaxOperationsPerRequest, 1).Select(count => plan.Changes with { Bundle = count }),
        static plan => Lower(plan.ReadsPerMille, 0).Select(rate => plan.Changes with { ReadsPerMille = rate }),
        static plan => Lower(plan.MaxInFlight, 1).Select(count => plan.Changes with { InFlight = count }),
        static plan => Lower(plan.Conditions.DropPerMille, 0).Select(rate => plan.Changes with { DropPerMille = rate }),
        static plan =>
            Lower(plan.Conditions.DuplicatePerMille, 0).Select(rate => plan.Changes with { DuplicatePerMille = rate }),
        static plan => Lower(plan.Conditions.TailPerMille, 0).Select(rate => plan.Changes with { TailPerMille = rate }),
        static plan =>
            plan.Conditions.MaxDelay > plan.Conditions.MinDelay ? [plan.Changes with { HasSteadyLinks = true }] : [],
        static plan => plan.Changes.HasEqualClocks == true ? [] : [plan.Changes with { HasEqualClocks = true }],
        static plan =>
            Lower((int)plan.SafetyPhase.TotalMilliseconds, 100, atMost: 6)
                .Select(span => plan.Changes with { Milliseconds = span }),
    ];

    /// <summary>Tries the smallest value first, then smaller and smaller steps down.</summary>
    private static IEnumerable<int> Lower(int value, int least, int atMost = 4)
    {
        for (var step = value - least; step > 0 && atMost-- > 0; step /= 2)
            yield return value - step;
    }

    /// <summary>Tries no parts, then either half, then all but one.</summary>
    private static IEnumerable<string> Fewer<T>(IEnumerable<T> all)
    {
        var parts = all.ToList();
        if (parts.Count == 0)
            yield break;
        yield return PlanChanges.ListFrom<T>([]);
        if (parts.Count > 3)
        {
            yield return PlanChanges.ListFrom(parts.Take(parts.Count / 2));
            yield return PlanChanges.ListFrom(parts.Skip(parts.Count / 2));
        }

        for (var i = 0; i < parts.Count && parts.Count > 1; i++)
            yield return PlanChanges.ListFrom(parts.Where((_, k) => k != i));
    }
}
