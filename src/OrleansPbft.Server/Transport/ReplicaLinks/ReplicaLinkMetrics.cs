using System.Diagnostics.Metrics;
using OrleansPbft.Security;

namespace OrleansPbft.Server;

/// <summary>The metrics of each <see cref="ReplicaLink"/>.</summary>
internal sealed class ReplicaLinkMetrics
{
    private const string Peer = "pbft.peer";
    private const string Reason = "pbft.reason";
    private const string Outcome = "pbft.outcome";

    private readonly TaggedCounter _open;
    private readonly TaggedCounter _refused;
    private readonly TaggedCounter _closed;
    private readonly TaggedCounter _sent;
    private readonly TaggedCounter _received;
    private readonly TaggedCounter _receivedBytes;
    private readonly TaggedCounter _dropped;
    private readonly TaggedCounter _dials;
    private readonly Meter _meter;

    public ReplicaLinkMetrics(IMeterFactory meters)
    {
        var meter = _meter = meters.Create("OrleansPbft");
        _open = new TaggedCounter(
            meter,
            "pbft.link.connections",
            "{connection}",
            "Connections with peers.",
            isUpDown: true
        ).Declare();
        _refused = new TaggedCounter(
            meter,
            "pbft.link.connections.refused",
            "{connection}",
            "Links refused before they were open, by reason."
        ).Declare(Reason, Enum.GetNames<LinkRefusal>());
        _closed = new TaggedCounter(
            meter,
            "pbft.link.connections.closed",
            "{connection}",
            "Links that ended, by cause."
        ).Declare(Reason, Enum.GetNames<LinkEnd>());
        _sent = new TaggedCounter(
            meter,
            "pbft.link.envelopes.sent",
            "{envelope}",
            "Envelopes queued for a peer."
        ).Declare();
        _received = new TaggedCounter(
            meter,
            "pbft.link.envelopes.received",
            "{envelope}",
            "Envelopes received from peers, before any check."
        ).Declare();
        _receivedBytes = new TaggedCounter(
            meter,
            "pbft.link.received",
            "By",
            "Bytes of envelopes received from peers."
        ).Declare();
        _dials = new(
            meter,
            "pbft.link.dials",
            "{dial}",
            "Attempts to connect to a peer, by peer and outcome. All after the first that opened are reconnections."
        );
        _dropped = new(
            meter,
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
                        new KeyValuePair<string, object?>(Peer, queue.Peer)
                    )),
            "By",
            "Bytes waiting to be sent, by peer."
        );

    /// <summary>Begins the counters of a peer at 0.</summary>
    public void Declare(int peer)
    {
        _dials.Declare(Outcome, ["Opened", "Failed"], new(Peer, peer));
        _dropped.Declare(new(Peer, peer));
    }

    /// <summary>Counts an attempt to connect to a peer.</summary>
    public void OnDialled(int peer, bool isOpen) =>
        _dials.Add(1, new(Peer, peer), new(Outcome, isOpen ? "Opened" : "Failed"));

    public void OnOpened() => _open.Add(1);

    public void OnRefused(LinkRefusal reason) => _refused.Add(1, new(Reason, reason.ToString()));

    public void OnClosed(LinkEnd cause)
    {
        _open.Add(-1);
        _closed.Add(1, new(Reason, cause.ToString()));
    }

    public void OnSent() => _sent.Add(1);

    public void OnReceived(int bytes)
    {
        _received.Add(1);
        _receivedBytes.Add(bytes);
    }

    public void OnDropped(int peer, int envelopes) => _dropped.Add(envelopes, new(Peer, peer));
}
