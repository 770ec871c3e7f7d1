using OrleansPbft.Core;

namespace OrleansPbft.Simulator.Checkers;

/// <summary>
/// Agreement (PBFT 3, 4.2): honest replicas execute the same batch at each sequence number, without gaps.
/// </summary>
internal sealed class AgreementChecker(SimulationReport report)
{
    private readonly List<Batch> _agreed = []; // the index is the sequence number minus 1
    private readonly Dictionary<ReplicaId, SequenceNumber> _executed = [];

    /// <summary>All executed batches, in order.</summary>
    public IReadOnlyList<Batch> History => _agreed;

    /// <summary>
    /// Notes that a replica has obtained the state after <paramref name="sequence"/> by a state transfer or by a
    /// restart from its journal.
    /// </summary>
    /// <remarks>
    /// A journal can lead further than the replica had executed. A replica with a wrong state executes nothing, but
    /// still keeps what is committed. Whatever it executes again is compared again.
    /// </remarks>
    public void Restored(ReplicaId replica, SequenceNumber sequence)
    {
        if (sequence.Value > _agreed.Count)
            throw new SimulationFailedException(
                $"Agreement: {replica} has the state at {sequence}, which nobody has executed."
            );
        _executed[replica] = sequence;
    }

    public void Executed(ReplicaId replica, SequenceNumber sequence, Batch batch)
    {
        var before = _executed.GetValueOrDefault(replica);
        if (sequence != before.Next)
            throw new SimulationFailedException($"Agreement: {replica} executed {sequence} after {before}.");
        _executed[replica] = sequence;

        if (sequence.Value > _agreed.Count)
        {
            _agreed.Add(batch);
            return;
        }

        report.Count(Occurrence.ExecutionsCompared);
        var agreed = _agreed[(int)sequence.Value - 1];
        if (batch.Digest != agreed.Digest || !batch.Encoding.Span.SequenceEqual(agreed.Encoding.Span))
        {
            throw new SimulationFailedException(
                $"Agreement: {replica} executed d:{batch.Digest} at {sequence}, another executed d:{agreed.Digest}."
            );
        }
    }
}
