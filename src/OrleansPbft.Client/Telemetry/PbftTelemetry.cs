namespace OrleansPbft.Client;

/// <summary>The names used in traces and metrics (docs/reference/telemetry.md).</summary>
internal static class PbftTelemetry
{
    /// <summary>
    /// The name of the meter, and of the source of clients' spans. Replicas have sources of their own
    /// (<see cref="SourceOf"/>).
    /// </summary>
    public const string Name = "OrleansPbft";

    /// <summary>Matches the sources of all replicas.</summary>
    internal const string AnyReplica = Name + ".replica-*";

    /// <summary>The view number, on every span of a replica.</summary>
    public const string View = "pbft.view";

    /// <summary>The sequence number, on every span of a batch.</summary>
    public const string Sequence = "pbft.sequence";

    /// <summary>The replica that a span or measurement comes from.</summary>
    /// <remarks>A process with only one replica also sets it on everything that it exports.</remarks>
    public const string Replica = "pbft.replica";

    /// <summary>The grain that did the work: <c>ClientGrain</c>, <c>LeaderGrain</c> or <c>ReplicaGrain</c>.</summary>
    public const string Grain = "pbft.grain";

    /// <summary>Another replica that a span, an event or a measurement is about.</summary>
    public const string Peer = "pbft.peer";

    /// <summary>How many requests the batch holds.</summary>
    public const string BatchSize = "pbft.batch.size";

    /// <summary>How many operations a client's request holds.</summary>
    public const string Operations = "pbft.operations";

    /// <summary>The first 8 hexadecimal digits of the digest of a batch or state.</summary>
    public const string Digest = "pbft.digest";

    /// <summary>Why something began, such as a view change.</summary>
    public const string Cause = "pbft.cause";

    /// <summary>Why something was dropped, refused or ended.</summary>
    public const string Reason = "pbft.reason";

    /// <summary>The steps of a grain call, including its nested calls.</summary>
    internal const string Steps = "pbft.steps";

    /// <summary>The outcome of a span or measurement.</summary>
    public const string Outcome = "pbft.outcome";

    /// <summary>The exception or error of a failed span. <c>Rejected</c> if a grain or service has refused the call.</summary>
    public const string ErrorType = "error.type";

    /// <summary>The grain type and method of a call that failed as <c>NotAgreed</c> or <c>NotFinished</c>, without the key.</summary>
    public const string Call = "pbft.call";

    /// <summary>The primary of a new view.</summary>
    public const string Primary = "pbft.primary";

    /// <summary>The checkpoint from which a new view starts.</summary>
    public const string Checkpoint = "pbft.checkpoint";

    /// <summary>How many batches a new view proposes again.</summary>
    public const string CarriedOver = "pbft.carried_over";

    /// <summary>The size of a state transfer.</summary>
    public const string Bytes = "pbft.bytes";

    /// <summary>The source of clients' spans.</summary>
    internal static readonly ActivitySource Source = new(Name);

    private static readonly ActivitySource[] Replicas =
    [
        .. Enumerable
            .Range(0, ClusterSize.MaxReplicas)
            .Select(static replica => new ActivitySource($"{Name}.replica-{replica}")),
    ];

    /// <summary>
    /// Returns the source of a replica's spans, such as <c>OrleansPbft.replica-2</c>. Separate sources let the replicas
    /// of one process be exported as separate OpenTelemetry resources.
    /// </summary>
    public static ActivitySource SourceOf(ReplicaId replica) => Replicas[replica.Index];
}
