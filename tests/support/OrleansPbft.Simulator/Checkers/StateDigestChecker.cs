namespace OrleansPbft.Simulator.Checkers;

/// <summary>
/// Equal histories must give equal states. So all honest replicas have the same digest at a sequence number, in
/// CHECKPOINTs, too.
/// </summary>
internal sealed class StateDigestChecker(SimulationReport report)
{
    private readonly Dictionary<SequenceNumber, (Digest Digest, ReplicaId Of)> _digests = [];

    /// <summary>Checks the digest of a replica's state after it executed <paramref name="sequence"/>.</summary>
    public void Digested(ReplicaId replica, SequenceNumber sequence, Digest digest)
    {
        if (!_digests.TryGetValue(sequence, out var known))
        {
            _digests.Add(sequence, (digest, replica));
            return;
        }

        if (known.Of != replica)
            report.Count(Occurrence.DigestsCompared);
        if (known.Digest != digest)
        {
            throw new SimulationFailedException(
                $"State: after {sequence} {replica} has d:{digest}, {known.Of} has d:{known.Digest}."
            );
        }
    }
}
