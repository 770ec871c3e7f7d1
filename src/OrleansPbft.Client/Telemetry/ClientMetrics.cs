using System.Diagnostics.Metrics;

namespace OrleansPbft.Client;

/// <summary>The metrics of all clients of a process.</summary>
internal static class ClientMetrics
{
    private static readonly string[] ReadNames = ["accepted", "asked-again", "ordered"];
    private static readonly string[] RejectNames = Enum.GetNames<RejectReason>();
    private static readonly string[] FailureNames =
    [
        nameof(PbftTimeoutException),
        nameof(PbftBusyException),
        nameof(PbftConnectionException),
        nameof(PbftNotListedException),
        nameof(PbftSessionLostException),
        nameof(PbftResultDroppedException),
        nameof(PbftFaultyClusterException),
        nameof(System.Security.Cryptography.CryptographicException),
    ];

    private static readonly Meter Meter = new(PbftTelemetry.Name);
    private static readonly Histogram<double> Durations = Meter.Durations(
        "pbft.client.request.duration",
        "Time from the submission of a request until its result is accepted."
    );

    private static readonly TaggedCounter Failures = Meter
        .Counter(
            "pbft.client.requests.failed",
            "{request}",
            "Requests that ended without an accepted result, by pbft.reason."
        )
        .Declare(PbftTelemetry.Reason, FailureNames);

    private static readonly TaggedCounter Rejected = Meter
        .Counter("pbft.client.envelopes.rejected", "{envelope}", "Replies that failed authentication, by pbft.reason.")
        .Declare(PbftTelemetry.Reason, RejectNames);

    private static readonly TaggedCounter Reads = Meter
        .Counter(
            "pbft.client.reads",
            "{read}",
            "Reads that were accepted, retried, or ordered instead, by pbft.outcome."
        )
        .Declare(PbftTelemetry.Outcome, ReadNames);

    private static readonly TaggedCounter Retransmissions = Meter
        .Counter("pbft.client.retransmissions", "{request}", "Requests retransmitted because no result had arrived.")
        .Declare();

    private static readonly TaggedCounter ReceiverFailures = Meter
        .Counter(
            "pbft.client.receiver.failures",
            "{failure}",
            "Exceptions while a client handled a message: a defect of the client or its observer."
        )
        .Declare();

    /// <summary>Publishes the metrics, so that their series exist before a client's first event.</summary>
    public static void Publish() => RuntimeHelpers.RunClassConstructor(typeof(ClientMetrics).TypeHandle);

    public static void OnAccepted(TimeSpan duration) => Durations.Record(duration.TotalSeconds);

    public static void OnFailed(Exception cause) => Failures.Add(1, new(PbftTelemetry.Reason, cause.GetType().Name));

    public static void OnRetransmitted() => Retransmissions.Add(1);

    public static void OnReceiverFailed() => ReceiverFailures.Add(1);

    public static void OnRead(ReadOutcome outcome) => Reads.Add(1, new(PbftTelemetry.Outcome, ReadNames[(int)outcome]));

    public static void OnRejected(RejectReason reason) =>
        Rejected.Add(1, new(PbftTelemetry.Reason, RejectNames[(int)reason]));
}

/// <summary>The outcome of an attempt at a quorum read.</summary>
internal enum ReadOutcome
{
    /// <summary>A quorum of replicas answered, and f + 1 of them gave the same answer.</summary>
    Accepted = 0,

    /// <summary>All replicas were asked again.</summary>
    AskedAgain,

    /// <summary>The operations were ordered instead.</summary>
    Ordered,
}
