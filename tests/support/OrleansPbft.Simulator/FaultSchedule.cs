using OrleansPbft.Core;
using OrleansPbft.Node;
using OrleansPbft.Services;
using OrleansPbft.Simulator.Cluster;
using OrleansPbft.Simulator.Network;
using OrleansPbft.Simulator.Tracing;

namespace OrleansPbft.Simulator;

/// <summary>Lets the faults and incidents of a plan begin and end.</summary>
internal sealed class FaultSchedule(
    SimulationPlan plan,
    SimulatedCluster cluster,
    RandomLinks links,
    IReadOnlyList<SimulatedClient> clients,
    Prng sharedRandom,
    TraceObserver? trace
)
{
    private readonly VirtualTime _time = cluster.Time;
    private readonly SimulationReport _report = cluster.Report;
    private readonly DiskFaults _disks = new(plan, cluster, line => trace?.Note(line));
    private readonly Prng _rot = new(plan.Seed ^ 0x2077_E9A6);
    private readonly Queue<CrashAfterReport> _awaitingReports = [];
    private bool _isCorrupted; // true once the plan's DiskLoss has corrupted its replica's state

    /// <summary>The replicas that the plan never makes faulty.</summary>
    public IEnumerable<SimulatedReplica> Correct => cluster.Replicas.Where(replica => !plan.IsFaulty(replica.Id));

    /// <summary>Schedules the beginning of each fault and incident.</summary>
    public void Start()
    {
        foreach (var (id, kind) in plan.Faults)
        {
            var replica = cluster.Replicas[id.Index];
            var random = sharedRandom.Fork();
            if (plan.DiskLoss?.HeldBack == id)
                SpoilAfterReturn(replica, kind, random);
            else
                _time.After(plan.FaultsBegin, () => Spoil(replica, kind, random));
        }

        foreach (var replica in Correct)
            replica.OnStateReported = () => OnStateReported(replica.Id);

        if (plan.DiskLoss is { } loss)
            _time.After(loss.At, () => SetBack(loss));

        foreach (var (_, incident) in plan.Incidents)
            _time.After(incident.At, () => Begin(incident));
    }

    /// <summary>Ends the safety phase: links and disks work, and all correct replicas are up.</summary>
    public void Heal()
    {
        links.Heal();
        _disks.End();
        _awaitingReports.Clear();
        foreach (var replica in Correct)
            Restart(replica);
    }

    private void Begin(Incident incident)
    {
        trace?.Note($"-- begins: {incident}");
        switch (incident)
        {
            case PowerLost lost:
                _disks.Begin(lost);
                break;
            case CrashAfterReport crash:
                _awaitingReports.Enqueue(crash);
                break;
            case Outage outage:
                if (outage.Replicas == plan.Options.Cluster.All)
                    _report.Count(Occurrence.AllRestarted);
                TakeDown(outage.Replicas, outage.For);
                break;
            case PrimaryLost { Notice: { } notice } lost:
                var resigning = cluster.Replicas[Primary.Index];
                resigning.Resign();
                _time.After(notice, () => Lose(resigning.Id, lost));
                break;
            case PrimaryLost lost:
                Lose(Primary, lost);
                break;
            case RowsSpoiled spoiled:
                SpoilRows(spoiled);
                break;
            case Pause:
                _report.Count(Occurrence.ProcessesPaused); // LoopOptions.Pauses applies the pause
                break;
            case ClockSet:
                _report.Count(Occurrence.ClocksSet); // LoopOptions.ClocksSet applies the change
                break;
            default:
                CutOff(incident);
                break;
        }
    }

    /// <summary>
    /// Makes a replica's state corrupt, or deletes everything that it ever wrote and restarts it on an empty disk.
    /// </summary>
    private void SetBack(DiskLoss loss)
    {
        var replica = cluster.Replicas[loss.Replica.Index];
        trace?.Note($"-- begins: {loss}");
        if (loss.IsCorruption)
        {
            replica.Service.Corrupt();
            _isCorrupted = true;
            AwaitReturn(loss, replica);
            return;
        }

        _report.Count(Occurrence.DisksLost);
        if (!replica.IsCrashed)
            replica.Crash();
        replica.Disk.Lose();
        _time.After(loss.For, () => Restart(replica));
    }

    /// <summary>
    /// Damages rows of a correct replica. Skipped if the plan has a <see cref="DiskLoss"/>, because then no correct
    /// replica might have an intact copy of the rows.
    /// </summary>
    private void SpoilRows(RowsSpoiled incident)
    {
        var replica = cluster.Replicas[incident.Replica.Index];
        if (replica.IsCrashed || plan.IsFaulty(replica.Id) || plan.DiskLoss is not null)
            return;

        replica.SpoilRows(incident.PerMille, _rot);
        if (incident.For > TimeSpan.Zero)
            TakeDown(ReplicaSet.Empty.With(replica.Id), incident.For);
    }

    private void OnStateReported(ReplicaId replica)
    {
        if (!_awaitingReports.TryDequeue(out var crash))
            return;
        _report.Count(crash.With.Count == 0 ? Occurrence.CrashedAfterReport : Occurrence.AllCrashedAfterReport);
        _time.After(TimeSpan.Zero, () => TakeDown(crash.With.With(replica), crash.For));
    }

    private void AwaitReturn(DiskLoss loss, SimulatedReplica replica)
    {
        if (!HasReturned)
        {
            _time.After(TimeSpan.FromMilliseconds(1), () => AwaitReturn(loss, replica));
            return;
        }

        _report.Count(Occurrence.StatesRepaired);
        if (loss.DownAgain is not { } after)
            return;
        _report.Count(Occurrence.CrashedAfterReturn);
        _time.After(after, () => TakeDown(ReplicaSet.Empty.With(replica.Id), loss.For));
    }

    /// <summary>
    /// Starts a fault only after the replica with the corrupt state has been repaired, so that at most f replicas are
    /// faulty at a time. From then on the cluster needs the repaired replica's votes.
    /// </summary>
    private void SpoilAfterReturn(SimulatedReplica replica, FaultKind kind, Prng random)
    {
        if (HasReturned)
        {
            _report.Count(Occurrence.FaultyAfterReturn);
            Spoil(replica, kind, random);
        }
        else
        {
            _time.After(TimeSpan.FromMilliseconds(5), () => SpoilAfterReturn(replica, kind, random));
        }
    }

    /// <summary>
    /// True if the plan corrupts no state, or if the corrupted replica is repaired, running and has finished writing to
    /// its disk, so that a crash cannot undo the repair.
    /// </summary>
    public bool HasReturned =>
        plan.DiskLoss is not { IsCorruption: true } loss
        || (
            _isCorrupted
            && cluster.Replicas[loss.Replica.Index]
                is { IsCrashed: false, IsFlushing: false, Disk.IsWriting: false, Service.IsCorrupted: false } replica
            && replica.Machine.Condition != ReplicaCondition.Diverged
        );

    private void Lose(ReplicaId primary, PrimaryLost lost)
    {
        if (_time.Elapsed > plan.SafetyPhase)
            return;
        _report.Count(Occurrence.PrimaryTakenAway);
        var gone = ReplicaSet.Empty.With(primary);
        if (lost.GoesDown)
            TakeDown(gone, lost.For);
        else
            CutOff(new Partition(lost.At, lost.For, gone));
        if (!lost.IsNoticed)
            return;
        foreach (var replica in cluster.Replicas)
            _time.After(sharedRandom.Between(TimeSpan.Zero, lost.For), () => replica.OnGone(primary));
        foreach (var client in clients)
        {
            client.OnLost(gone);
            _time.After(lost.For, () => client.OnLost(ReplicaSet.Empty));
        }
    }

    private void CutOff(Incident incident)
    {
        links.Begin(incident);
        _time.After(incident.For, () => links.End(incident));
    }

    /// <summary>The primary of the latest view that any correct replica is in.</summary>
    private ReplicaId Primary => plan.Options.Cluster.PrimaryOf(Correct.Max(static replica => replica.Machine.View));

    /// <summary>Crashes those of the replicas that are up and not faulty.</summary>
    private void TakeDown(ReplicaSet replicas, TimeSpan span)
    {
        foreach (var id in replicas)
        {
            var replica = cluster.Replicas[id.Index];
            if (replica.IsCrashed || plan.Faults.ContainsKey(id))
                continue;
            replica.Crash();
            _time.After(span, () => Restart(replica));
        }
    }

    private void Restart(SimulatedReplica replica)
    {
        if (!replica.IsCrashed)
            return;
        if (plan.Faults.Count == plan.Options.Cluster.MaxFaulty && plan.Faults.Count > 0)
            _report.Count(Occurrence.RestartsBesideFaulty);
        replica.Restart();
    }

    private void Spoil(SimulatedReplica replica, FaultKind kind, Prng random)
    {
        trace?.Note($"-- {replica.Id} is from here on: {kind}");
        switch (kind)
        {
            case FaultKind.CrashStop:
                CrashWhenBusy(replica, random.Between(1, 200));
                break;
            case FaultKind.CorruptState:
                replica.Service.Corrupt();
                break;
            case FaultKind.OrderTwice:
                replica.OrdersAgain = random;
                break;
            case FaultKind.Twins:
                AddTwin(replica, random);
                break;
            case FaultKind.DamagedDisk:
                _time.After(random.Between(TimeSpan.Zero, plan.SafetyPhase / 2), () => _disks.Damage(replica, random));
                break;
            case FaultKind.ClockFarOff:
                break; // its clock is wrong from the start
            default:
                replica.Behaviour = Misbehaviour.Of(kind, replica.Id, cluster, random);
                break;
        }
    }

    /// <summary>Starts a replica a second time, from what is on its disk, and divides the other nodes
    /// between the two. The division changes now and then.</summary>
    private void AddTwin(SimulatedReplica replica, Prng random)
    {
        var sides = random.Next();
        var twin = cluster.AddTwin(
            replica.Id,
            static () => new KeyValueStore(),
            plan.Loops[replica.Id.Index],
            address => ((sides >> (address % 64)) & 1) == 0
        );
        twin.Resume();
        Deal();

        void Deal()
        {
            sides = random.Next();
            _time.After(random.Between(TimeSpan.FromMilliseconds(50), TimeSpan.FromSeconds(2)), Deal);
        }
    }

    /// <summary>Crashes a replica at a moment when it is writing to its disk, if there is one soon.</summary>
    private void CrashWhenBusy(SimulatedReplica replica, int attempts)
    {
        if (replica.IsFlushing || attempts == 0)
            replica.Crash();
        else
            _time.After(TimeSpan.FromMicroseconds(500), () => CrashWhenBusy(replica, attempts - 1));
    }
}
