using System.Collections.Immutable;

namespace OrleansPbft;

/// <summary>
/// The accepted answer to a <em>bundle</em>: a list of operations that are sent and executed together. The answer is
/// final, because f + 1 replicas gave it, and at most f are faulty.
/// </summary>
/// <param name="Results">The result of each operation of the bundle, in order.</param>
/// <param name="View">
/// The client's estimate of the cluster's current view. The view is not part of the agreed answer.
/// </param>
/// <param name="Sequence">
/// The sequence number at which the bundle was executed. For a read that was not ordered
/// (<see cref="AnswerPath.Quorum"/>), the last sequence number whose effects the results include.
/// </param>
/// <param name="Replicas">The replicas that gave this answer, f + 1 or more.</param>
public sealed record BundleOutcome(
    ImmutableArray<OperationResult> Results,
    View View,
    SequenceNumber Sequence,
    ReplicaSet Replicas
)
{
    /// <summary>Whether the operations were ordered, or answered by a quorum read.</summary>
    public AnswerPath Path { get; init; }
}

/// <summary>The accepted answer to a single operation. It is as final as a <see cref="BundleOutcome"/>.</summary>
/// <param name="Result">The operation's result.</param>
/// <param name="View">
/// The client's estimate of the cluster's current view. The view is not part of the agreed answer.
/// </param>
/// <param name="Sequence">
/// The sequence number at which the operation was executed. For a quorum read, the last sequence number whose effects
/// the result includes.
/// </param>
/// <param name="Replicas">The replicas that gave this answer, f + 1 or more.</param>
public readonly record struct OperationOutcome(
    OperationResult Result,
    View View,
    SequenceNumber Sequence,
    ReplicaSet Replicas
)
{
    /// <summary>Whether the operation was ordered, or answered by a quorum read.</summary>
    public AnswerPath Path { get; init; }
}

/// <summary>How the cluster found an answer.</summary>
public enum AnswerPath
{
    /// <summary>The replicas ordered the operations and executed them.</summary>
    Ordered = 0,

    /// <summary>
    /// A quorum read: a quorum of replicas answered from their current state, and nothing was ordered.
    /// </summary>
    Quorum,
}
