namespace OrleansPbft;

/// <summary>
/// The accepted answer to a <em>bundle</em>: a list of operations that are sent and executed together. The answer is
/// final, because f + 1 replicas returned it, and at most f are faulty.
/// </summary>
public sealed record BundleAnswer
{
    internal BundleAnswer(
        ImmutableArray<OperationResult> results,
        View view,
        SequenceNumber sequence,
        ReplicaSet replicas
    )
    {
        Results = results;
        View = view;
        Sequence = sequence;
        Replicas = replicas;
    }

    /// <summary>The result of each operation of the bundle, in order.</summary>
    public ImmutableArray<OperationResult> Results { get; internal init; }

    /// <summary>The client's estimate of the cluster's current view. The view is not part of the agreed answer.</summary>
    public View View { get; internal init; }

    /// <summary>
    /// The sequence number at which the bundle was executed. For a read that was not ordered
    /// (<see cref="AnswerPath.Quorum"/>), the last sequence number whose effects the results include.
    /// </summary>
    public SequenceNumber Sequence { get; internal init; }

    /// <summary>The replicas that returned this answer, f + 1 or more.</summary>
    public ReplicaSet Replicas { get; internal init; }

    /// <summary>Whether the operations were ordered, or answered by a quorum read.</summary>
    public AnswerPath Path { get; internal init; }
}

/// <summary>The accepted answer to a single operation. It is as final as a <see cref="BundleAnswer"/>.</summary>
public readonly record struct OperationAnswer
{
    internal OperationAnswer(OperationResult result, View view, SequenceNumber sequence, ReplicaSet replicas)
    {
        Result = result;
        View = view;
        Sequence = sequence;
        Replicas = replicas;
    }

    /// <summary>The operation's result.</summary>
    public OperationResult Result { get; internal init; }

    /// <summary>The client's estimate of the cluster's current view. The view is not part of the agreed answer.</summary>
    public View View { get; internal init; }

    /// <summary>
    /// The sequence number at which the operation was executed. For a quorum read, the last sequence number whose effects
    /// the result includes.
    /// </summary>
    public SequenceNumber Sequence { get; internal init; }

    /// <summary>The replicas that returned this answer, f + 1 or more.</summary>
    public ReplicaSet Replicas { get; internal init; }

    /// <summary>Whether the operation was ordered, or answered by a quorum read.</summary>
    public AnswerPath Path { get; internal init; }
}

/// <summary>How the cluster produced an answer: by ordering, or by a quorum read.</summary>
public enum AnswerPath
{
    /// <summary>The replicas ordered the operations and executed them.</summary>
    Ordered = 0,

    /// <summary>A quorum read: a quorum of replicas answered from their current state, and nothing was ordered.</summary>
    Quorum,
}
