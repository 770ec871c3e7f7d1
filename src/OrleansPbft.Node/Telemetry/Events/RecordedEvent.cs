using OrleansPbft.Core;

namespace OrleansPbft.Node;

/// <summary>
/// The kinds of events. Those of <see cref="ProtocolEventKind"/> that are shown have the same names and numbers
/// here. The host adds the rest.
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
    Accused = 64,
    Rotated,
    MadeFaulty,
    Healed,
    AnsweredDifferently,
    Halted, // must stay the last: it sizes arrays
}

/// <summary>
/// Something that happened at a replica. <see cref="EventFormatter"/> makes a sentence of it when somebody reads it.
/// </summary>
/// <param name="Id">Its number, from 1. The log sets it.</param>
/// <param name="At">When it happened, in microseconds since 1970.</param>
/// <param name="Sequence">n, or 0.</param>
/// <param name="About">The replica it concerns.</param>
/// <param name="Amount">As in <see cref="ProtocolEvent"/>, the <see cref="EvidenceKind"/>, or an operation.</param>
/// <param name="Suppressed">How many more of this kind happened here since the last one in the log.</param>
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
    string? Detail = null
);
