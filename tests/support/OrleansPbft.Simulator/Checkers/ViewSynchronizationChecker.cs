using OrleansPbft.Core;

namespace OrleansPbft.Simulator.Checkers;

/// <summary>
/// Checks that a correct replica leaves a view only after a quorum can have given up that view. The correct members of
/// that quorum are then enough to make all other replicas follow.
/// </summary>
/// <param name="cluster">The size of the cluster.</param>
/// <param name="isHonest">
/// Tells the Byzantine replicas from the others. A Byzantine replica may have told anybody anything.
/// </param>
internal sealed class ViewSynchronizationChecker(ClusterSize cluster, Func<ReplicaId, bool> isHonest)
{
    // For each replica, the lowest view that it has not given up.
    private readonly View[] _wanted = new View[cluster.Replicas];

    /// <summary>Checks a record that an honest replica writes to its journal.</summary>
    public void Writes(ReplicaId replica, in JournalRecord record)
    {
        if (
            record.Kind
            is not (JournalRecordKind.ViewsGivenUp or JournalRecordKind.ViewLeft or JournalRecordKind.ViewEntered)
        )
            return;
        var view = record.View;
        var givenUp = Enumerable.Range(0, cluster.Replicas).Count(i => _wanted[i] >= view || !isHonest(new(i)));
        if (record.Kind == JournalRecordKind.ViewLeft && givenUp < cluster.Quorum)
        {
            throw new SimulationFailedException(
                $"View synchronization: {replica} leaves for {view}, "
                    + $"and only {givenUp} replicas can have given up the view before it."
            );
        }

        if (view > _wanted[replica.Index])
            _wanted[replica.Index] = view;
    }
}
