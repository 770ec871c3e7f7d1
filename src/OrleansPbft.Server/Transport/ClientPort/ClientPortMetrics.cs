using System.Diagnostics.Metrics;
using OrleansPbft.Core;
using OrleansPbft.Security;

namespace OrleansPbft.Server;

/// <summary>The metrics of the <see cref="ClientPort"/>.</summary>
internal sealed class ClientPortMetrics
{
    private const string Reason = "pbft.reason";

    private static readonly string[] RejectNames = Enum.GetNames<RejectReason>();
    private static readonly string[] CauseNames = Enum.GetNames<CloseCause>();

    private readonly TaggedCounter _connections;
    private readonly TaggedCounter _refused;
    private readonly TaggedCounter _delayed;
    private readonly TaggedCounter _closed;
    private readonly TaggedCounter _requests;
    private readonly TaggedCounter _rejected;
    private readonly TaggedCounter _dropped;
    private readonly TaggedCounter _throttled;

    public ClientPortMetrics(IMeterFactory meters)
    {
        var meter = meters.Create("OrleansPbft");
        _connections = new TaggedCounter(
            meter,
            "pbft.client_port.connections",
            "{connection}",
            "Open connections.",
            isUpDown: true
        ).Declare();
        _refused = new TaggedCounter(
            meter,
            "pbft.client_port.connections.refused",
            "{connection}",
            "Connections refused before they were open."
        ).Declare(Reason, Enum.GetNames<ClientRefusal>());
        _delayed = new TaggedCounter(
            meter,
            "pbft.client_port.connections.delayed",
            "{connection}",
            "Connections that had to wait because others of their address were closed."
        ).Declare();
        _closed = new TaggedCounter(
            meter,
            "pbft.client_port.connections.closed",
            "{connection}",
            "Connections that ended, by cause."
        ).Declare(Reason, CauseNames);
        _requests = new TaggedCounter(
            meter,
            "pbft.client_port.requests",
            "{request}",
            "Authentic requests handed to a replica."
        ).Declare();
        _rejected = new TaggedCounter(
            meter,
            "pbft.client_port.envelopes.rejected",
            "{envelope}",
            "Invalid envelopes, dropped before a replica saw them."
        ).Declare(Reason, RejectNames);
        _throttled = new TaggedCounter(
            meter,
            "pbft.client_port.throttled",
            "{pause}",
            "Times that a connection was not read for a while, because its client had exceeded its share of the time."
        ).Declare();
        _dropped = new TaggedCounter(
            meter,
            "pbft.client_port.replies.dropped",
            "{reply}",
            "Replies dropped because their client did not read them."
        ).Declare();
    }

    public void OnOpened() => _connections.Add(1);

    public void OnRefused(ClientRefusal reason) => _refused.Add(1, new(Reason, reason.ToString()));

    public void OnDelayed() => _delayed.Add(1);

    public void OnClosed(CloseCause cause)
    {
        _connections.Add(-1);
        _closed.Add(1, new(Reason, CauseNames[(int)cause]));
    }

    public void OnThrottled() => _throttled.Add(1);

    public void OnRequest() => _requests.Add(1);

    public void OnRejected(RejectReason reason) => _rejected.Add(1, new(Reason, RejectNames[(int)reason]));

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
