using OrleansPbft.Core;
using OrleansPbft.Services;
using OrleansPbft.Simulation.Cluster;

namespace OrleansPbft.Simulation;

/// <content>Lets incidents and faults begin and end.</content>
internal sealed partial class SimulationRun
{
    private bool _isSetBack; // the replica of the plan's DiskLoss

    private void PlanFaults()
    {
        foreach (var (id, kind) in _plan.Faults)
        {
            var replica = _cluster.Replicas[id.Index];
            var random = _random.Fork();
            if (_plan.DiskLoss?.HeldBack == id)
                SpoilAfterReturn(replica, kind, random);
            else
                _time.After(_plan.FaultsBegin, () => Spoil(replica, kind, random));
        }

        if (_plan.DiskLoss is { } loss)
            _time.After(loss.At, () => SetBack(loss));

        foreach (var (_, incident) in _plan.Incidents)
            _time.After(incident.At, () => Begin(incident));
    }

    /// <summary>At random moments, checks that a correct replica could crash right then.</summary>
    private void PlanShadows(Prng random)
    {
        for (var i = random.Between(1, 4); i > 0; i--)
        {
            var replica = _cluster.Replicas[random.Between(0, _cluster.Replicas.Count - 1)];
            if (_plan.Faults.ContainsKey(replica.Id))
                continue;
            _time.After(random.Between(TimeSpan.Zero, _plan.SafetyPhase), () =>
            {
                if (!replica.IsCrashed)
                    _observer.Shadows.Check(replica, _time.Now);
            });
        }
    }

    private void Begin(Incident incident)
    {
        _trace?.Note($"-- begins: {incident}");
        switch (incident)
        {
            case PowerLost lost:
                _disks.Begin(lost);
                break;
            case Outage outage:
                if (outage.Replicas == _plan.Options.Cluster.All)
                    _report.Count(Occurrence.AllRestarted);
                TakeDown(outage.Replicas, outage.For);
                break;
            case PrimaryLost { Notice: { } notice } lost:
                var resigning = _cluster.Replicas[Primary.Index];
                resigning.Resign();
                _time.After(notice, () => Lose(resigning.Id, lost));
                break;
            case PrimaryLost lost:
                Lose(Primary, lost);
                break;
            case Pause:
                _report.Count(Occurrence.ProcessesPaused); // LoopOptions.Pauses does it
                break;
            case ClockSet:
                _report.Count(Occurrence.ClocksSet); // LoopOptions.ClocksSet does it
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
        var replica = _cluster.Replicas[loss.Replica.Index];
        _trace?.Note($"-- begins: {loss}");
        if (loss.IsRot)
        {
            replica.Service.Rot();
        }
        else
        {
            _report.Count(Occurrence.DisksLost);
            if (!replica.IsCrashed)
                replica.Crash();
            replica.Disk.Lose();
            _observer.Shadows.LostDisk(replica.Id);
            _time.After(loss.For, () => Restart(replica));
        }

        _isSetBack = true;
        AwaitReturn(loss, replica);
    }

    private void AwaitReturn(DiskLoss loss, SimulatedReplica replica)
    {
        if (!HasReturned)
        {
            _time.After(TimeSpan.FromMilliseconds(1), () => AwaitReturn(loss, replica));
            return;
        }

        if (loss.IsRot)
            _report.Count(Occurrence.StatesRepaired);
        if (loss.DownAgain is not { } after)
            return;
        _report.Count(Occurrence.CrashedAfterReturn);
        _time.After(after, () => TakeDown(ReplicaSet.Empty.With(replica.Id), loss.For));
    }

    /// <summary>
    /// While a replica is set back, f replicas are faulty. So the last fault waits until that replica takes part again.
    /// From then on its votes are needed.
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
    /// True if no replica still has to be set back or to return. It has returned when it takes part again and
    /// everything is on its disk, because it could still forget the rest.
    /// </summary>
    private bool HasReturned =>
        _plan.DiskLoss is not { } loss
        || (
            _isSetBack
            && _cluster.Replicas[loss.Replica.Index]
                is {
                    IsCrashed: false,
                    IsFlushing: false,
                    Disk.IsWriting: false,
                    Machine.IsRecovering: false,
                    Service.IsRotten: false
                } replica
            && replica.Machine.Condition != ReplicaCondition.Diverged
        );

    /// <summary>
    /// A learner needs traffic to take part again. So clients send requests until it does, and some more after that.
    /// </summary>
    /// <remarks>
    /// After a while there are pauses between the requests. A learner on a slower machine could never catch up with a
    /// load that does not end, and the protocol does not promise that it does.
    /// </remarks>
    private void AskUntilReturned(Instant patience)
    {
        var rounds = 0;
        for (
            var more = _plan.RequestsAfterHealing;
            more > 0 && _plan.DiskLoss is not null && OwesLiveness && _time.Now < patience;

        )
        {
            if (HasReturned)
                more--;
            foreach (var client in _clients)
                client.Submit(_workload.Draw(_plan.MaxOperationsPerRequest));
            while (!IsDone && _time.Now < patience)
                RunUntil(_time.Now.Plus(Afterwards), orUntilDone: true);
            if (++rounds > RoundsAtFullSpeed && !HasReturned)
                RunUntil(_time.Now.Plus(Breather), orUntilDone: false);
        }
    }

    private void Lose(ReplicaId primary, PrimaryLost lost)
    {
        if (_time.Elapsed > _plan.SafetyPhase)
            return;
        _report.Count(Occurrence.PrimaryTakenAway);
        var gone = ReplicaSet.Empty.With(primary);
        if (lost.GoesDown)
            TakeDown(gone, lost.For);
        else
            CutOff(new Partition(lost.At, lost.For, gone));
        if (!lost.IsNoticed)
            return;
        foreach (var replica in _cluster.Replicas)
            _time.After(_random.Between(TimeSpan.Zero, lost.For), () => replica.OnGone(primary));
        foreach (var client in _clients)
        {
            client.OnLost(gone);
            _time.After(lost.For, () => client.OnLost(ReplicaSet.Empty));
        }
    }

    private void CutOff(Incident incident)
    {
        _links.Begin(incident);
        _time.After(incident.For, () => _links.End(incident));
    }

    /// <summary>The primary of the latest view that any correct replica is in.</summary>
    private ReplicaId Primary => _plan.Options.Cluster.PrimaryOf(Correct.Max(static replica => replica.Machine.View));

    /// <summary>Crashes those of the replicas that are up and not faulty.</summary>
    private void TakeDown(ReplicaSet replicas, TimeSpan span)
    {
        foreach (var id in replicas)
        {
            var replica = _cluster.Replicas[id.Index];
            if (replica.IsCrashed || _plan.Faults.ContainsKey(id))
                continue;
            replica.Crash();
            _time.After(span, () => Restart(replica));
        }
    }

    private void Restart(SimulatedReplica replica)
    {
        if (!replica.IsCrashed)
            return;
        if (_plan.Faults.Count == _plan.Options.Cluster.MaxFaulty && _plan.Faults.Count > 0)
            _report.Count(Occurrence.RestartsBesideFaulty);
        replica.Restart();
    }

    private void Spoil(SimulatedReplica replica, FaultKind kind, Prng random)
    {
        _trace?.Note($"-- {replica.Id} is from here on: {kind}");
        switch (kind)
        {
            case FaultKind.CrashStop:
                CrashWhenBusy(replica, random.Between(1, 200));
                break;
            case FaultKind.CorruptState:
                replica.Service.Rot();
                break;
            case FaultKind.OrderTwice:
                replica.OrdersAgain = random;
                break;
            case FaultKind.Twins:
                AddTwin(replica, random);
                break;
            case FaultKind.DamagedDisk:
                _time.After(random.Between(TimeSpan.Zero, _plan.SafetyPhase / 2), () => _disks.Damage(replica, random));
                break;
            case FaultKind.ClockFarOff:
                break; // its clock is wrong from the start
            default:
                replica.Behaviour = Misbehaviour.Of(kind, replica.Id, _cluster, random);
                break;
        }
    }

    /// <summary>Starts a replica a second time, from what is on its disk, and divides the other nodes
    /// between the two. The division changes now and then.</summary>
    private void AddTwin(SimulatedReplica replica, Prng random)
    {
        var sides = random.Next();
        var twin = _cluster.AddTwin(
            replica.Id,
            static () => new KeyValueStore(),
            _plan.Loops[replica.Id.Index],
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
    private void CrashWhenBusy(SimulatedReplica replica, int patience)
    {
        if (replica.IsFlushing || patience == 0)
            replica.Crash();
        else
            _time.After(TimeSpan.FromMicroseconds(500), () => CrashWhenBusy(replica, patience - 1));
    }
}
