namespace OrleansPbft.Simulator.Tests.Durable;

/// <summary>What a replica has reported as fetched or repaired is on its disk, even if all replicas crash right then.</summary>
public sealed class CrashAfterReportTests
{
    private static readonly TimeSpan Down = TimeSpan.FromMilliseconds(50);

    /// <summary>The cluster is idle by then, so no later checkpoint saves the rows.</summary>
    [Theory]
    [InlineData(0)]
    [InlineData(50)]
    public void A_repair_survives_a_crash_of_all_replicas(int downMilliseconds)
    {
        var report = Run(
            new RowsSpoiled(TimeSpan.FromSeconds(2), TimeSpan.FromMilliseconds(downMilliseconds), new(1), 1000)
        );

        Assert.Equal((1, 1), (report[Occurrence.RangesRepaired], report[Occurrence.AllCrashedAfterReport]));
    }

    [Fact]
    public void A_transfer_survives_a_crash_of_all_replicas()
    {
        var report = Run(new Outage(TimeSpan.Zero, TimeSpan.FromSeconds(2), ReplicaSet.Empty.With(new(1))));

        Assert.Equal((1, 1), (report[Occurrence.TransfersCompleted], report[Occurrence.AllCrashedAfterReport]));
    }

    private static SimulationReport Run(Incident incident) =>
        SimulationRun.Execute(
            CrashScenario.Plan with
            {
                SpreadsRequests = false,
                SafetyPhase = TimeSpan.FromSeconds(5),
                Incidents = [(0, incident), (1, new CrashAfterReport(TimeSpan.Zero, Down, new ClusterSize(4).All))],
            }
        );
}
