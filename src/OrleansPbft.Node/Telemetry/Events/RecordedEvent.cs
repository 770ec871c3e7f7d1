namespace OrleansPbft.Node;

/// <summary>
/// The kinds of recorded events. Kinds that come from <see cref="ProtocolEventKind"/> keep their names and numbers. The
/// remaining kinds are reported by the replica's host.
/// </summary>
internal enum EventKind : byte
{
    None = 0,
    CheckpointStable = ProtocolEventKind.CheckpointStable,
    RefusedBusy = ProtocolEventKind.RefusedBusy,
    Deferred = ProtocolEventKind.Deferred,
    Resent = ProtocolEventKind.Resent,
    TransferStarted = ProtocolEventKind.TransferStarted,
    TransferCompleted = ProtocolEventKind.TransferCompleted,
    DonorDropped = ProtocolEventKind.DonorDropped,
    StateDiverged = ProtocolEventKind.StateDiverged,
    Suspected = ProtocolEventKind.Suspected,
    ViewGivenUp = ProtocolEventKind.ViewGivenUp,
    ViewChangeStarted = ProtocolEventKind.ViewChangeStarted,
    ViewEntered = ProtocolEventKind.ViewEntered,
    BatchFetched = ProtocolEventKind.BatchFetched,
    StatesDiffer = ProtocolEventKind.StatesDiffer,
    DifferenceFound = ProtocolEventKind.DifferenceFound,
    StateDamaged = ProtocolEventKind.StateDamaged,
    StateRepaired = ProtocolEventKind.StateRepaired,
    CallAbandoned = ProtocolEventKind.CallAbandoned,
    Outvoted = ProtocolEventKind.Outvoted,
    NotAgreed = ProtocolEventKind.NotAgreed,
    OutcomesDiffer = ProtocolEventKind.OutcomesDiffer,
    NotFinished = ProtocolEventKind.NotFinished,
    Accused = 64,
    Rotated,
    MadeFaulty,
    Healed,
    Halted, // must stay last, because arrays are sized by its value
}

/// <summary>An event at a replica. <see cref="EventFormatter"/> formats the event as a sentence when it is read.</summary>
/// <param name="Id">The event's number, from 1, assigned by the log.</param>
/// <param name="At">When the event happened, in microseconds since 1970.</param>
/// <param name="Sequence">The sequence number that the event concerns, or 0.</param>
/// <param name="About">The other replica that the event concerns, if any.</param>
/// <param name="Amount">The value of a <see cref="ProtocolEvent"/>, or an <see cref="EvidenceKind"/>.</param>
/// <param name="Suppressed">
/// How many events of this kind the replica has left out of the log since it last logged the kind.
/// </param>
/// <param name="Cause">The cause of a call's problem. It may quote state, and is only for this silo's operator.</param>
internal readonly record struct RecordedEvent(
    long Id,
    long At,
    int Replica,
    EventKind Kind,
    long View,
    long Sequence,
    int About,
    long Amount,
    long Suppressed = 0,
    string? Detail = null,
    string? Cause = null
);
