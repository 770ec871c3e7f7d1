using OrleansPbft.Core;

namespace OrleansPbft.Storage;

/// <summary>A journal that was opened, and what it contained.</summary>
internal sealed class RecoveredJournal(
    ReplicaJournal journal,
    IEnumerable<JournalRecord> records,
    bool isNew,
    TornTail? torn
)
{
    public ReplicaJournal Journal { get; } = journal;

    /// <inheritdoc cref="ReplicaJournal.Rows"/>
    public IStateStorage State => Journal.Rows;

    /// <summary>
    /// Everything that was durable, for <see cref="Replica.Recover"/>. Each enumeration reads the files again, and must
    /// end before anything is appended.
    /// </summary>
    public IEnumerable<JournalRecord> Records { get; } = records;

    /// <summary>
    /// True if the journal contains nothing of this replica: it never wrote here, or its journal was lost.
    /// </summary>
    public bool IsNew { get; } = isNew;

    /// <summary>What a crash had left unfinished, and was cut off. Null if there was nothing.</summary>
    public TornTail? Torn { get; } = torn;
}

/// <summary>
/// What a crash left unfinished at the end of a journal. It was cut off, and nothing of it had been confirmed.
/// </summary>
/// <param name="Offset">The offset of the cut in the file, in bytes.</param>
/// <param name="Record">The number of the first record that was cut off.</param>
internal sealed record TornTail(string File, long Offset, long Record);

/// <summary>Whether a journal can make anything durable. Only a healthy one can.</summary>
internal enum JournalState
{
    Healthy = 0,

    /// <summary>There was no room. The next flush tries again.</summary>
    OutOfSpace,

    /// <summary>It failed for good, see <see cref="JournalFailedException"/>.</summary>
    Failed,

    /// <summary>It was opened again, which ended this opening.</summary>
    Fenced,

    Closed,
}
