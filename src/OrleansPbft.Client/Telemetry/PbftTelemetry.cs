using System.Diagnostics;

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

    /// <summary>The attribute for the view number, which every span of a replica has.</summary>
    public const string View = "pbft.view";

    /// <summary>The attribute for the sequence number, which every span of the agreement on one batch has.</summary>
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

    /// <summary>
    /// The attribute for why something began, such as the reason for suspecting the primary in a view change.
    /// </summary>
    public const string Cause = "pbft.cause";

    /// <summary>Why something was dropped, refused or ended.</summary>
    public const string Reason = "pbft.reason";

    /// <summary>The attribute for the work that a grain call did, including nested calls, in steps.</summary>
    internal const string Steps = "pbft.steps";

    /// <summary>The attribute for the outcome of a span or measurement, such as "accepted" or "cancelled".</summary>
    public const string Outcome = "pbft.outcome";

    /// <summary>OpenTelemetry's standard attribute for the type of an error.</summary>
    public const string ErrorType = "error.type";

    /// <summary>The grain type and method of a call that has no agreed outcome, without its key.</summary>
    public const string Call = "pbft.call";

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
