namespace OrleansPbft.Core;

/// <summary>What a journal says about checkpoints.</summary>
/// <param name="Digests">The digests of all certificates in the journal.</param>
/// <param name="Saved">
/// The newest state that was saved; null if none was. It is never beyond <paramref name="Stable"/>.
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
        Dictionary<SequenceNumber, Digest> digests = [];
        StateSnapshot? saved = null;
        foreach (var record in records)
        {
            if (record.Subject is StateSnapshot snapshot && !(saved?.Sequence > snapshot.Sequence))
                saved = snapshot;
            if (record.Subject is not StableCheckpoint { Certificate: var certificate })
                continue;
            digests[certificate.Sequence] = certificate.Digest;
            if (certificate.Sequence > stable.Sequence)
                stable = certificate;
        }

        return saved?.Sequence > stable.Sequence
            ? throw new ArgumentException(
                $"The journal has the state at {saved.Sequence}, but not its certificate. {ErrorHints.FetchFromOthers}",
                nameof(records)
            )
            : new(stable, digests, saved);
    }
}
