using System.Collections.Immutable;

namespace OrleansPbft;

/// <summary>
/// The accepted answer to a bundle of operations. It is final: f + 1 replicas gave it, so at least one correct replica
/// did.
/// </summary>
/// <param name="Results">The result of each operation of the bundle, in order.</param>
/// <param name="View">The view that the client believes the cluster is in. The replicas did not agree on this.</param>
/// <param name="Sequence">
/// The sequence number at which the bundle was executed. After a quorum read: the last one whose effects the results
/// include.
/// </param>
/// <param name="Replicas">The replicas that gave this answer, f + 1 or more.</param>
public sealed record BundleOutcome(
    ImmutableArray<OperationResult> Results,
    View View,
    SequenceNumber Sequence,
    ReplicaSet Replicas
)
{
    /// <summary>How the cluster found the answer.</summary>
    public AnswerPath Path { get; init; }
}

/// <summary>The accepted answer to a single operation. It is as final as a <see cref="BundleOutcome"/>.</summary>
/// <param name="Result">The operation's result.</param>
/// <param name="View">The view that the client believes the cluster is in. The replicas did not agree on this.</param>
/// <param name="Sequence">
/// The sequence number at which it was executed. After a quorum read: the last one whose effects the result includes.
/// </param>
/// <param name="Replicas">The replicas that gave this answer, f + 1 or more.</param>
public readonly record struct OperationOutcome(
    OperationResult Result,
    View View,
    SequenceNumber Sequence,
    ReplicaSet Replicas
)
{
    /// <summary>How the cluster found the answer.</summary>
    public AnswerPath Path { get; init; }
}

/// <summary>How the cluster found an answer.</summary>
public enum AnswerPath
{
    /// <summary>The replicas ordered the operations and executed them.</summary>
    Ordered = 0,

    /// <summary>q replicas were asked for their state. Nothing was ordered.</summary>
    Quorum,
}
