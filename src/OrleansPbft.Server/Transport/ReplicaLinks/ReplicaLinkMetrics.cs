using System.Diagnostics.Metrics;

namespace OrleansPbft.Server;

/// <summary>The metrics of each <see cref="ReplicaLink"/>.</summary>
internal sealed class ReplicaLinkMetrics
{
    private readonly UpDownCounter<long> _open;
    private readonly Counter<long> _refused;
    private readonly Counter<long> _closed;
    private readonly Counter<long> _sent;
    private readonly Counter<long> _received;
    private readonly Counter<long> _receivedBytes;
    private readonly Counter<long> _dropped;
    private readonly Counter<long> _dials;
    private readonly Meter _meter;

    public ReplicaLinkMetrics(IMeterFactory meters)
    {
        var meter = _meter = meters.Create("OrleansPbft");
        _open = meter.CreateUpDownCounter<long>("pbft.link.connections", "{connection}", "Connections with peers.");
        _refused = meter.CreateCounter<long>(
            "pbft.link.connections.refused",
            "{connection}",
            "Links refused before they were open, by reason."
        );
        _closed = meter.CreateCounter<long>(
            "pbft.link.connections.closed",
            "{connection}",
            "Links that ended, by cause."
        );
        _sent = meter.CreateCounter<long>("pbft.link.envelopes.sent", "{envelope}", "Envelopes queued for a peer.");
        _received = meter.CreateCounter<long>(
            "pbft.link.envelopes.received",
            "{envelope}",
            "Envelopes received from peers, before any check."
        );
        _receivedBytes = meter.CreateCounter<long>(
            "pbft.link.received",
            "By",
            "Bytes of envelopes received from peers."
        );
        _dials = meter.CreateCounter<long>(
            "pbft.link.dials",
            "{dial}",
            "Attempts to connect to a peer, by peer and outcome. All after the first that opened are reconnections."
        );
        _dropped = meter.CreateCounter<long>(
            "pbft.link.envelopes.dropped",
            "{envelope}",
            "Envelopes dropped because a peer's queue was full, by peer."
        );
    }

    /// <summary>Adds a gauge of the bytes that wait for each peer.</summary>
    public void Observe(Func<IEnumerable<(int Peer, int Bytes)>> queues) =>
        _meter.CreateObservableGauge(
            "pbft.link.queue",
            () =>
                queues()
                    .Select(static queue => new Measurement<long>(
                        queue.Bytes,
                        new KeyValuePair<string, object?>("pbft.peer", queue.Peer)
                    )),
            "By",
            "Bytes waiting to be sent, by peer."
        );

    /// <summary>Counts an attempt to connect to a peer.</summary>
    public void OnDialled(int peer, bool isOpen) =>
        _dials.Add(
            1,
            new KeyValuePair<string, object?>("pbft.peer", peer),
            new KeyValuePair<string, object?>("pbft.outcome", isOpen ? "Opened" : "Failed")
        );

    public void OnOpened() => _open.Add(1);

    public void OnRefused(LinkRefusal reason) =>
        _refused.Add(1, new KeyValuePair<string, object?>("pbft.reason", reason.ToString()));

    public void OnClosed(LinkEnd cause)
    {
        _open.Add(-1);
        _closed.Add(1, new KeyValuePair<string, object?>("pbft.reason", cause.ToString()));
    }

    public void OnSent() => _sent.Add(1);

    public void OnReceived(int bytes)
    {
        _received.Add(1);
        _receivedBytes.Add(bytes);
    }

    public void OnDropped(int peer, int envelopes) =>
        _dropped.Add(envelopes, new KeyValuePair<string, object?>("pbft.peer", peer));
}
