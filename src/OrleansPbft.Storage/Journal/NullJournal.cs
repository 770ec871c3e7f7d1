using OrleansPbft.Core;

namespace OrleansPbft.Storage;

/// <summary>
/// Keeps nothing. After each start of its process, the replica is a new one.
/// </summary>
/// <remarks>
/// Use it only if all replicas start and end together, as in a local cluster. Every start is then a new cluster with
/// new keys, so no earlier vote can be contradicted.
/// </remarks>
internal sealed class NullJournal : IReplicaJournal
{
    public Action<SequenceNumber> OnStateSaved { get; set; } = static _ => { };

    /// <summary>
    /// Drops the record. A state counts as kept at once: a replica that promises nothing across a crash has nothing to
    /// wait for.
    /// </summary>
    public void Append(in JournalRecord record)
    {
        if (record.Kind == JournalRecordKind.None)
            throw new ArgumentException("The record records nothing.", nameof(record));
        if (record.Subject is StateSnapshot state)
            OnStateSaved(state.Sequence);
    }

    public void Flush() { }
}
