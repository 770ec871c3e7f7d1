using OrleansPbft.Simulator.Endorsements;
using OrleansPbft.Simulator.Grains;

namespace OrleansPbft.Simulator.Epochs;

/// <summary>The cases that runs with epochs count, to show that the checks had something to check.</summary>
internal enum EpochWitness
{
    EpochsEnded,
    MembersAdded,
    MembersRemoved,
    KeysRenewed,
    DisksLost,
    JournalsLost,
    RetiredKeysErased,
    CrashesInHandover,
    CrashesInStart,
    StartsWithoutVolume,

    /// <summary>A member learned the next epoch before its last checkpoint was stable, and so before it was saved.</summary>
    UnsavedStatesHandedOver,

    /// <summary>A node built a proposed epoch, before it confirmed that it is ready.</summary>
    EpochsTried,
    SilosReady,

    /// <summary>The others had decided without this silo, so its confirmation was refused.</summary>
    SilosReadyTooLate,
    SilosSafeToStop,

    /// <summary>A replica of a later epoch than the first accepted a PACK, which only a MAC can authenticate.</summary>
    MacsOfPeersVerified,

    /// <summary>A client accepted a reply under a MAC, in a later epoch than the first.</summary>
    MacsOfRepliesVerified,

    // One for each FaultMode.
    ActedSilent,
    ActedStuck,
    ActedWrong,
    ActedLie,
    ActedEquivocate,
    ActedSlow,
    ActedCensor,
    ActedForge,
    ActedReplay,
    ActedCorrupt,
    ActedDrop,
    ActedCrash,
    EvidenceFound,

    /// <summary>A Byzantine replica acted after the last batch of its epoch was proposed.</summary>
    FaultsAtEnd,

    /// <summary>A Byzantine replica acted while its stable checkpoint was the unsigned start of its epoch.</summary>
    FaultsAtStart,

    /// <summary>A replica entered a view after the last batch of its epoch was proposed.</summary>
    ViewChangesAtEnd,

    /// <summary>A replica entered a view while its stable checkpoint was the unsigned start of its epoch.</summary>
    ViewChangesAtStart,

    /// <summary>A replica completed a state transfer in an epoch after the first.</summary>
    StatesFetched,
    ReplicasTwoEpochsBehind,
    ClientsTwoEpochsBehind,
    CallsAcknowledged,

    /// <summary>A call was executed in one epoch, and acknowledged in a later one.</summary>
    CallsAnsweredByLaterEpoch,
    ReadsAccepted,

    /// <summary>A read reached a replica that had ended its epoch, when its state was stale.</summary>
    StaleReadsAtEndedReplica,
    ReadsTwoEpochsBehind,
    FalseReplies,
    FalseCertificates,
    FalseCheckpoints,
    CallsFoundInLedger,
    BodiesErased,
    ReceiptsWithBody,

    /// <summary>
    /// A receipt lacked the entry's body, because the body belonged to another client or had been erased or dropped.
    /// </summary>
    ReceiptsWithoutBody,

    /// <summary>An entry was executed in one epoch, and its receipt signed in a later one.</summary>
    ReceiptsOfEarlierEpoch,
    ReceiptsAfterPruning,

    /// <summary>A member that is no founder signed an entry of the first epoch, which it can only have fetched.</summary>
    FirstEpochSignedByNewMember,
    FalseReceipts,
}

/// <summary>What one or more runs with epochs have covered.</summary>
internal sealed class EpochReport
{
    private readonly long[] _counts = new long[Enum.GetValues<EpochWitness>().Length];

    /// <summary>A hash of all deliveries, and of the grains' transactions. Equal runs have equal hashes.</summary>
    public ulong TraceHash { get; set; }

    public IReadOnlyList<EpochWitness> Missing =>
        [.. Enum.GetValues<EpochWitness>().Where(witness => this[witness] == 0)];

    public long this[EpochWitness witness] => _counts[(int)witness];

    public void Count(EpochWitness witness, long times = 1) => _counts[(int)witness] += times;

    /// <summary>How often operators have made each mistake.</summary>
    public SortedDictionary<OperatorMistake, long> Mistakes { get; } = [];

    public void Count(OperatorMistake mistake, long times = 1) =>
        Mistakes[mistake] = Mistakes.GetValueOrDefault(mistake) + times;

    /// <summary>How often each case of endorsed calls has occurred. Cases that have not occurred are absent.</summary>
    public SortedDictionary<EndorsementWitness, long> Endorsements { get; } = [];

    public void Count(EndorsementWitness witness, long times = 1) =>
        Endorsements[witness] = Endorsements.GetValueOrDefault(witness) + times;

    /// <summary>How often each feature of grains was used. Cases that have not occurred are absent.</summary>
    public SortedDictionary<GrainWitness, long> Grains { get; } = [];

    public void Count(GrainWitness witness, long times = 1) =>
        Grains[witness] = Grains.GetValueOrDefault(witness) + times;

    public void Add(EpochReport run)
    {
        foreach (var (witness, times) in run.Grains)
            Count(witness, times);
        foreach (var (mistake, times) in run.Mistakes)
            Count(mistake, times);
        foreach (var (witness, times) in run.Endorsements)
            Count(witness, times);
        foreach (var witness in Enum.GetValues<EpochWitness>())
            Count(witness, run[witness]);
        TraceHash += run.TraceHash;
    }

    public override string ToString() =>
        $"trace {TraceHash:x16}\n"
        + string.Join('\n', Enum.GetValues<EpochWitness>().Select(witness => $"  {witness, -27} {this[witness], 8}"))
        + Format(Endorsements)
        + Format(Grains);

    private static string Format<TWitness>(IEnumerable<KeyValuePair<TWitness, long>> counts) =>
        string.Concat(counts.Select(static count => $"\n  {count.Key, -27} {count.Value, 8}"));
}
