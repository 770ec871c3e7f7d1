namespace OrleansPbft.Server;

internal sealed class ReplicaLinkMetrics(Meter meter)
{
    private readonly TaggedCounter _open = new TaggedCounter(
        meter,
        "pbft.link.connections",
        "{connection}",
        "Connections with peers.",
        isUpDown: true
    ).Declare();
    private readonly TaggedCounter _refused = meter
        .Counter(
            "pbft.link.connections.refused",
            "{connection}",
            "Links refused before they were open, by pbft.reason."
        )
        .Declare(PbftTelemetry.Reason, Enum.GetNames<LinkRefusal>());
    private readonly TaggedCounter _closed = meter
        .Counter("pbft.link.connections.closed", "{connection}", "Links that ended, by pbft.reason.")
        .Declare(PbftTelemetry.Reason, Enum.GetNames<LinkEnd>());
    private readonly TaggedCounter _sent = meter
        .Counter("pbft.link.envelopes.sent", "{envelope}", "Envelopes queued for a peer.")
        .Declare();
    private readonly TaggedCounter _received = meter
        .Counter("pbft.link.envelopes.received", "{envelope}", "Envelopes received from peers, before any check.")
        .Declare();
    private readonly TaggedCounter _receivedBytes = meter
        .Counter("pbft.link.received", "By", "Bytes of envelopes received from peers.")
        .Declare();
    private readonly TaggedCounter _dials = meter.Counter(
        "pbft.link.dials",
        "{dial}",
        "Attempts to connect to a peer, by pbft.peer and pbft.outcome. All after the first that opened are reconnections."
    );
    private readonly TaggedCounter _dropped = meter.Counter(
        "pbft.link.envelopes.dropped",
        "{envelope}",
        "Envelopes dropped because a peer's queue was full, by pbft.peer."
    );

    /// <summary>Adds a gauge of the bytes that wait for each peer.</summary>
    public void Observe(Func<IEnumerable<(int Peer, int Bytes)>> queues) =>
        meter.CreateObservableGauge(
            "pbft.link.queue",
            () =>
                queues()
                    .Select(static queue => new Measurement<long>(
                        queue.Bytes,
                        new KeyValuePair<string, object?>(PbftTelemetry.Peer, queue.Peer)
                    )),
            "By",
            "Bytes waiting to be sent, by pbft.peer."
        );

    /// <summary>Begins the counters of a peer at 0.</summary>
    public void Declare(int peer)
    {
        _dials.Declare(PbftTelemetry.Outcome, ["Opened", "Failed"], new(PbftTelemetry.Peer, peer));
        _dropped.Declare(new(PbftTelemetry.Peer, peer));
    }

    public void OnDialled(int peer, bool isOpen) =>
        _dials.Add(1, new(PbftTelemetry.Peer, peer), new(PbftTelemetry.Outcome, isOpen ? "Opened" : "Failed"));

    public void OnOpened() => _open.Add(1);

    public void OnRefused(LinkRefusal reason) => _refused.Add(1, new(PbftTelemetry.Reason, reason.ToString()));

    public void OnClosed(LinkEnd cause)
    {
        _open.Add(-1);
        _closed.Add(1, new(PbftTelemetry.Reason, cause.ToString()));
    }

    public void OnSent() => _sent.Add(1);

    public void OnReceived(int bytes)
    {
        _received.Add(1);
        _receivedBytes.Add(bytes);
    }

    public void OnDropped(int peer, int envelopes) => _dropped.Add(envelopes, new(PbftTelemetry.Peer, peer));
}
