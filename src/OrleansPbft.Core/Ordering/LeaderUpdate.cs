namespace OrleansPbft.Core;

/// <summary>
/// A replica's view and progress, as reported to its own <see cref="Leader"/>. Each update supersedes the earlier
/// updates. If an update is lost, a request may be delayed until the replica hands it over again.
/// </summary>
/// <param name="IsPrimary">
/// True if the leader may propose: this replica is the primary of the view, and the view is active.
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

    /// <summary>
    /// Requests that were in an executed batch but were skipped because a limit on work or memory was reached. They
    /// must be proposed again. Null if there are none.
    /// </summary>
    public IReadOnlySet<RequestId>? Deferred { get; init; }

    /// <inheritdoc cref="ReplicatedState.RequestedCheckpoint"/>
    public SequenceNumber RequestedCheckpoint { get; init; }

    /// <inheritdoc cref="IReplicaState.HighestPrepared"/>
    public SequenceNumber HighestPrepared { get; init; }

    /// <inheritdoc cref="IReplicaState.NullRequested"/>
    public SequenceNumber NullRequested { get; init; }

    /// <summary>Determines which requests must be endorsed, in a draft, before they can be proposed.</summary>
    public EndorsedServices Services { get; init; }

    /// <summary>
    /// The draft that must become the next proposal; null if there is none. Its batch has an outcome once enough
    /// replicas have tried the draft and endorsed that outcome. A leader that replaces another takes the draft over.
    /// </summary>
    public Draft? Draft { get; init; }

    /// <inheritdoc cref="ReplicatedState.DefersUntil"/>
    public SequenceNumber DefersUntil { get; init; }

    /// <summary>True if the leader is to propose its open draft, and to begin no further batch in this view.</summary>
    public bool IsResigning { get; init; }
}
