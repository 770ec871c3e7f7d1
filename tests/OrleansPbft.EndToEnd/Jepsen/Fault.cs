namespace OrleansPbft.EndToEnd.Jepsen;

/// <summary>
/// The faults that the nemesis (Jepsen's term for the fault injector) can cause. tests/README.md describes
/// each.
/// </summary>
internal enum FaultKind
{
    Isolate,
    OneWay,
    Bridge,
    Split,
    Ring,
    Kill,
    PowerFailure,
    Pause,
    ClockStep,
    FailingDisk,
    HangingDisk,
    LostDisk,
    Byzantine,
    AddMember,
    RemoveMember,
    ReplaceMember,
    DamagedState,
    Backup,
    Upgrade,
}

/// <summary>One fault of a <see cref="Round"/>.</summary>
/// <param name="Kind">What happens.</param>
/// <param name="Targets">The affected members. For a change of members, the member that leaves, if any.</param>
/// <param name="Delay">The time from the start of the round until the fault begins.</param>
/// <param name="Duration">
/// How long the fault lasts. An operator's procedure, such as an upgrade, takes as long as it needs.
/// </param>
internal sealed record Fault(FaultKind Kind, int[] Targets, TimeSpan Delay, TimeSpan Duration)
{
    /// <summary>The links that a partition cuts.</summary>
    public Link[] Cuts { get; init; } = [];

    /// <summary>How far a clock step moves the clocks.</summary>
    public TimeSpan ClockOffset { get; init; }

    /// <summary>The product's fault mode that a Byzantine replica has.</summary>
    public string? Mode { get; init; }

    /// <summary>The member that joins.</summary>
    public int? Newcomer { get; init; }

    public override string ToString()
    {
        var detail = this switch
        {
            { Mode: { } mode } => $" {mode}",
            { Newcomer: { } newcomer } => $" +{newcomer}",
            { Kind: FaultKind.ClockStep } => $" {ClockOffset.TotalSeconds:+0;-0} s",
            { Kind: FaultKind.OneWay or FaultKind.Bridge or FaultKind.Ring } => $" cuts {string.Join(' ', Cuts)}",
            _ => "",
        };
        return $"{Kind} [{string.Join(' ', Targets)}]{detail}";
    }
}

/// <summary>The connections over which one member sends to another.</summary>
internal readonly record struct Link(int From, int To)
{
    public override string ToString() => $"{From}>{To}";
}

/// <summary>Faults that overlap. A calm phase follows them.</summary>
/// <param name="Members">The members when it begins.</param>
/// <param name="Liar">The member that has been Byzantine in this epoch, this round included; null if none has.</param>
/// <param name="Faults">The faults.</param>
internal sealed record Round(int[] Members, int? Liar, Fault[] Faults)
{
    public int Quorum => new ClusterSize(Members.Length).Quorum;
}

/// <summary>A fault that has happened. It was fully in effect from <paramref name="Began"/> to <paramref name="Ended"/>.</summary>
internal sealed record FaultSpan(TimeSpan Began, TimeSpan Ended, Fault Fault, Round Round);

internal static class FaultKinds
{
    public static bool IsPartition(this FaultKind kind) =>
        kind is FaultKind.Isolate or FaultKind.OneWay or FaultKind.Bridge or FaultKind.Split or FaultKind.Ring;

    public static bool ChangesMembers(this FaultKind kind) =>
        kind is FaultKind.AddMember or FaultKind.RemoveMember or FaultKind.ReplaceMember;

    public static bool EndsEpoch(this FaultKind kind) =>
        kind.ChangesMembers() || kind is FaultKind.LostDisk or FaultKind.Upgrade;

    /// <summary>
    /// True if the fault makes a member lie or lose its state. The cluster tolerates one such member.
    /// </summary>
    public static bool CountsAsFaulty(this FaultKind kind) =>
        kind is FaultKind.Byzantine or FaultKind.DamagedState || kind.EndsEpoch();

    /// <summary>True if the fault needs exclusive control of its target's process.</summary>
    public static bool OccupiesNode(this FaultKind kind) =>
        !kind.IsPartition() && kind is not (FaultKind.ClockStep or FaultKind.Backup or FaultKind.Upgrade);
}
