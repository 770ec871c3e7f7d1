using OrleansPbft.Node;
using OrleansPbft.Simulator.Cluster;
using OrleansPbft.Simulator.Storage;

namespace OrleansPbft.Simulator;

/// <summary>Cuts the power of machines while their disks are working, and damages files on a disk.</summary>
internal sealed class DiskFaults(SimulationPlan plan, SimulatedCluster cluster, Action<string> note)
{
    private const int UsedPerMille = 800;

    private readonly PowerLost?[] _armed = new PowerLost?[plan.Options.Cluster.Replicas];

    /// <summary>Schedules a power failure at a later disk operation of the incident's trigger replica.</summary>
    public void Begin(PowerLost incident)
    {
        var replica = cluster.Replicas[incident.Trigger.Index];
        if (!CanCrash(replica))
            return;
        _armed[replica.Id.Index] = incident;
        DiskOf(replica).CrashAt(incident.Operation, incident.IsAfter, incident.Outcome);
        replica.OnPowerLost = OnPowerLost;
    }

    /// <summary>Stops all crashes of disks.</summary>
    public void End()
    {
        foreach (var replica in cluster.Replicas)
            (replica.Disk as JournalDisk)?.CrashNever();
    }

    /// <summary>Stops a replica, flips a bit of its journal, and tries to start it again. It must refuse and
    /// say where the damage is, or have lost nothing.</summary>
    public void Damage(SimulatedReplica replica, Prng random)
    {
        var disk = DiskOf(replica);
        disk.Outcome = CrashOutcome.Killed;
        replica.Crash();
        var whole = disk.Read();
        var name = random.Pick<string>([.. disk.Storage.List().Where(IsRead)]);
        var at = PickByte(disk.Storage.Contents(name), random);
        var bit = random.Between(0, 7);
        disk.Storage.Damage(name, bytes =>
        {
            bytes[at] ^= (byte)(1 << bit);
            return bytes;
        });
        note($"-- bit {bit} of byte {at} of {replica.Id}'s {name} is flipped");
        try
        {
            RequireSame(replica, whole, disk.Read(), $"bit {bit} of byte {at} of {name}");
            cluster.Report.Count(Occurrence.DamageHarmless);
            replica.Restart();
        }
        catch (JournalDamagedException refusal)
        {
            note($"-- {replica.Id} does not start: {refusal.Message}");
            if (
                Path.GetFileName(refusal.File) != name
                || refusal.Offset < 0
                || refusal.Offset > disk.Storage.Contents(name).Length
            )
            {
                throw new SimulationFailedException(
                    $"Damage: byte {at} of {replica.Id}'s {name} is damaged, and {refusal.File} at byte {refusal.Offset} is named."
                );
            }

            cluster.Report.Count(Occurrence.DamageRefused);
        }
    }

    private static bool IsRead(string file) =>
        file.EndsWith(".segment", StringComparison.Ordinal) || file == SimulatedEngine.FileName;

    private static JournalDisk DiskOf(SimulatedReplica replica) =>
        replica.Disk as JournalDisk
        ?? throw new InvalidOperationException($"{replica.Id} keeps no journal: the plan is not durable.");

    /// <summary>Picks an offset in a file, usually within or just after the part that has been written.</summary>
    private static int PickByte(byte[] content, Prng random)
    {
        var used = Array.FindLastIndex(content, static value => value != 0) + 1;
        return random.Between(
            0,
            (random.Chance(UsedPerMille) ? Math.Min(content.Length, used + 40) : content.Length) - 1
        );
    }

    private static void RequireSame(
        SimulatedReplica replica,
        IReadOnlyList<string> whole,
        IReadOnlyList<string> found,
        string where
    )
    {
        if (whole.SequenceEqual(found, StringComparer.Ordinal))
            return;
        throw new SimulationFailedException(
            $"Damage: {replica.Id} started with {found.Count} of {whole.Count} records, and did not notice that {where} is another."
        );
    }

    private bool CanCrash(SimulatedReplica replica) => !replica.IsCrashed && !plan.Faults.ContainsKey(replica.Id);

    private void OnPowerLost(SimulatedReplica trigger)
    {
        if (_armed[trigger.Id.Index] is not { } incident)
            return;
        _armed[trigger.Id.Index] = null;
        var down = new List<SimulatedReplica> { trigger };
        foreach (var id in incident.With.Without(trigger.Id))
        {
            var other = cluster.Replicas[id.Index];
            if (!CanCrash(other))
                continue;
            DiskOf(other).Outcome = incident.Outcome;
            other.Crash();
            down.Add(other);
        }

        Count(incident, down.Count);
        note($"-- {string.Join(", ", down.Select(static replica => replica.Id))} without power: {incident.Outcome}");
        foreach (var replica in down)
            cluster.Time.After(incident.For, () => Restart(replica, incident));
    }

    private void Count(PowerLost incident, int down)
    {
        cluster.Report.Count(incident.IsNewStart ? Occurrence.PowerLostAgain : Occurrence.PowerLost);
        if (incident.With == plan.Options.Cluster.All)
            cluster.Report.Count(Occurrence.PowerLostByAll);
        else if (down > 1)
            cluster.Report.Count(Occurrence.PowerLostBySeveral);
    }

    private void Restart(SimulatedReplica replica, PowerLost incident)
    {
        if (!replica.IsCrashed)
            return;
        if (replica.Id == incident.Trigger && incident.Again is { } again)
        {
            _armed[replica.Id.Index] = incident with { With = ReplicaSet.Empty, Again = null, IsNewStart = true };
            DiskOf(replica).CrashAt(again, incident.IsAfter, incident.Outcome);
        }

        replica.Restart();
    }
}
