namespace OrleansPbft.Server;

internal sealed class ClientPortMetrics(Meter meter)
{
    private static readonly string[] RejectNames = Enum.GetNames<RejectReason>();
    private static readonly string[] CauseNames = Enum.GetNames<CloseCause>();

    private readonly TaggedCounter _connections = new TaggedCounter(
        meter,
        "pbft.client_port.connections",
        "{connection}",
        "Open connections.",
        isUpDown: true
    ).Declare();
    private readonly TaggedCounter _refused = meter
        .Counter(
            "pbft.client_port.connections.refused",
            "{connection}",
            "Connections refused before they were open, by pbft.reason."
        )
        .Declare(PbftTelemetry.Reason, Enum.GetNames<ClientRefusal>());
    private readonly TaggedCounter _delayed = meter
        .Counter(
            "pbft.client_port.connections.delayed",
            "{connection}",
            "Connections that had to wait because others of their address were closed."
        )
        .Declare();
    private readonly TaggedCounter _closed = meter
        .Counter("pbft.client_port.connections.closed", "{connection}", "Connections that ended, by pbft.reason.")
        .Declare(PbftTelemetry.Reason, CauseNames);
    private readonly TaggedCounter _requests = meter
        .Counter("pbft.client_port.requests", "{request}", "Authentic requests handed to a replica.")
        .Declare();
    private readonly TaggedCounter _rejected = meter
        .Counter(
            "pbft.client_port.envelopes.rejected",
            "{envelope}",
            "Invalid envelopes, dropped before a replica saw them, by pbft.reason."
        )
        .Declare(PbftTelemetry.Reason, RejectNames);
    private readonly TaggedCounter _throttled = meter
        .Counter(
            "pbft.client_port.throttled",
            "{pause}",
            "Times that a connection was not read for a while, because its client had exceeded its share of the time."
        )
        .Declare();
    private readonly TaggedCounter _dropped = meter
        .Counter(
            "pbft.client_port.replies.dropped",
            "{reply}",
            "Replies dropped because their client did not read them."
        )
        .Declare();

    public void OnOpened() => _connections.Add(1);

    public void OnRefused(ClientRefusal reason) => _refused.Add(1, new(PbftTelemetry.Reason, reason.ToString()));

    public void OnDelayed() => _delayed.Add(1);

    public void OnClosed(CloseCause cause)
    {
        _connections.Add(-1);
        _closed.Add(1, new(PbftTelemetry.Reason, CauseNames[(int)cause]));
    }

    public void OnThrottled() => _throttled.Add(1);

    public void OnRequest() => _requests.Add(1);

    public void OnRejected(RejectReason reason) =>
        _rejected.Add(1, new(PbftTelemetry.Reason, RejectNames[(int)reason]));

    public void OnDropped(int replies) => _dropped.Add(replies);
}

/// <summary>Why the <see cref="ClientPort"/> refuses a connection. The names appear in metrics and in the log.</summary>
internal enum ClientRefusal
{
    NotWebSocket,
    OtherProtocol,
    OtherOrigin,
    OtherCluster,
    OldEpoch,
    NoReplica,
    Stopping,
}
