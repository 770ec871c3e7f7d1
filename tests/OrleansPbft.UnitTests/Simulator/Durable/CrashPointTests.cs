using System.Diagnostics;
using OrleansPbft.Simulator.Storage;

namespace OrleansPbft.Simulator.Tests.Durable;

/// <summary>
/// Durability on a whole cluster, at every write boundary of a replica's disk: before and after each write, each flush,
/// each change of a file name, and each flush of names. Unflushed data has every possible fate. No replica votes twice
/// differently, and nothing acknowledged is lost.
/// </summary>
[Trait("Category", "Nightly")]
[Trait("Category", "Sweep")]
public sealed class CrashPointTests(ITestOutputHelper output)
{
    private static readonly CrashOutcome[] Outcomes = Enum.GetValues<CrashOutcome>();

    /// <summary>
    /// True to test every crash outcome at every disk operation, which takes some minutes. By default, each operation
    /// is tested with only one replica and one outcome, which vary.
    /// </summary>
    private static bool WantsAll => Environment.GetEnvironmentVariable("PBFT_CRASH_POINTS") == "all";

    [Fact]
    public void The_crash_scenario_covers_checkpoints_and_a_view_change()
    {
        var report = SimulationRun.Execute(CrashScenario.Plan);

        Assert.True(report[Occurrence.CheckpointsStable] >= 12, $"{report}");
        Assert.True(report[Occurrence.RunsWithViewChange] == 1, $"{report}");
        Assert.Equal(0, report[Occurrence.Restarts]);
        Assert.Equal(4, report[Occurrence.FinalStatesCompared]);
        Assert.Equal(report, SimulationRun.Execute(CrashScenario.Plan));
    }

    [Fact]
    public void One_replica_crashes_at_every_operation_of_its_disk() => CrashEverywhere(static _ => ReplicaSet.Empty);

    /// <summary>The other replicas lose power at the same moment, whatever they are doing.</summary>
    [Fact]
    public void All_replicas_crash_at_every_operation_of_one_disk_and_nothing_acknowledged_is_lost() =>
        CrashEverywhere(static _ => ReplicaSet.FirstN(4));

    /// <summary>
    /// The replica and its neighbour crash. That is one more than f, so the cluster stops until one of them is back.
    /// </summary>
    [Fact]
    public void Two_replicas_crash_at_every_operation_of_one_disk() =>
        CrashEverywhere(static replica => ReplicaSet.Empty.With(new((replica + 1) % 4)));

    /// <summary>The replica crashes again while it starts, at each operation of its start and right after it.</summary>
    [Fact]
    public void A_replica_crashes_again_at_every_operation_of_its_restart()
    {
        var total = new SimulationReport();
        var gate = new Lock();
        Parallel.For(0, 4, replica =>
        {
            for (var operation = 10 + (7L * replica); operation < 110; operation += 20)
            {
                for (var again = 0L; again < 12; again++)
                {
                    var (isAfter, outcome) = (
                        (operation + again) % 2 == 0,
                        Outcomes[(replica + again) % Outcomes.Length]
                    );
                    var report = SimulationRun.Execute(
                        CrashScenario.WithCrash(
                            replica,
                            ReplicaSet.FirstN(4),
                            operation,
                            isAfter,
                            outcome,
                            again: again
                        )
                    );
                    lock (gate)
                        total.Add(report);
                }
            }
        });

        output.WriteLine(
            $"{total[Occurrence.PowerLost]} crashes, {total[Occurrence.PowerLostAgain]} more while starting again"
        );
        Assert.Equal(total[Occurrence.PowerLost], total[Occurrence.PowerLostAgain]);
        Assert.True(total[Occurrence.PowerLost] >= 200, $"{total}");
    }

    private void CrashEverywhere(Func<int, ReplicaSet> with)
    {
        var watch = Stopwatch.StartNew();
        var total = new SimulationReport();
        var gate = new Lock();
        var lengths = new long[4];
        Parallel.For(0, 4, replica =>
        {
            for (var reached = true; reached; lengths[replica]++)
            {
                reached = false;
                foreach (var (isAfter, outcome) in Points(replica, lengths[replica]))
                {
                    var report = SimulationRun.Execute(
                        CrashScenario.WithCrash(replica, with(replica), lengths[replica], isAfter, outcome)
                    );
                    reached |= report[Occurrence.PowerLost] > 0;
                    lock (gate)
                        total.Add(report);
                }
            }
        });

        output.WriteLine(
            $"operations: {string.Join(", ", lengths)}; {total[Occurrence.PowerLost]} crashes in {watch.Elapsed.TotalSeconds:F1} s"
        );
        output.WriteLine($"{total}");
        Assert.All(lengths, static length => Assert.InRange(length, 100, 1000));
        Assert.True(total[Occurrence.TornTailsCut] > 0, "no journal was torn");
        Assert.True(total[Occurrence.SnapshotsRecovered] > 0, "nobody started from a snapshot");
        Assert.True(
            total[Occurrence.VotesAccountedForAfterRestart] > 0,
            "nobody had to account for what it said before a restart"
        );
    }

    private static IEnumerable<(bool IsAfter, CrashOutcome Outcome)> Points(int replica, long operation)
    {
        if (WantsAll)
            return from isAfter in new[] { false, true } from outcome in Outcomes select (isAfter, outcome);
        return [((operation + replica) % 2 == 0, Outcomes[(operation + replica) / 2 % Outcomes.Length])];
    }
}
