namespace OrleansPbft.Core;

/// <summary>
/// Chooses the replicas that are asked first to run a large read or draft, of which f + 1 equal results are enough
/// (docs/internals/endorsement.md#under-load-only-f--1-replicas-run-a-grain-call). The choice affects only speed. Not
/// thread-safe.
/// </summary>
/// <remarks>
/// The replicas that caused the least waiting time are chosen. A deliberately slow replica thus costs the sender no
/// more time than any other. If the chosen replicas do not suffice, the next rounds go to all replicas. The number of
/// those rounds doubles with each failure, so a replica that lies spoils few rounds.
/// </remarks>
/// <param name="count">How many of the candidates to choose.</param>
/// <param name="turn">How far a chosen replica's time may get ahead before it is replaced. Long turns keep its caches warm.</param>
internal sealed class ExecutorRotation(ReplicaSet candidates, int count, TimeSpan turn = default)
{
    private const int MinBackoff = 4;
    private const int MaxBackoff = 64;

    /// <summary>Waiting in vain counts so many times, so that a replica that is down is rarely tried.</summary>
    private const int SilenceWeight = 32;

    private readonly (TimeSpan Total, TimeSpan Last)[] _waits = new (TimeSpan, TimeSpan)[ClusterSize.MaxReplicas];
    private ReplicaSet _chosen;
    private int _backoff;
    private int _roundsForAll;

    /// <summary>Returns the replicas for the next round. If those are all candidates, report nothing about that round.</summary>
    public ReplicaSet Next()
    {
        if (_roundsForAll > 0)
        {
            _roundsForAll--;
            return candidates;
        }

        _chosen = candidates
            .ToIndexes()
            .OrderBy(index => _waits[index].Total - (_chosen.Contains(new(index)) ? turn : TimeSpan.Zero))
            .Take(count)
            .Aggregate(ReplicaSet.Empty, static (chosen, index) => chosen.With(new(index)));

        // The expected wait counts too, so that concurrent rounds get different replicas.
        foreach (var replica in _chosen)
            _waits[replica.Index].Total += _waits[replica.Index].Last;
        return _chosen;
    }

    public void OnAnswered(ReplicaId replica, TimeSpan waited) =>
        _waits[replica.Index] = (_waits[replica.Index].Total + waited, waited);

    /// <summary>One faulty replica spoils only some choices, so a success undoes much less than a failure adds.</summary>
    public void OnSufficed() => _backoff -= (_backoff + 7) / 8;

    /// <param name="silent">The chosen replicas that have not answered.</param>
    public void OnFailed(ReplicaSet silent, TimeSpan waited)
    {
        _roundsForAll = _backoff = Math.Clamp(2 * _backoff, MinBackoff, MaxBackoff);
        foreach (var replica in silent)
            _waits[replica.Index].Total += turn + (SilenceWeight * waited);
    }
}
