namespace OrleansPbft.Core;

/// <summary>The checkpoints that a restarting replica finds in its journal.</summary>
/// <param name="Digests">
/// The trusted state digests, by sequence number: the digest of the checkpoint from which the current epoch started,
/// and those of all certificates in the journal.
/// </param>
/// <param name="Saved">
/// The newest state that the journal records as saved. The state's data is stored outside of the journal. Null if the
/// journal records no state, or if that storage holds a different state. It is never later than
/// <paramref name="Stable"/>.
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
