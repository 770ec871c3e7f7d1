using System.Diagnostics;

namespace OrleansPbft.Client;

/// <summary>The names in traces and metrics (docs/reference/telemetry.md).</summary>
internal static class PbftTelemetry
{
    /// <summary>
    /// The name of the meter, and of the source of clients' spans. Replicas have sources of their own
    /// (<see cref="SourceOf"/>).
    /// </summary>
    public const string Name = "OrleansPbft";

    /// <summary>Matches the sources of all replicas.</summary>
    internal const string AnyReplica = Name + ".replica-*";

    /// <summary>v, on every span of a replica.</summary>
    public const string View = "pbft.view";

    /// <summary>n, on every span of a slot.</summary>
    public const string Sequence = "pbft.sequence";

    /// <summary>
    /// The replica that a span or measurement comes from. A process with only one replica also sets it on everything
    /// that it exports.
    /// </summary>
    public const string Replica = "pbft.replica";

    /// <summary>The grain that did the work of a span: one of <see cref="GrainNames"/>.</summary>
    public const string Grain = "pbft.grain";

    /// <summary>Another replica that a span, an event or a measurement is about.</summary>
    public const string Peer = "pbft.peer";

    /// <summary>How many requests the batch holds.</summary>
    public const string BatchSize = "pbft.batch.size";

    /// <summary>How many operations a client's request holds.</summary>
    public const string Operations = "pbft.operations";

    /// <summary>The first 8 hexadecimal digits of the digest of a batch or state.</summary>
    public const string Digest = "pbft.digest";

    /// <summary>Why something began, such as the SuspicionCause of a view change.</summary>
    public const string Cause = "pbft.cause";

    /// <summary>Why something was dropped, refused or ended.</summary>
    public const string Reason = "pbft.reason";

    /// <summary>How many steps a call of a grain took, with the calls inside it.</summary>
    internal const string Steps = "pbft.steps";

    /// <summary>How something ended.</summary>
    public const string Outcome = "pbft.outcome";

    /// <summary>What failed. This is OpenTelemetry's standard name.</summary>
    public const string ErrorType = "error.type";

    /// <summary>The source of clients' spans.</summary>
    internal static readonly ActivitySource Source = new(Name);

    private static readonly ActivitySource[] Replicas =
    [
        .. Enumerable
            .Range(0, ClusterSize.MaxReplicas)
            .Select(static replica => new ActivitySource($"{Name}.replica-{replica}")),
    ];

    /// <summary>
    /// The source of a replica's spans, such as <c>OrleansPbft.replica-2</c>. Each replica has its own, so that it can
    /// be a resource of its own in a shared process.
    /// </summary>
    public static ActivitySource SourceOf(ReplicaId replica) => Replicas[replica.Index];
}
