using OrleansPbft.Node;
using OrleansPbft.Simulator.Network;
using OrleansPbft.Simulator.Storage;

namespace OrleansPbft.Simulator.Epochs;

/// <summary>Something that leads to a new epoch.</summary>
internal enum EpochChange
{
    AddMember,
    RemoveMember,
    ReplaceMember,
    RaiseOption,

    /// <summary>A member that works replaces its voting key.</summary>
    RenewKey,

    /// <summary>A member loses its whole directory.</summary>
    LoseDisk,

    /// <summary>A member loses its journals, but keeps its voting key.</summary>
    LoseJournal,

    /// <summary>A member starts with a copy of its directory from before the last two changes.</summary>
    RestoreOldCopy,

    /// <summary>All members restart with the next version of the grains.</summary>
    Upgrade,
}

/// <summary>What goes wrong when the last batch of an epoch is proposed, or a few messages later.</summary>
internal enum BoundaryFault
{
    None,
    CrashPrimary,
    CutOffPrimary,
    CrashAll,

    /// <summary>A backup is cut off for the next two epochs.</summary>
    CutOffBackup,

    /// <summary>The proposal reaches nobody, and the primary is cut off for the next two epochs.</summary>
    LoseProposal,
}

/// <summary>A crash in a handover, which lasts from closing the old journal to deleting it.</summary>
/// <param name="Write">The zero-based index of the handover's disk operation that the crash prevents.</param>
/// <param name="Outcome">What happens to unflushed data.</param>
internal readonly record struct HandoverCrash(int Write, CrashOutcome Outcome);

/// <summary>What a run with epochs does. The seed decides the rest.</summary>
/// <param name="Seed">The seed.</param>
/// <param name="Changes">The changes, one after another.</param>
internal sealed record EpochPlan(ulong Seed, IReadOnlyList<EpochChange> Changes)
{
    public const int MinMembers = 4;
    public const int MaxMembers = 7;

    /// <summary>The approximate number of disk operations in a handover.</summary>
    private const int HandoverWrites = 50;

    public static FaultMode[] AllModes { get; } = Enum.GetValues<FaultMode>()[1..];

    public int Founders { get; init; } = MinMembers;

    public NetworkConditions Network { get; init; } = NetworkConditions.Good;

    /// <summary>One of these is drawn for each epoch.</summary>
    public IReadOnlyList<BoundaryFault> Faults { get; init; } = [BoundaryFault.None];

    /// <summary>Decides whether the member with this number crashes in its first attempt to leave an epoch.</summary>
    public Func<int, Prng, HandoverCrash?> Crash { get; init; } = static (_, _) => null;

    /// <summary>How many of a thousand starts of a process end in a crash.</summary>
    public int StartCrashPerMille { get; init; }

    /// <summary>The faults that the Byzantine members of each epoch have in turn; empty if there are none.</summary>
    public IReadOnlyList<FaultMode> Byzantine { get; init; } = [];

    /// <summary>True if f voting keys of each epoch are stolen, and used for lies.</summary>
    public bool HasThief { get; init; }

    /// <summary>True if the cluster keeps a ledger, with a retention of a few tiles.</summary>
    public bool HasLedger { get; init; }

    /// <summary>The number of batches between checkpoints; null if the seed decides.</summary>
    public int? CheckpointInterval { get; init; }

    /// <summary>True if there is a <see cref="CarelessAdministrator"/>.</summary>
    public bool HasOperatorMistakes { get; init; }

    /// <summary>The setting that the careless administrator proposes; null if the seed decides each time.</summary>
    public KeyValuePair<string, string?>? WrongSetting { get; init; }

    /// <summary>
    /// True if the cluster also runs replicated grains, whose calls need endorsements.
    /// Members then also crash in the middle of an epoch.
    /// </summary>
    public bool HasGrains { get; init; }

    /// <inheritdoc cref="ProtocolOptions.PrimaryTerm"/>
    public TimeSpan PrimaryTerm { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// The probability, in thousandths, that all members crash after an accepted command. Applies only with
    /// <see cref="HasOperatorMistakes"/>.
    /// </summary>
    public int CrashOfAllPerMille { get; init; }

    public IEpochObserver? Observer { get; init; }

    public static EpochPlan Draw(ulong seed)
    {
        var random = new Prng(~seed);
        var founders = random.Pick(4, 4, 4, 5, 6, 7);
        var (changes, size) = (new List<EpochChange>(), founders);
        for (var count = random.Between(3, 7); changes.Count < count; )
        {
            var change = random.Pick<EpochChange>(
                Enum.GetValues<EpochChange>().AsSpan()[..(int)EpochChange.RestoreOldCopy]
            );
            var next = size + (change == EpochChange.AddMember ? 1 : 0) - (change == EpochChange.RemoveMember ? 1 : 0);
            if (next is < MinMembers or > MaxMembers)
                continue;
            changes.Add(change);
            size = next;
        }

        var crashes = random.Pick(0, 200, 600);
        return new(seed, changes)
        {
            Founders = founders,
            Network = NetworkConditions.Good with
            {
                MaxDelay = TimeSpan.FromMilliseconds(random.Pick(1, 3, 10)),
                TailPerMille = random.Pick(0, 0, 20),
                DropPerMille = random.Pick(0, 10, 50),
                DuplicatePerMille = random.Pick(0, 50),
            },
            Faults = Enum.GetValues<BoundaryFault>(),
            Crash = (_, dice) =>
                dice.Chance(crashes)
                    ? new(dice.Between(0, HandoverWrites), dice.Pick(Enum.GetValues<CrashOutcome>()))
                    : null,
            StartCrashPerMille = crashes / 2,
            HasThief = random.Chance(600),
            HasLedger = random.Chance(300),
            Byzantine = random.Chance(750) ? AllModes : [],
        };
    }

    /// <summary>
    /// Draws a plan with operator mistakes. The member that is restored from an old copy counts as faulty, so the plan
    /// has no Byzantine members and no stolen keys.
    /// </summary>
    public static EpochPlan DrawOperatorMistakes(ulong seed)
    {
        var (plan, random) = (Draw(seed), new Prng(seed + 1));
        var at = random.Between(1, plan.Changes.Count);
        return plan with
        {
            Changes = [.. plan.Changes.Take(at), EpochChange.RestoreOldCopy, .. plan.Changes.Skip(at)],
            HasOperatorMistakes = true,
            CrashOfAllPerMille = random.Pick(0, 100, 1000),
            HasThief = false,
            Byzantine = [],
        };
    }

    /// <summary>Draws a plan with grains and liars. Consecutive seeds have 4, 5, 6 and 7 founders.</summary>
    public static EpochPlan DrawGrains(ulong seed)
    {
        var random = new Prng(seed + 1);
        var founders = MinMembers + (int)(seed % (MaxMembers - MinMembers + 1));
        var resize = founders == MaxMembers ? EpochChange.RemoveMember : EpochChange.AddMember;
        return Draw(seed) with
        {
            Founders = founders,
            Changes =
            [
                EpochChange.Upgrade,
                random.Pick(EpochChange.Upgrade, EpochChange.RaiseOption, EpochChange.RenewKey, EpochChange.LoseDisk),
                random.Pick(EpochChange.ReplaceMember, resize),
            ],
            HasGrains = true,
            HasLedger = seed % 5 == 1,
            PrimaryTerm = TimeSpan.FromMilliseconds(random.Pick(200, 400, 1500)), // mostly shorter than a slow call
            HasThief = false,
            Byzantine = AllModes,
        };
    }

    public override string ToString() =>
        $"seed {Seed}: {Founders} founders; {string.Join(", ", Changes)}; {Network}{(HasThief ? "; stolen keys" : "")}{(HasLedger ? "; a ledger" : "")}"
        + (Byzantine.Count > 0 ? "; Byzantine members" : "")
        + (HasGrains ? $"; grains, with terms of {PrimaryTerm.TotalMilliseconds} ms" : "")
        + (HasOperatorMistakes ? $"; operator mistakes, with {CrashOfAllPerMille}‰ crashes of all" : "");
}
