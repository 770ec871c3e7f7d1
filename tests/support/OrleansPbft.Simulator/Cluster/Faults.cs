using OrleansPbft.Node;

namespace OrleansPbft.Simulator.Cluster;

/// <summary>Groups the kinds of faults.</summary>
internal static class Faults
{
    private static readonly FaultKind[] OfReplicas =
    [
        FaultKind.Silent,
        FaultKind.CrashStop,
        FaultKind.Slow,
        FaultKind.ClockFarOff,
        FaultKind.CorruptState,
        FaultKind.WrongVotes,
        FaultKind.WrongCheckpoints,
        FaultKind.Wrong,
        FaultKind.Lie,
        FaultKind.Stuck,
        FaultKind.Censor,
        FaultKind.Drop,
        FaultKind.Replay,
        FaultKind.ProposeAsBackup,
        FaultKind.Equivocate,
        FaultKind.Equivocate,
        FaultKind.OrderTwice,
        FaultKind.Twins,
        FaultKind.WrongNewViews,
        FaultKind.SpoilRequests,
        FaultKind.SpoilRequests,
        FaultKind.ReplayRequests,
        FaultKind.InventTimestamps,
        FaultKind.Deceive,
        FaultKind.Deceive,
        FaultKind.Deceive,
        FaultKind.Deceive,
        FaultKind.Deceive,
        FaultKind.Deceive,
    ];

    /// <summary>The faults that do the most harm if there are more than the cluster tolerates.</summary>
    public static ReadOnlySpan<FaultKind> Lies =>
        [FaultKind.Wrong, FaultKind.Wrong, FaultKind.Lie, FaultKind.Equivocate, FaultKind.WrongCheckpoints];

    /// <summary>True if everything that the replica executes and signs is still correct. It may be late or absent,
    /// refuse, or repeat itself, but it does not lie.</summary>
    public static bool IsHonest(this FaultKind fault) =>
        fault
            is FaultKind.None
                or FaultKind.Silent
                or FaultKind.CrashStop
                or FaultKind.Slow
                or FaultKind.ClockFarOff
                or FaultKind.OrderTwice
                or FaultKind.Censor
                or FaultKind.Drop
                or FaultKind.DamagedDisk;

    /// <summary>Returns true for a fault that only real signatures and MACs reveal.</summary>
    public static bool NeedsTags(FaultKind kind) => kind is FaultKind.Forge or FaultKind.Corrupt;

    /// <summary>
    /// Draws a fault of a replica. Forgery and damage are drawn only if real signatures and MACs reveal them.
    /// </summary>
    public static FaultKind Draw(Prng random, bool isSigned) =>
        isSigned && random.Chance(500) ? random.Pick(FaultKind.Forge, FaultKind.Corrupt) : random.Pick(OfReplicas);
}
