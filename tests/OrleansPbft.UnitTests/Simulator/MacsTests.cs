namespace OrleansPbft.Simulator.Tests;

/// <summary>
/// The same properties with real signatures and MACs on every envelope, with and without session keys, and the
/// possible attacks on MACs.
/// </summary>
[Trait("Category", "Sweep")]
public sealed class MacsTests(ITestOutputHelper output)
{
    [Trait("Category", "Nightly")]
    [Theory]
    [InlineData(true, 60)]
    [InlineData(false, 20)]
    public void Many_seeds_keep_every_property_with_real_authentication(bool hasMacs, int seeds)
    {
        var reports = new SimulationReport[seeds];

        // Without a limit, the loop takes every thread that the pool adds, and asynchronous tests starve.
        Parallel.For(0, seeds, new() { MaxDegreeOfParallelism = Environment.ProcessorCount }, i =>
            reports[i] = SimulationRun.Execute(SimulationPlan.Draw((ulong)i, new() { HasMacs = hasMacs }))
        );

        var total = new SimulationReport();
        foreach (var report in reports)
            total.Add(report);
        output.WriteLine(total.ToString());
        Assert.Equal(hasMacs ? seeds : 0, total[Occurrence.RunsWithMacs]);
        Assert.True(total[Occurrence.RunsWithViewChange] > seeds / 4);
        if (!hasMacs)
            return;
        Assert.DoesNotContain(Enum.GetValues<Occurrence>(), occurrence =>
            SimulationReport.IsOfMacs(occurrence) && total[occurrence] == 0
        );
    }

    [Fact]
    [Trait("Category", "Long")]
    public void The_same_seed_gives_the_same_run_with_macs()
    {
        var plan = SimulationPlan.Parse("seed=4,macs=1");

        Assert.Equal(SimulationRun.Execute(plan), SimulationRun.Execute(plan));
        Assert.Equal("seed=4,macs=1", plan.Argument);
        Assert.Throws<ArgumentException>(static () => SimulationPlan.Parse("seed=4,macs=2"));
    }

    /// <summary>
    /// A primary makes proposals that only some replicas can authenticate, and a client helps it. No replica diverges,
    /// and all requests complete in the end.
    /// </summary>
    [Theory]
    [Trait("Category", "Nightly")]
    [InlineData(4)]
    [InlineData(7)]
    public void A_primary_that_spoils_requests_and_clients_that_spoil_macs_do_no_harm(int replicas)
    {
        var total = new SimulationReport();
        for (ulong seed = 1; seed <= 12; seed++)
        {
            total.Add(
                SimulationRun.Execute(
                    SimulationPlan.Draw(
                        seed,
                        new()
                        {
                            HasMacs = true,
                            Replicas = replicas,
                            Faults = "0:SpoilRequests",
                            FaultyClients = 1,
                            Clients = 2,
                            Requests = 10,
                        }
                    )
                )
            );
        }

        output.WriteLine(total.ToString());
        Assert.True(total[Occurrence.ActedSpoilRequests] > 0);
        Assert.True(total[Occurrence.ProposalsDoubted] > 0);
        Assert.True(total[Occurrence.ClientSpoiledMacs] > 0);
    }

    /// <summary>The big MAC attack alone: with correct replicas on a good network, no view changes.</summary>
    [Fact]
    [Trait("Category", "Nightly")]
    public void Spoiled_macs_alone_cause_no_view_change()
    {
        var total = new SimulationReport();
        for (ulong seed = 1; seed <= 8; seed++)
        {
            var plan = SimulationPlan.Draw(
                seed,
                new()
                {
                    HasMacs = true,
                    Replicas = 4,
                    Faults = "none",
                    Incidents = "none",
                    LosesDisk = false,
                    FaultyClients = 1,
                    Clients = 2,
                    Requests = 10,
                    DropPerMille = 0,
                    DuplicatePerMille = 0,
                    TailPerMille = 0,
                    HasSteadyLinks = true,
                    HasEqualClocks = true,
                }
            );
            total.Add(
                SimulationRun.Execute(plan with { Options = plan.Options with { PrimaryTerm = TimeSpan.FromDays(1) } })
            );
        }

        output.WriteLine(total.ToString());
        Assert.True(total[Occurrence.ClientSpoiledMacs] > 0);
        Assert.Equal(0, total[Occurrence.RunsWithViewChange]);
    }
}
