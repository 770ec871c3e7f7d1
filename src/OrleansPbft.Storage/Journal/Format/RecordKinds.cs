namespace OrleansPbft.Storage;

/// <summary>
/// The kinds of records in files: those that replicas append (<see cref="JournalRecordKind"/>), and the journal's own.
/// </summary>
internal static class RecordKinds
{
    /// <summary>
    /// Says that the state of a checkpoint, or a later state, is durable in the database. The records up to that
    /// checkpoint can then be deleted.
    /// </summary>
    public const byte Snapshot = 16;

    /// <summary>A record without a body, whose only purpose is to state in its head that all earlier records are durable.</summary>
    public const byte Mark = 17;

    /// <summary>
    /// Written at the very end of a segment once the next segment exists, so that the loss of the next segment can be
    /// detected.
    /// </summary>
    public const byte Seal = 18;

    /// <summary>A flag on a record that was copied from an earlier segment, so that the earlier segment can be deleted.</summary>
    public const byte Repeated = 0x80;

    public static bool IsOfReplica(byte kind) =>
        kind != (byte)JournalRecordKind.None && Enum.IsDefined((JournalRecordKind)kind);

    /// <summary>
    /// Returns true for records that belong to one sequence number. Such a record is needed until a
    /// <see cref="Snapshot"/> record reaches that number.
    /// </summary>
    public static bool IsOfSequence(byte kind) =>
        IsOfReplica(kind)
        && (JournalRecordKind)kind
            is not (
                JournalRecordKind.ViewLeft
                or JournalRecordKind.ViewEntered
                or JournalRecordKind.Certificate
                or JournalRecordKind.ViewsGivenUp
                or JournalRecordKind.StateFetched
            );

    /// <summary>
    /// Returns true for the records that a replay skips: the journal's own records, and repeated copies of earlier
    /// records.
    /// </summary>
    public static bool IsOfJournal(byte kind) =>
        kind is Snapshot or Mark || ((kind & Repeated) != 0 && IsOfReplica((byte)(kind & ~Repeated)));

    public static string NameOf(byte kind) =>
        (byte)(kind & ~Repeated) switch
        {
            Snapshot => "Snapshot",
            Mark => "Mark",
            var other when IsOfReplica(other) => ((JournalRecordKind)other).ToString(),
            var other => $"kind {other}",
        };
}
