namespace OrleansPbft.Storage;

/// <summary>An opened journal, with the records that it contained.</summary>
/// <param name="Records">
/// Everything that was durable, for <see cref="Replica.Recover"/>. Each enumeration reads the files again, and must end
/// before anything is appended.
/// </param>
/// <param name="IsNew">
/// True if the journal contains nothing of this replica: it never wrote here, or its journal was lost.
/// </param>
/// <param name="Torn">The incomplete write that was truncated when the journal was opened, or null.</param>
internal sealed record RecoveredJournal(
    ReplicaJournal Journal,
    IEnumerable<JournalRecord> Records,
    bool IsNew,
    TornTail? Torn
)
{
    /// <inheritdoc cref="ReplicaJournal.Rows"/>
    public IStateStorage State => Journal.Rows;

    /// <inheritdoc cref="ReplicatedState.OptionsAt"/>
    public Func<SequenceNumber, ProtocolOptions>? OptionsAt { get; set; }
}

/// <summary>
/// An incomplete write that a crash left at the end of a journal. The flush never returned, so truncating these records
/// loses no vote that was sent.
/// </summary>
/// <param name="Offset">The offset of the cut in the file, in bytes.</param>
/// <param name="Record">The number of the first record that was cut off.</param>
internal sealed record TornTail(string File, long Offset, long Record);

/// <summary>The condition of an open journal. Only a healthy journal makes records durable.</summary>
internal enum JournalState
{
    Healthy = 0,

    /// <summary>The disk was full. The next flush tries again.</summary>
    OutOfSpace,

    /// <summary>The journal has failed permanently. See <see cref="JournalFailedException"/>.</summary>
    Failed,

    /// <summary>The journal was opened again, and the new instance has replaced this instance.</summary>
    Fenced,

    Closed,
}
