namespace OrleansPbft.Node;

/// <summary>Turns events into sentences.</summary>
internal static class EventFormatter
{
    public static EventDocument Describe(in RecordedEvent what) =>
        new(
            what.Id,
            At: new Instant(what.At).ToDateTimeOffset().UtcDateTime,
            what.Replica,
            what.Kind.ToString(),
            what.View,
            what.Sequence,
            Severity: SeverityOf(what.Kind),
            Text: $"replica {what.Replica} {Say(what)}",
            About: IsAboutAnother(what.Kind) ? what.About : null
        );

    /// <summary>Describes an event, as a sentence without its subject.</summary>
    public static string Say(in RecordedEvent what)
    {
        var text = what.Cause is null ? SayOnce(what) : $"{SayOnce(what)}: {what.Cause}";
        return what.Suppressed > 0 ? $"{text} (and {what.Suppressed} more like this since the last report)" : text;
    }

    /// <summary>Describes why a replica suspects its view.</summary>
    /// <param name="primary">How to name the primary of that view.</param>
    public static string Say(SuspicionCause cause, string primary = "its primary") =>
        cause switch
        {
            SuspicionCause.NoProgress => "nothing was executed although requests wait",
            SuspicionCause.TermEnded => $"{primary}'s term is over",
            SuspicionCause.Equivocation => $"{primary} was caught equivocating",
            SuspicionCause.NewViewOverdue => $"{primary} did not begin the view or make progress in time",
            SuspicionCause.PrimaryResigned => $"{primary} has resigned",
            SuspicionCause.PrimaryGone => $"{primary}'s process is gone",
            SuspicionCause.PrimarySilent => $"nothing comes from {primary}",
            SuspicionCause.SlowDisk => $"{primary}'s disk is much slower than its peers'",
            _ => "for no known reason",
        };

    /// <summary>Describes what a replica did wrong.</summary>
    public static string Say(EvidenceKind kind) =>
        kind switch
        {
            EvidenceKind.EquivocatingProposal => "two proposals for one sequence number",
            EvidenceKind.EquivocatingVote => "two votes in one phase",
            EvidenceKind.ProposalByBackup => "a proposal in a view that it does not lead",
            EvidenceKind.PrepareByPrimary => "a PREPARE for its own proposal",
            EvidenceKind.EquivocatingCheckpoint => "two digests of its state at one checkpoint",
            EvidenceKind.EquivocatingViewChange => "two VIEW-CHANGEs for one view",
            EvidenceKind.WrongNewView => "a NEW-VIEW that does not follow from its VIEW-CHANGEs",
            EvidenceKind.WrongChunk => "a chunk of state that does not match its digest",
            EvidenceKind.UnverifiedRequest => "a proposal with a request that its client did not sign",
            _ => "what no correct replica does",
        };

    private static string SayOnce(in RecordedEvent what) =>
        what.Kind switch
        {
            EventKind.CheckpointStable => $"has a stable checkpoint at n {what.Sequence}",
            EventKind.RefusedBusy => $"refused a request because {what.Amount} are waiting",
            EventKind.Deferred =>
                $"deferred {what.Amount} of the requests at n {what.Sequence} to a later batch, because client {what.Detail} had caused enough work in this one",
            EventKind.Resent => $"resent messages to replica {what.About}, which lacked them",
            EventKind.TransferStarted => $"fetches the state at n {what.Sequence} from its peers",
            EventKind.TransferCompleted => $"has fetched the state at n {what.Sequence}: {what.Amount} bytes",
            EventKind.StateDamaged => $"has found damage to its state, and verifies all ranges at n {what.Sequence}",
            EventKind.StateRepaired =>
                $"has repaired its state at n {what.Sequence}, with {what.Amount} chunks from its peers",
            EventKind.DonorDropped => $"no longer asks replica {what.About} for the state at n {what.Sequence}",
            EventKind.StateDiverged =>
                $"has a different state at n {what.Sequence} than a quorum certified, and neither votes nor replies until it is repaired",
            EventKind.Suspected => $"suspects view {what.View}: {Say((SuspicionCause)what.Amount)}",
            EventKind.ViewGivenUp => $"has given up view {what.View}, and leaves it once a quorum has",
            EventKind.ViewChangeStarted => $"left its view and changes to view {what.View}",
            EventKind.ViewEntered => $"entered view {what.View}, led by replica {what.About}",
            EventKind.Rotated => $"entered view {what.View}, led by replica {what.About}, in the planned rotation",
            EventKind.BatchFetched => $"asks replica {what.About} for the batch at n {what.Sequence}",
            EventKind.StatesDiffer =>
                $"sees that more than f replicas have different states at n {what.Sequence}, and stops serving. "
                    + "'pbft doctor' says how to continue",
            EventKind.DifferenceFound =>
                $"had other values at n {what.Sequence} than the others, probably in {what.Detail}. "
                    + "If the machine is sound, report a bug of OrleansPbft",
            EventKind.Accused => $"accuses replica {what.About} of {Say((EvidenceKind)what.Amount)}{Place(what)}",
            EventKind.MadeFaulty => $"has an injected fault: {what.Detail}",
            EventKind.Healed => "was healed",
            EventKind.NotAgreed =>
                $"sees no agreement on {what.Detail} at n {what.Sequence}, so the call failed without effect",
            EventKind.NotFinished =>
                $"sees that too few replicas could finish {what.Detail} at n {what.Sequence}, so the call failed without effect",
            EventKind.OutcomesDiffer => $"compared the outcomes of {what.Detail} at n {what.Sequence}",
            EventKind.Outvoted => $"was outvoted on {what.Detail} at n {what.Sequence}, and applied the agreed outcome",
            EventKind.CallAbandoned => $"could not finish {what.Detail}",
            EventKind.Halted => $"halted: {what.Detail}",
            _ => "did something",
        };

    private static string Place(in RecordedEvent what) =>
        what.Sequence > 0 ? $", at n {what.Sequence} in view {what.View}" : $", in view {what.View}";

    private static bool IsAboutAnother(EventKind kind) =>
        kind
            is EventKind.Accused
                or EventKind.Suspected
                or EventKind.ViewEntered
                or EventKind.Rotated
                or EventKind.Resent
                or EventKind.DonorDropped;

    private static string SeverityOf(EventKind kind) =>
        kind switch
        {
            EventKind.StateDiverged
            or EventKind.StateDamaged
            or EventKind.StatesDiffer
            or EventKind.DifferenceFound
            or EventKind.Accused
            or EventKind.MadeFaulty
            or EventKind.Halted => EventDocument.Fault,
            EventKind.RefusedBusy
            or EventKind.NotAgreed
            or EventKind.NotFinished
            or EventKind.OutcomesDiffer
            or EventKind.Outvoted
            or EventKind.CallAbandoned
            or EventKind.TransferStarted
            or EventKind.DonorDropped
            or EventKind.Suspected
            or EventKind.ViewGivenUp
            or EventKind.ViewChangeStarted => EventDocument.Warning,
            _ => EventDocument.Info,
        };
}
