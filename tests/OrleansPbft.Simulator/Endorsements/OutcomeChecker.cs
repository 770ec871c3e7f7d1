using OrleansPbft.Simulator.Epochs;

namespace OrleansPbft.Simulator.Endorsements;

/// <summary>Checks the safety promises of ADR 0063 for the calls of a <see cref="ScriptedService"/>.</summary>
/// <remarks>It compares what replicas execute with what correct replicas have computed.</remarks>
internal sealed class OutcomeChecker(EpochChecker epochs, EpochReport report)
{
    // The hashes that correct replicas have computed. Null stands for a replica that could not finish the call.
    private readonly Dictionary<(ScriptedCall Call, SequenceNumber Sequence, long Before), HashSet<long?>> _tried = [];
    private readonly Dictionary<ScriptedCall, (SequenceNumber Sequence, long? Hash)> _settled = [];

    /// <summary>The service's state after all calls that any replica has executed.</summary>
    public long Hash { get; private set; }

    /// <summary>Notes that a correct replica has tried a call.</summary>
    /// <param name="after">The resulting state; null if the call was abandoned.</param>
    public void Tried(ScriptedCall call, SequenceNumber sequence, long before, long? after)
    {
        _tried.TryAdd((call, sequence, before), []);
        _tried[(call, sequence, before)].Add(after);
    }

    /// <summary>Checks a call that a replica has executed. A hash of null means not agreed.</summary>
    public void Settled(ScriptedCall call, SequenceNumber sequence, long? hash)
    {
        if (!_settled.TryAdd(call, (sequence, hash)))
        {
            epochs.Require(
                _settled[call] == (sequence, hash),
                $"One state: {call} was {_settled[call]}, and is now {(sequence, hash)}."
            );
            return;
        }

        var computed = _tried.GetValueOrDefault((call, sequence, Hash), []);
        if (hash is null)
        {
            var wasAbandoned = computed.Contains(null);
            epochs.Require(
                wasAbandoned || computed.Count > 1,
                $"Needless failure: {call} failed at {sequence}, although correct replicas did not differ."
            );
            report.Count(
                wasAbandoned ? EndorsementWitness.AbandonedCallsFailed : EndorsementWitness.DisputedCallsFailed
            );
            return;
        }

        epochs.Require(
            computed.Contains(hash),
            $"Forgery: no correct replica has computed the outcome of {call} at {sequence} from the agreed state."
        );
        Hash = hash.Value;
        report.Count(
            computed.Count > 1 ? EndorsementWitness.DisputedCallsAccepted
            : call.Kind == CallKind.Slow ? EndorsementWitness.SlowCallsAccepted
            : EndorsementWitness.CallsAccepted
        );
    }

    /// <summary>Checks the result that a client has accepted.</summary>
    public void Acknowledged(ScriptedCall call, OperationResult result) =>
        epochs.Require(
            _settled.TryGetValue(call, out var settled)
                && (
                    settled.Hash is { } hash
                        ? result.Status == OperationStatus.Done && result.Data.Span.SequenceEqual(Counter.Add(hash))
                        : result.Status == OperationStatus.NotAgreed
                ),
            $"Results: {call} returned a result ({result.Status}) that no replica has executed."
        );
}
