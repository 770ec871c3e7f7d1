using System.Collections.Immutable;

namespace OrleansPbft.Core;

/// <summary>
/// What a recovering replica's peers tell it: which of them vouch that it never spoke and, in case it did, how far they
/// had come themselves (ADR 0014).
/// </summary>
/// <remarks>Note only answers to this very incarnation. Older ones could be from before what was lost.</remarks>
internal sealed class IncarnationReports(ClusterSize cluster, ReplicaId self)
{
    private readonly Status?[] _first = new Status?[cluster.Replicas]; // the first answer of each peer that takes part

    // How far each of them has come since.
    private readonly SequenceNumber?[] _prepared = new SequenceNumber?[cluster.Replicas];

    // Of each peer that vouches: the incarnations that it knows.
    private readonly ImmutableArray<long>[] _incarnations = new ImmutableArray<long>[cluster.Replicas];
    private ReplicaSet _originals; // those of them that take part

    /// <summary>
    /// E: before this incarnation began, no correct replica had executed anything above it. It is the lowest number
    /// that q peers were not beyond in their first answers. Null until f + 1 peers have reached it.
    /// </summary>
    /// <remarks>
    /// It is not too low, because every quorum includes one of these q peers. It is not too high, because f + 1 peers
    /// never reach a Byzantine replica's number above all others. And it is found once all correct peers answer,
    /// because they all reach the highest number of any of them.
    /// </remarks>
    public SequenceNumber? HighestExecuted =>
        NotExceededBy(cluster.Quorum, static first => first.HighestPrepared) is { } bound
        && _prepared.Count(latest => latest >= bound) >= cluster.WeakQuorum
            ? bound
            : null;

    /// <summary>
    /// V: before this incarnation began, neither this replica nor a correct one had gone to a view above it. It is the
    /// lowest view that q - 1 peers had not given up in their first answers. More answers can lower it. Null until that
    /// many have answered.
    /// </summary>
    /// <remarks>
    /// q replicas gave up each view that was left. One of them is among these peers and correct, because the recovering
    /// replica is one of the f faults.
    /// </remarks>
    public View? HighestView => NotExceededBy(cluster.Quorum - 1, static first => first.WantedView);

    /// <summary>
    /// Returns true when this replica never took part in another incarnation. A group of replicas proves this for all
    /// its members: for each of them, q - 1 others in the group have heard of only one incarnation. Replicas that take
    /// part already were in such a group before.
    /// </summary>
    /// <remarks>
    /// It is not enough that q - 1 peers know of no other incarnation. One that vouched and then lost its disk, before
    /// anybody knew it, would be an original and vouch again, for an incarnation that it had forgotten.
    /// </remarks>
    /// <param name="own">The incarnations that this replica knows, with its own.</param>
    public bool IsOriginal(ImmutableArray<long> own)
    {
        _incarnations[self.Index] = own;
        var group = ReplicaSet.FirstN(cluster.Replicas);
        for (var before = ReplicaSet.Empty; before != group; )
        {
            before = group;
            foreach (var member in before)
            {
                var isMember =
                    !_incarnations[member.Index].IsDefaultOrEmpty
                    && (_originals.Contains(member) || KnownTo(before, member) >= cluster.Quorum - 1);
                if (!isMember)
                    group = group.Without(member);
            }
        }

        return group.Contains(self);
    }

    private int KnownTo(ReplicaSet group, ReplicaId member)
    {
        var (count, incarnation) = (0, _incarnations[member.Index][member.Index]);
        foreach (var other in group.Without(member))
        {
            if (_incarnations[other.Index] is { IsDefaultOrEmpty: false } known && known[member.Index] == incarnation)
                count++;
        }

        return incarnation == 0 ? 0 : count;
    }

    /// <summary>Notes a peer's answer.</summary>
    public void Note(Status answer)
    {
        _incarnations[answer.Sender.Index] =
            answer.Vouches && answer.Incarnations.Length == cluster.Replicas ? answer.Incarnations : [];
        _originals =
            answer.Vouches && answer.Incarnation == 0
                ? _originals.With(answer.Sender)
                : _originals.Without(answer.Sender);
        if (answer.Incarnation != 0)
            return; // a recovering replica has forgotten how far it had come
        _first[answer.Sender.Index] ??= answer;
        ref var prepared = ref _prepared[answer.Sender.Index];
        if (prepared is null || answer.HighestPrepared > prepared)
            prepared = answer.HighestPrepared;
    }

    private T? NotExceededBy<T>(int peers, Func<Status, T> value)
        where T : struct => _first.OfType<Status>().Select(value).Order().Cast<T?>().ElementAtOrDefault(peers - 1);
}
