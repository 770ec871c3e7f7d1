namespace OrleansPbft.Core;

/// <summary>What a journal says about checkpoints.</summary>
/// <param name="Digests">
/// The trusted state digests, by sequence number: the digest of the checkpoint from which the current configuration
/// started, and those of all certificates in the journal.
/// </param>
/// <param name="Saved">
/// The newest saved state that the journal names. Null if the journal names no state, or if the storage holds a
/// different state. It is never later than <paramref name="Stable"/>.
/// </param>
internal sealed record RecoveredCheckpoints(
    CheckpointCertificate Stable,
    IReadOnlyDictionary<SequenceNumber, Digest> Digests,
    StateSnapshot? Saved
)
{
    public static RecoveredCheckpoints Read(IEnumerable<JournalRecord> records, CheckpointId start)
    {
        var stable = CheckpointCertificate.OfStart(start);
        Dictionary<SequenceNumber, Digest> digests = start == default ? [] : new() { [start.Sequence] = start.Digest };
        StateSnapshot? saved = null;
        var named = SequenceNumber.Zero;
        foreach (var record in records)
        {
            if (record.Kind is JournalRecordKind.StableState or JournalRecordKind.StateFetched)
                named = SequenceNumber.Max(named, record.Sequence);
            if (record.Subject is StateSnapshot snapshot && !(saved?.Sequence > snapshot.Sequence))
                saved = snapshot;
            if (record.Subject is not StableCheckpoint { Certificate: var certificate })
                continue;
            digests[certificate.Sequence] = certificate.Digest;
            if (certificate.Sequence > stable.Sequence)
                stable = certificate;
        }

        return named > stable.Sequence
            ? throw new ArgumentException(
                $"The journal has the state at {named}, but not its certificate. {ErrorHints.FetchFromOthers}",
                nameof(records)
            )
            : new(stable, digests, saved);
    }

    public bool Proves(StateSnapshot state) =>
        Digests.TryGetValue(state.Sequence, out var digest) && digest == state.Digest;
}
