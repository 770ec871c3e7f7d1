using OrleansPbft.Node;
using OrleansPbft.Simulator.Cluster;
using OrleansPbft.Simulator.Storage;

namespace OrleansPbft.Simulator;

/// <summary>Draws the parts of a plan that concern journals and their disks.</summary>
internal sealed class DiskPlanGenerator
{
    private readonly Prng _conditions;
    private readonly Prng _damage;
    private readonly Prng _crashes;

    public DiskPlanGenerator(Prng random)
    {
        _conditions = random.Fork();
        _damage = random.Fork();
        _crashes = random.Fork();
    }

    /// <summary>Draws the journal settings. Segments are small, so that even a short run fills many of them.</summary>
    public DiskConditions DrawConditions() =>
        new()
        {
            SegmentBytes = _conditions.Pick(8 << 10, 8 << 10, 16 << 10, 64 << 10),
            MinSnapshotLogBytes = _conditions.Pick(0, 0, 4 << 10, 40 << 10),
        };

    /// <summary>
    /// In some runs one replica's disk is damaged. It counts as a faulty replica, in addition to the others or instead
    /// of one.
    /// </summary>
    public void DrawDamage(SortedDictionary<ReplicaId, FaultKind> faults, ClusterSize cluster)
    {
        var isWanted = _damage.Chance(300);
        var replica = new ReplicaId(_damage.Between(0, cluster.Replicas - 1));
        if (!isWanted || cluster.MaxFaulty == 0)
            return;
        if (faults.Count < cluster.MaxFaulty || faults.ContainsKey(replica))
            faults[replica] = FaultKind.DamagedDisk;
        else
            faults[faults.First().Key] = FaultKind.DamagedDisk;
    }

    /// <summary>
    /// Draws crashes of one, some or all replicas, during a disk operation or right after a state transfer or repair.
    /// </summary>
    public IEnumerable<Incident> DrawCrashes(ClusterSize cluster, TimeSpan safetyPhase)
    {
        var every = Math.Max(1, (int)(safetyPhase.TotalSeconds / 3));
        for (var i = _crashes.Pick(1, 2, 4, 8) * every; i > 0; i--)
        {
            var some = ReplicaSet.Empty;
            for (var k = _crashes.Between(0, cluster.Replicas - 1); k > 0; k--)
                some = some.With(new(_crashes.Between(0, cluster.Replicas - 1)));
            yield return new PowerLost(
                _crashes.Between(TimeSpan.Zero, safetyPhase),
                _crashes.Between(TimeSpan.FromMilliseconds(10), TimeSpan.FromMilliseconds(_crashes.Pick(200, 1500))),
                new(_crashes.Between(0, cluster.Replicas - 1)),
                _crashes.Pick(ReplicaSet.Empty, ReplicaSet.Empty, some, cluster.All),
                _crashes.Between(0, _crashes.Pick(12, 60)),
                _crashes.Chance(500),
                _crashes.Pick<CrashOutcome>(
                    CrashOutcome.Torn,
                    CrashOutcome.Torn,
                    CrashOutcome.Lost,
                    CrashOutcome.Kept,
                    CrashOutcome.NamesOnly,
                    CrashOutcome.Killed
                ),
                _crashes.Chance(300) ? _crashes.Between(0, 12) : null
            );
        }

        for (var i = _crashes.Between(0, 3); i > 0; i--)
        {
            yield return new CrashAfterReport(
                _crashes.Between(TimeSpan.Zero, safetyPhase / 2),
                _crashes.Between(TimeSpan.FromMilliseconds(10), TimeSpan.FromMilliseconds(200)),
                _crashes.Pick(ReplicaSet.Empty, cluster.All)
            );
        }
    }
}
