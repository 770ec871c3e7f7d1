using OrleansPbft.Core;

namespace OrleansPbft.Simulator.Checkers;

/// <summary>At most once: no replica applies an operation of the same (client, session, number) twice.</summary>
internal sealed class AtMostOnceChecker
{
    private readonly Dictionary<ReplicaId, Dictionary<(RequestId Request, int Index), SequenceNumber>> _applied = [];

    /// <summary>True if the replica has applied any part of the request.</summary>
    public bool WasApplied(ReplicaId replica, RequestId request) => By(replica).ContainsKey((request, 0));

    /// <summary>
    /// Notes that the replica lost everything after <paramref name="sequence"/>, so it has to apply that again.
    /// </summary>
    public void Restarted(ReplicaId replica, SequenceNumber sequence)
    {
        var applied = By(replica);
        foreach (var (part, at) in applied)
        {
            if (at > sequence)
                applied.Remove(part);
        }
    }

    /// <summary>Notes that the replica applied an operation of the batch at <paramref name="sequence"/>.</summary>
    public void Applied(ReplicaId replica, RequestId request, int index, SequenceNumber sequence)
    {
        if (!By(replica).TryAdd((request, index), sequence))
        {
            throw new SimulationFailedException(
                $"At most once: {replica} applied operation {index} of {request} twice."
            );
        }
    }

    private Dictionary<(RequestId Request, int Index), SequenceNumber> By(ReplicaId replica)
    {
        if (!_applied.TryGetValue(replica, out var applied))
            _applied.Add(replica, applied = []);
        return applied;
    }
}
