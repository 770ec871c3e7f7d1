namespace OrleansPbft.Storage;

/// <summary>A journal that stores nothing, so the replica forgets its votes and its state when the process ends.</summary>
/// <remarks>
/// Use it only if all replicas start and end together, as when they all run in one process. Every start is then a new
/// cluster with new keys, so no earlier vote can be contradicted.
/// </remarks>
internal sealed class NullJournal : IReplicaJournal
{
    public Action<SequenceNumber> OnStateSaved { get; set; } = static _ => { };

    /// <summary>
    /// Discards the record. A state is reported as saved at once, because a replica without durability has no write to
    /// wait for.
    /// </summary>
    public void Append(in JournalRecord record)
    {
        if (record.Kind == JournalRecordKind.None)
            throw new ArgumentException("The record is empty.", nameof(record));
        if (record.Subject is StateSnapshot state)
            OnStateSaved(state.Sequence);
    }

    public void Flush() { }
}
