using OrleansPbft.Simulator.Cluster;

namespace OrleansPbft.Simulator.Tests;

/// <summary>Plans are drawn, changed, written and read again.</summary>
public sealed class PlanTests
{
    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    [Fact]
    public void A_plan_round_trips()
    {
        var changes = new PlanChanges
        {
            Replicas = 7,
            Clients = 2,
            FaultyClients = 0,
            Requests = 3,
            DropPerMille = 0,
            HasSteadyLinks = true,
            Milliseconds = 700,
            Faults = "3:Silent+5:Wrong",
            Incidents = "none",
        };
        var plan = SimulationPlan.Draw(48, changes);

        Assert.Equal(
            "seed=48,replicas=7,ms=700,clients=2,faulty-clients=0,requests=3,drop=0,steady=1,faults=3:Silent+5:Wrong,keep=none",
            plan.Argument
        );
        Assert.Equal(plan.ToString(), SimulationPlan.Parse(plan.Argument).ToString());
        Assert.Equal(changes, SimulationPlan.Parse(plan.Argument).Changes);
        Assert.Equal([FaultKind.Silent, FaultKind.Wrong], plan.Faults.Values);
        Assert.Equal("seed=48", SimulationPlan.Draw(48).Argument);
    }

    [Theory]
    [InlineData("Forge", true)]
    [InlineData("Corrupt", true)]
    [InlineData("Silent", false)]
    public void A_plan_is_signed_if_only_that_reveals_its_fault(string fault, bool isSigned) =>
        Assert.Equal(isSigned, SimulationPlan.Parse($"seed=1,replicas=4,plain=1,faults=3:{fault}").IsSigned);

    [Theory]
    [InlineData("clients=2", "begins with seed=")]
    [InlineData("seed=x", "begins with seed=")]
    [InlineData("seed=1,colour=2", "'colour=2' is not part of a plan")]
    [InlineData("seed=1,clients=0", "'0' is not a number from 1 to 64")]
    [InlineData("seed=1,replicas=3", "A cluster of 3 tolerates nothing")]
    [InlineData("seed=1,replicas=4,faults=9:Silent", "'9:Silent' is not a fault")]
    [InlineData("seed=1,replicas=4,faults=1:Sleepy", "'1:Sleepy' is not a fault")]
    [InlineData("seed=1,steady=2", "'2' is neither 0 nor 1")]
    [InlineData("seed=1,replicas=4,byzantine=5", "5 of 4 replicas cannot be faulty")]
    public void An_invalid_plan_is_refused_with_the_reason(string argument, string reason) =>
        Assert.Contains(
            reason,
            Assert.Throws<ArgumentException>(() => SimulationPlan.Parse(argument)).Message,
            StringComparison.Ordinal
        );

    [Fact]
    public void A_change_to_a_plan_leaves_everything_else_as_drawn()
    {
        for (var seed = 0UL; seed < 50; seed++)
        {
            var drawn = SimulationPlan.Draw(seed);
            var changed = SimulationPlan.Draw(
                seed,
                new()
                {
                    RequestsAfterHealing = 1,
                    FaultyClients = 0,
                    DropPerMille = 0,
                    InFlight = 1,
                }
            );

            Assert.Equal($"{drawn.Options}", $"{changed.Options}");
            Assert.Equal(
                drawn.Incidents.Select(static incident => $"{incident}"),
                changed.Incidents.Select(static incident => $"{incident}")
            );
            Assert.Equal(drawn.Faults, changed.Faults);
            Assert.Equal(
                (drawn.SafetyPhase, drawn.FaultsBegin, drawn.MaxValueBytes),
                (changed.SafetyPhase, changed.FaultsBegin, changed.MaxValueBytes)
            );
            Assert.Equal(drawn.Conditions with { DropPerMille = 0 }, changed.Conditions);
        }
    }

    [Fact]
    public void Seeds_draw_no_options_that_contradict_each_other()
    {
        for (var seed = 0UL; seed < 500; seed++)
            Assert.Empty(SimulationPlan.Draw(seed).Options.Problems());
    }

    /// <summary>
    /// Shrinking keeps only what the failure needs. Here a machine breaks if replica 2 lies and a client sends three
    /// requests.
    /// </summary>
    [Fact]
    public void A_failing_plan_shrinks_to_the_parts_that_cause_the_failure()
    {
        var failing = SimulationPlan.Draw(
            11,
            new()
            {
                Replicas = 7,
                Faults = "2:Lie+5:Silent",
                Clients = 5,
                Requests = 30,
            }
        );

        var runs = 0;
        var smallest = PlanShrinker.Shrink(failing, Broken, maxRuns: 500, CancellationToken.None);

        Assert.Equal("2:Lie", smallest.Changes.Faults);
        Assert.Equal(
            (1, 3, 0, 0),
            (smallest.Clients, smallest.RequestsPerClient, smallest.RequestsAfterHealing, smallest.FaultyClients)
        );
        Assert.Empty(smallest.Incidents);
        Assert.Equal((0, 0), (smallest.Conditions.DropPerMille, smallest.Conditions.DuplicatePerMille));
        Assert.Equal("Agreement", Broken(SimulationPlan.Parse(smallest.Argument)));
        Assert.InRange(runs, 2, 500);

        string? Broken(SimulationPlan plan)
        {
            runs++;
            if (plan.Faults.GetValueOrDefault(new ReplicaId(2)) != FaultKind.Lie)
                return null;
            return plan.RequestsPerClient >= 3 ? "Agreement" : "Liveness"; // another property means another failure
        }
    }

    [Fact]
    public void A_plan_that_does_not_fail_is_left_alone()
    {
        var plan = SimulationPlan.Draw(11);

        Assert.Same(plan, PlanShrinker.Shrink(plan, static _ => null, maxRuns: 10, CancellationToken.None));
    }

    /// <summary>
    /// More Byzantine replicas than f are detected, and the smaller plan that is printed fails like the large one.
    /// </summary>
    [Fact]
    [Trait("Category", "Nightly")]
    [Trait("Category", "Sweep")]
    public void Two_Byzantine_replicas_among_four_replicas_are_detected_by_the_checkers()
    {
        var sweep = SimulationSweep.Run(1, 20, new() { Replicas = 4, Byzantine = 2 }, jobs: 2, static _ => { }, Stop);
        Assert.NotEmpty(sweep.Failures);

        var failing = sweep.Failures[0].Plan;
        var property = Assert.Throws<SimulationFailedException>(() => SimulationRun.Execute(failing)).Property;
        var smallest = PlanShrinker.Shrink(failing, maxRuns: 60, Stop);

        Assert.NotEqual(failing.Argument, smallest.Argument);
        Assert.Equal(
            property,
            Assert
                .Throws<SimulationFailedException>(() => SimulationRun.Execute(SimulationPlan.Parse(smallest.Argument)))
                .Property
        );
    }

    [Fact]
    [Trait("Category", "Nightly")]
    [Trait("Category", "Sweep")]
    public void A_sweep_finds_the_same_failures_with_any_number_of_jobs()
    {
        var one = SimulationSweep.Run(1, 12, new() { Replicas = 4, Byzantine = 2 }, jobs: 1, static _ => { }, Stop);
        var told = new List<SweepProgress>();
        var four = SimulationSweep.Run(1, 12, new() { Replicas = 4, Byzantine = 2 }, jobs: 4, told.Add, Stop);

        Assert.Equal(one.Report, four.Report);
        Assert.Equal(
            one.Failures.Select(static failure => failure.Message),
            four.Failures.Select(static failure => failure.Message)
        );
        Assert.Equal(12, told.Count);
        Assert.Equal(new(12, 12, four.Failures.Count, four.Failures[0].Plan.Seed), told[^1]);
    }

    [Fact]
    public void A_cancelled_sweep_reports_how_many_runs_it_finished()
    {
        using var ended = new CancellationTokenSource();

        var sweep = SimulationSweep.Run(1, 1000, PlanChanges.None, jobs: 1, _ => ended.Cancel(), ended.Token);

        Assert.Equal((1, 1000), (sweep.Runs, sweep.Wanted));
    }

    [Theory]
    [InlineData(-50_000)]
    [InlineData(0)]
    [InlineData(33_333)]
    public void A_wake_up_by_a_drifting_clock_is_neither_early_nor_late(int drift)
    {
        var loop = new LoopOptions { ClockDriftPerMillion = drift, ClockOffset = TimeSpan.FromSeconds(-1.5) };
        for (var after = 1L; after < 100_000_000_000; after *= 7)
        {
            var shown = VirtualTime.Start.Plus(TimeSpan.FromMicroseconds(after));
            var real = loop.When(shown);

            Assert.True(loop.Shown(real) >= shown, "It is not woken too early, or it would be woken for ever.");
            Assert.True(loop.Shown(new(real.Microseconds - 2)) < shown, "Nor later than it must be.");
        }
    }

    [Fact]
    public void A_trace_shows_sent_messages_received_messages_and_actions()
    {
        var lines = new List<string>();
        var plan = SimulationPlan.Draw(
            5,
            new()
            {
                Replicas = 4,
                Faults = "none",
                Clients = 1,
                Requests = 2,
                FaultyClients = 0,
                IsPlain = true,
            }
        );

        var traced = SimulationRun.Execute(plan, lines.Add);

        Assert.Equal(SimulationRun.Execute(plan), traced); // tracing changes nothing
        Assert.Contains(lines, static line => line.Contains("→ all  PRE-PREPARE v0 n1", StringComparison.Ordinal));
        Assert.Contains(lines, static line => line.Contains("← 0  PRE-PREPARE v0 n1", StringComparison.Ordinal));
        Assert.Contains(lines, static line => line.Contains("committed v0 n1", StringComparison.Ordinal));
        Assert.Contains(lines, static line => line.Contains("c0 accepted c0/s1/1", StringComparison.Ordinal));
        Assert.Contains("-- the network is good from here on", lines);
    }
}
