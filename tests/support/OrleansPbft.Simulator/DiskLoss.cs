using OrleansPbft.Node;

namespace OrleansPbft.Simulator;

/// <summary>A replica's loss of its disk, or the corruption of its state.</summary>
/// <remarks>
/// A replica that loses its disk forgets its votes and votes again at once, so it counts as one of the f faulty
/// replicas for the whole run. A replica with a corrupt state counts as faulty only until it has repaired the state.
/// </remarks>
/// <param name="At">When it happens.</param>
/// <param name="For">How long the replica is down.</param>
/// <param name="Replica">The replica. It has no other fault.</param>
/// <param name="IsCorruption">
/// True if its state becomes corrupt. Then its disk is fine, and it does not go down.
/// </param>
/// <param name="DownAgain">How long after the repair it crashes again; null if it does not.</param>
/// <param name="HeldBack">A replica whose fault must wait until this one is repaired, because f others
/// would be faulty at the same time; null if fewer are.</param>
internal sealed record DiskLoss(
    TimeSpan At,
    TimeSpan For,
    ReplicaId Replica,
    bool IsCorruption,
    TimeSpan? DownAgain,
    ReplicaId? HeldBack
)
{
    /// <summary>
    /// Draws a disk loss or a corruption. Returns null for most seeds, and if the cluster could not recover.
    /// </summary>
    public static DiskLoss? Draw(
        ulong seed,
        ProtocolOptions options,
        IReadOnlyDictionary<ReplicaId, FaultKind> faults,
        TimeSpan safetyPhase,
        bool? wanted
    )
    {
        var random = new Prng(seed ^ 0xD15C_1055); // a separate generator leaves the seed's other draws unchanged
        var isDrawn = random.Chance(300);
        var at = random.Between(TimeSpan.Zero, safetyPhase / 2);
        var span = random.Between(TimeSpan.FromMilliseconds(5), TimeSpan.FromMilliseconds(500));
        var drawn = random.Between(0, options.Cluster.Replicas - 1);
        var isCorruption = random.Chance(400) && wanted is null;
        TimeSpan? downAgain = random.Chance(500)
            ? random.Between(TimeSpan.Zero, TimeSpan.FromMilliseconds(random.Pick(1, 20, 200)))
            : null;
        if (
            !(wanted ?? isDrawn)
            || options.CheckpointInterval > MaxInterval
            || faults.Count > options.Cluster.MaxFaulty
            || options.Cluster.MaxFaulty == 0
        )
            return null;

        ReplicaId? heldBack = null;
        if (faults.Count == options.Cluster.MaxFaulty)
        {
            if (!isCorruption)
                return null;

            // Slowness and a wrong clock apply from the start of the run, so these faults cannot be postponed.
            var canWait = faults
                .Where(static fault => fault.Value is not (FaultKind.Slow or FaultKind.ClockFarOff))
                .Select(static fault => fault.Key)
                .Order()
                .ToArray();
            if (canWait.Length == 0)
                return null;
            heldBack = canWait[0];
        }

        while (faults.ContainsKey(new(drawn)))
            drawn = (drawn + 1) % options.Cluster.Replicas;
        return new(at, span, new(drawn), isCorruption, isCorruption ? downAgain : null, heldBack);
    }

    // The largest checkpoint interval for this fault. A corrupt state is noticed only at a checkpoint, so checkpoints
    // must be frequent.
    private const int MaxInterval = 8;

    public override string ToString() =>
        (
            IsCorruption
                ? $"the state of {Replica} is corrupted at {At.TotalMilliseconds} ms"
                : $"{Replica} loses its disk at {At.TotalMilliseconds} ms, down for {For.TotalMilliseconds} ms"
        )
        + $"{(DownAgain is { } after ? $", down again {after.TotalMilliseconds} ms after its return" : "")}{(HeldBack is { } late ? $"; {late} faulty only when it is back" : "")}";
}
