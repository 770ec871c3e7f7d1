using OrleansPbft.Core;

namespace OrleansPbft.Storage;

/// <summary>
/// The kinds of records in files: those that replicas append (<see cref="JournalRecordKind"/>), and the journal's own.
/// </summary>
internal static class RecordKinds
{
    /// <summary>A state or a later one is durable, so what it covers can be deleted.</summary>
    public const byte Snapshot = 16;

    /// <summary>A record without a body. Like every record, it says how far the journal is durable.</summary>
    public const byte Mark = 17;

    /// <summary>The last bytes of a segment, once the next one exists.</summary>
    public const byte Seal = 18;

    /// <summary>Set on a record that repeats one of an earlier segment, in case that segment is deleted.</summary>
    public const byte Repeated = 0x80;

    /// <summary>Returns true for records that replicas append.</summary>
    public static bool IsOfReplica(byte kind) =>
        kind != (byte)JournalRecordKind.None && Enum.IsDefined((JournalRecordKind)kind);

    /// <summary>
    /// Returns true for records about one sequence number. They are needed until a snapshot is there, or beyond.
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
    /// Returns true for records that replicas need not see: the journal's own, and repeated ones that were read before.
    /// </summary>
    public static bool IsOfJournal(byte kind) =>
        kind is Snapshot or Mark || ((kind & Repeated) != 0 && IsOfReplica((byte)(kind & ~Repeated)));

    /// <summary>Its name, for people.</summary>
    public static string NameOf(byte kind) =>
        (byte)(kind & ~Repeated) switch
        {
            Snapshot => "Snapshot",
            Mark => "Mark",
            var other when IsOfReplica(other) => ((JournalRecordKind)other).ToString(),
            var other => $"kind {other}",
        };
}
