using OrleansPbft.Admin;

namespace OrleansPbft.ClientConsole.Tests;

/// <summary>Status documents for tests.</summary>
internal static class StatusDocuments
{
    /// <summary>A cluster with these replicas, in view 0.</summary>
    public static StatusDocument Status(params ReplicaStatusDocument[] replicas) =>
        new(ClusterId: "c", N: 4, F: 1, Quorum: 3, Service: "KeyValueStore", View: 0, Primary: 0, replicas);

    /// <summary>One replica.</summary>
    public static ReplicaStatusDocument Replica(int id, long lastExecuted, string digest, string state = "Normal") =>
        new(id, state, View: 0, lastExecuted, StableCheckpoint: 0, StateDigest: digest, Pending: 0, InFlight: 0);
}
