using OrleansPbft.Simulator.Epochs;
using OrleansPbft.Simulator.Grains;

namespace OrleansPbft.Simulator.Endorsements;

/// <summary>
/// Checks the safety promises in docs/internals/endorsement.md#from-draft-to-outcome: it compares what replicas execute
/// with what correct replicas have computed.
/// </summary>
/// <remarks>A transaction is disputed in a slot if correct replicas differed on it there, or one abandoned it.</remarks>
internal sealed class OutcomeChecker(EpochChecker epochs, EpochReport report)
{
    private readonly Dictionary<string, List<Computed>> _byName = [];
    private readonly HashSet<SequenceNumber> _disputedPolls = [];

    /// <summary>Notes that a correct replica has tried a transaction.</summary>
    /// <param name="noise">Null if the replica could not finish.</param>
    public void Tried(Attempt attempt, SequenceNumber sequence, int? noise)
    {
        _byName.TryAdd(attempt.Name, []);
        var earlier = _byName[attempt.Name];
        var disputes =
            noise is null
            || earlier.Exists(other => (other.Attempt, other.Sequence) == (attempt, sequence) && other.Noise != noise);
        earlier.Add(new(attempt, sequence, noise, disputes));
        if (disputes && attempt.Trigger != Trigger.Client)
            _disputedPolls.Add(sequence);
    }

    public IEnumerable<SequenceNumber> DisputesOf(string name) =>
        TrialsOf(name).Where(static trial => trial.Disputes).Select(static trial => trial.Sequence).Distinct();

    public bool WasTriedBefore(string name, DateTimeOffset time) =>
        TrialsOf(name).Exists(trial => trial.Attempt.Time < time);

    /// <summary>Checks a transaction that has changed the state.</summary>
    public void Committed(TransactionRecord record, SequenceNumber sequence)
    {
        var attempt = record.Attempt;
        epochs.Require(
            TrialsIn(sequence, attempt.Name).Any(trial => trial.Attempt == attempt && trial.Noise == record.Noise),
            $"Forgery: no correct replica has computed the outcome of {attempt.Name} at {sequence} from the agreed state."
        );
        report.Count(
            DisputesOf(attempt.Name).Contains(sequence) ? EndorsementWitness.DisputedCallsAccepted
            : attempt.Kind == CallKind.Slow ? EndorsementWitness.SlowCallsAccepted
            : EndorsementWitness.CallsAccepted
        );
    }

    /// <summary>Checks the exception that a client got from its script.</summary>
    public void Threw(string name, SequenceNumber sequence, string message) =>
        epochs.Require(
            TrialsIn(sequence, name).Any(trial => trial.Noise is { } noise && message == Account.ErrorOf(name, noise)),
            $"Forgery: no correct replica has computed this error of {name} at {sequence}: {message}"
        );

    /// <summary>Checks a call that has failed for lack of endorsements.</summary>
    public void Failed(string name, SequenceNumber sequence)
    {
        var disputes = TrialsIn(sequence, name).Where(static trial => trial.Disputes).ToList();
        epochs.Require(
            disputes.Count > 0,
            $"Needless failure: {name} failed at {sequence}, although correct replicas did not differ."
        );
        report.Count(
            disputes.Exists(static trial => trial.Noise is null)
                ? EndorsementWitness.AbandonedCallsFailed
                : EndorsementWitness.DisputedCallsFailed
        );
    }

    public void PollFailed(SequenceNumber sequence)
    {
        epochs.Require(
            _disputedPolls.Contains(sequence),
            $"Needless failure: a poll failed at {sequence}, although correct replicas did not differ."
        );
        report.Count(GrainWitness.PollsFailed);
    }

    private List<Computed> TrialsOf(string name) => _byName.GetValueOrDefault(name, []);

    private IEnumerable<Computed> TrialsIn(SequenceNumber sequence, string name) =>
        TrialsOf(name).Where(trial => trial.Sequence == sequence);

    private sealed record Computed(Attempt Attempt, SequenceNumber Sequence, int? Noise, bool Disputes);
}
