using OrleansPbft.Simulator.Cluster;
using OrleansPbft.Simulator.Storage;

namespace OrleansPbft.Simulator.Tests.Durable;

/// <summary>
/// A short run with several checkpoints, snapshots, segments and a view change. A disk can crash at any of its
/// operations.
/// </summary>
internal static class CrashScenario
{
    /// <summary>
    /// Four replicas, two clients, and a checkpoint interval of 2. The first primary is cut off for a while.
    /// </summary>
    public static SimulationPlan Plan { get; } =
        new(
            seed: 5,
            PlanChanges.None,
            new()
            {
                Cluster = new(4),
                CheckpointInterval = 2,
                LogWindow = 4,
                MaxBatchSize = 2,
                MaxBatchDelay = TimeSpan.FromMilliseconds(1), // many small batches give many disk operations
                Pipeline = 2,
                RequestTimeout = TimeSpan.FromMilliseconds(150),
                StatusInterval = TimeSpan.FromMilliseconds(40),
                HeartbeatInterval = TimeSpan.FromMilliseconds(160),
                ViewChangeTimeout = TimeSpan.FromMilliseconds(150),
                MaxViewChangeTimeout = TimeSpan.FromSeconds(4),
            }
        )
        {
            Clients = 2,
            RequestsPerClient = 6,
            RequestsAfterHealing = 2,
            MaxInFlight = 2,
            MaxOperationsPerRequest = 2,
            MaxValueBytes = 100,
            SpreadsRequests = true,
            SafetyPhase = TimeSpan.FromMilliseconds(900),
            ComparesEveryState = true,
            Conditions = new() { MinDelay = TimeSpan.FromMicroseconds(300), MaxDelay = TimeSpan.FromMicroseconds(700) },
            ClientOptions = new()
            {
                Cluster = new(4),
                RetransmitAfter = TimeSpan.FromMilliseconds(100),
                MaxRetransmitAfter = TimeSpan.FromMilliseconds(400),
            },
            Loops =
            [
                .. Enumerable.Repeat(
                    new LoopOptions
                    {
                        WakeTime = TimeSpan.FromMicroseconds(20),
                        FlushTime = TimeSpan.FromMicroseconds(100),
                    },
                    4
                ),
            ],
            Disks = new(),
            Incidents =
            [
                (0, new PrimaryLost(TimeSpan.FromMilliseconds(250), TimeSpan.FromMilliseconds(400), GoesDown: false)),
            ],
        };

    /// <summary>The same run, but a disk crashes at one of its operations, counted from the start.</summary>
    public static SimulationPlan WithCrash(
        int replica,
        ReplicaSet with,
        long operation,
        bool isAfter,
        CrashOutcome outcome,
        DiskConditions? disks = null,
        long? again = null
    ) =>
        Plan with
        {
            Disks = disks ?? Plan.Disks,
            Incidents =
            [
                .. Plan.Incidents,
                (
                    1,
                    new PowerLost(
                        TimeSpan.Zero,
                        TimeSpan.FromMilliseconds(60),
                        new(replica),
                        with,
                        operation,
                        isAfter,
                        outcome,
                        again
                    )
                ),
            ],
        };
}
