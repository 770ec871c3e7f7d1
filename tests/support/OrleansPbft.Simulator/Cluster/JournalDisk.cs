using OrleansPbft.Core;
using OrleansPbft.Node;
using OrleansPbft.Simulator.Storage;
using OrleansPbft.Storage;

namespace OrleansPbft.Simulator.Cluster;

/// <summary>The journal of a real silo, on a simulated disk that can crash at any operation.</summary>
/// <param name="cluster">The cluster's id.</param>
/// <param name="replica">The replica that owns it.</param>
/// <param name="conditions">How the journal is kept.</param>
/// <param name="random">Draws nonces, and what happens to unflushed data.</param>
internal sealed class JournalDisk(ClusterId cluster, ReplicaId replica, DiskConditions conditions, Prng random)
    : ReplicaDisk
{
    private static readonly CrashOutcome[] Outcomes = Enum.GetValues<CrashOutcome>();

    private CrashOutcome? _outcome;
    private IStateStorage? _state;

    /// <summary>The disk itself.</summary>
    public SimulatedStorage Storage { get; private set; } = new($"disk of {replica}");

    /// <summary>What was cut off when the journal was last opened; null if nothing was.</summary>
    public TornTail? Torn { get; private set; }

    /// <summary>True if there was a snapshot to start from when the journal was last opened.</summary>
    public bool HasSnapshot { get; private set; }

    /// <summary>
    /// What happens to unflushed data at the next crash. The outcome is random unless it has been set.
    /// </summary>
    public CrashOutcome Outcome
    {
        get => _outcome ??= random.Pick<CrashOutcome>(Outcomes);
        set => _outcome = value;
    }

    public override ulong Hash
    {
        get
        {
            var hash = 0xCBF29CE484222325;
            foreach (var name in Storage.List())
            {
                foreach (var letter in name)
                    hash = (hash ^ letter) * 0x100000001B3;
                foreach (var content in Storage.Contents(name))
                    hash = (hash ^ content) * 0x100000001B3;
            }

            return hash;
        }
    }

    public override IReplicaJournal Open(out IEnumerable<JournalRecord> records)
    {
        var recovered = JournalDirectory
            .Acquire(conditions.Medium(Storage), cluster, replica, Options(random.Next))
            .Open();
        (Torn, _state) = (recovered.Torn, recovered.State);
        HasSnapshot = recovered.Records.FirstOrDefault().Kind == JournalRecordKind.StableState;
        records = conditions.Recovery(recovered.Records);
        return conditions.Journal(recovered.Journal);
    }

    public override IStateStorage OpenState() => _state!;

    public override void Crash()
    {
        Storage = Storage.AfterCrash(random, Outcome);
        _outcome = null;
    }

    public override void Lose() => Storage = new($"disk of {replica}");

    public override ReplicaDisk Copy() =>
        new JournalDisk(cluster, replica, conditions, random.Fork()) { Storage = Storage.Copy() };

    /// <summary>Makes the disk crash at one of its next operations. 0 is the next one.</summary>
    public void CrashAt(long operation, bool isAfter, CrashOutcome outcome)
    {
        Storage.CrashAt = Storage.Operations + operation;
        Storage.CrashesAfter = isAfter;
        _outcome = outcome;
    }

    /// <summary>Cancels a planned crash.</summary>
    public void CrashNever() => Storage.CrashAt = long.MaxValue;

    /// <summary>Reads the records that the next start would recover, one line for each. Changes nothing.</summary>
    /// <exception cref="JournalDamagedException">
    /// The journal cannot be opened, because durable data is missing or damaged.
    /// </exception>
    public IReadOnlyList<string> Read()
    {
        var copy = new JournalDisk(cluster, replica, conditions, new(seed: 1)) { Storage = Storage.Copy() };
        copy.Open(out var records);
        return [.. records.Select(Describe)];
    }

    private JournalOptions Options(Func<ulong> drawNonce) =>
        new()
        {
            SegmentBytes = conditions.SegmentBytes,
            MinSnapshotLogBytes = conditions.MinSnapshotLogBytes,
            Inline = true,
            DrawNonce = drawNonce,
            Owner = "a simulated replica",
        };

    private static string Describe(JournalRecord record)
    {
        var envelope = record.Subject switch
        {
            PrePrepare proposal => proposal.Envelope,
            NewView newView => newView.Envelope,
            _ => default,
        };
        return $"{record.Kind} {record.View} {record.Sequence} {record.Digest.ToHex()} {(record.Subject is StateSnapshot ? null : record.Subject)} {Convert.ToHexString(envelope.Span)}";
    }
}
