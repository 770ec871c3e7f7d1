namespace OrleansPbft.Core;

/// <summary>
/// What a replica tells its own leader. It is a snapshot, so only the newest one matters. If one is lost, a request may
/// wait until it is forwarded again.
/// </summary>
/// <param name="IsPrimary">
/// True if the leader leads: this replica is the primary of the view, and the view is active.
/// </param>
/// <param name="NextSequence">The first sequence number that was free to propose when the view became active, or when the leader was replaced.</param>
internal sealed record LeaderUpdate(
    View View,
    bool IsPrimary,
    SequenceNumber NextSequence,
    SequenceNumber LastExecuted,
    SequenceNumber StableCheckpoint
)
{
    /// <summary>
    /// Requests that no longer wait at the replica, though this leader has not proposed them: they were executed, or
    /// never will be. Null if there are none.
    /// </summary>
    public IReadOnlyList<RequestId>? Evicted { get; init; }

    /// <summary>Requests that were ordered, but deferred. Null if there are none.</summary>
    public IReadOnlySet<RequestId>? Deferred { get; init; }

    /// <inheritdoc cref="ReplicatedState.RequestedCheckpoint"/>
    public SequenceNumber RequestedCheckpoint { get; init; }

    /// <inheritdoc cref="ReplicatedState.DefersUntil"/>
    public SequenceNumber DefersUntil { get; init; }
}
