using OrleansPbft.Simulator.Cluster;

namespace OrleansPbft.Simulator.Checkers;

/// <summary>Bounded memory: a replica never keeps more than its options allow.</summary>
internal sealed class BoundsChecker(ProtocolOptions options)
{
    public void Check(SimulatedReplica replica)
    {
        var machine = replica.Machine;
        Check(
            replica.Id,
            machine.Pending,
            machine.InFlight,
            machine.LastExecuted.Value - machine.StableCheckpoint.Value,
            replica.State.Sessions
        );
        Check(replica.Id, replica.Leader.Queued, replica.Leader.Outstanding);
    }

    /// <summary>Checks what a replica keeps.</summary>
    public void Check(ReplicaId replica, int pending, int inFlight, long executedAbove, int sessions)
    {
        Require(replica, "pending requests", pending, options.MaxPendingRequests);
        Require(replica, "sequence numbers in flight", inFlight, 2L * options.LogWindow);
        Require(
            replica,
            "sequence numbers executed above the stable checkpoint",
            executedAbove,
            2L * options.LogWindow
        );
        Require(replica, "sessions", sessions, options.MaxSessions);
    }

    /// <summary>Checks what a leader keeps. The limit is twice the replica's, because the leader may get pending
    /// requests again before it forgets the old ones.</summary>
    public void Check(ReplicaId replica, int queued, int outstanding)
    {
        Require(replica, "requests queued at the leader", queued, 2L * options.MaxPendingRequests);
        Require(replica, "proposals outstanding", outstanding, options.Pipeline);
    }

    private static void Require(ReplicaId replica, string what, long count, long most)
    {
        if (count > most)
            throw new SimulationFailedException($"Bounds: {replica} has {count} {what}; {most} are allowed.");
    }
}
