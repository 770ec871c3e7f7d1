using System.Globalization;
using System.Net.WebSockets;
using OrleansPbft.Client;
using OrleansPbft.Security;

namespace OrleansPbft.Server;

/// <summary>Accepts links from peers. It refuses, with a reason, whoever is not the replica it
/// claims to be, or has another cluster or version.</summary>
/// <remarks>Each peer has only one link, the newest. A peer whose link was closed for misconduct is
/// refused for a while, each time for twice as long.</remarks>
internal sealed class ReplicaPort
{
    private const string Direction = "from-peer";

    // A peer that is refused for misconduct gets its answer only after this time, because each new attempt costs both
    // sides a handshake.
    private static readonly TimeSpan PenaltyAnswer = TimeSpan.FromSeconds(1);

    // How many links one peer may open per second, and how many at once. The next one has to wait.
    private const int LinksPerSecond = 4;
    private static readonly TimeSpan MaxPaceWait = TimeSpan.FromSeconds(2);

    private readonly LinkIdentity _self;
    private readonly IPeerInbox _inbox;
    private readonly ReplicaLinkOptions _options;
    private readonly ReplicaLinkMetrics _metrics;
    private readonly TimeProvider _time;
    private readonly ILogger _log;
    private readonly RefusalLog _refusals;
    private readonly Action<ReplicaId> _onOpened;
    private readonly Lock _gate = new();
    private readonly Peer[] _peers; // gate
    private readonly TokenBuckets<ReplicaId> _pace;
    private volatile bool _isStopping;

    /// <summary>Makes a port. <paramref name="onOpened"/> is called when a peer's link opens.</summary>
    public ReplicaPort(
        LinkIdentity self,
        IPeerInbox inbox,
        ReplicaLinkOptions options,
        ReplicaLinkMetrics metrics,
        TimeProvider time,
        ILogger log,
        Action<ReplicaId> onOpened
    )
    {
        _self = self;
        _inbox = inbox;
        _options = options;
        _metrics = metrics;
        _time = time;
        _log = log;
        _onOpened = onOpened;
        _refusals = new(time);
        _pace = new(LinksPerSecond, ClusterSize.MaxReplicas, time);
        _peers =
        [
            .. Enumerable
                .Range(0, self.Membership.Cluster.Replicas)
                .Select(_ => new Peer { Penalty = options.Penalty }),
        ];
    }

    public bool IsOpen(ReplicaId peer)
    {
        lock (_gate)
            return _peers[peer.Index].Link is not null;
    }

    /// <summary>Why this peer's last link was refused, or that it runs twice; null if all is well.</summary>
    public string? RefusalOf(ReplicaId peer)
    {
        lock (_gate)
            return _peers[peer.Index].Refusal ?? _peers[peer.Index].Twins;
    }

    /// <summary>
    /// Notes that an envelope from a peer was rejected, for a reason that a correct peer never gives.
    /// </summary>
    public void OnRejected(ReplicaId peer)
    {
        lock (_gate)
            _peers[peer.Index].Link?.OnRejected();
    }

    /// <summary>Accepts no more links, and closes all that are open.</summary>
    public void Stop(LinkEnd reason)
    {
        _isStopping = true;
        lock (_gate)
        {
            foreach (var peer in _peers)
                peer.Link?.BeginClose(reason);
        }
    }

    /// <summary>Serves one link until it ends.</summary>
    public async Task HandleAsync(HttpContext context)
    {
        var peer = PeerOf(context.Request.Query["from"].ToString());
        if (FindObstacle(context, peer) is var (reason, detail))
        {
            if (reason == LinkRefusal.Penalty)
                await WaitAsync(PenaltyAnswer, context);
            await RefuseAsync(context, peer, reason, detail);
            return;
        }

        var wait = _pace.WaitOf(peer!.Value);
        _pace.Take(peer.Value);
        if (wait > TimeSpan.Zero)
            await WaitAsync(wait < MaxPaceWait ? wait : MaxPaceWait, context);
        if (context.RequestAborted.IsCancellationRequested)
            return;
        using var socket = await context.WebSockets.AcceptWebSocketAsync(
            new WebSocketAcceptContext
            {
                SubProtocol = ReplicaProtocol.Subprotocol,
                KeepAliveInterval = _options.MaxSilence / 2,
                KeepAliveTimeout = _options.MaxSilence,
            }
        );
        NoteProcess(peer.Value, context);
        await using var polled = _inbox.Poller is { } poller
            ? TlsConnection.PolledStreamOf(context)?.ContinueOn(poller, PolledStream.CreateShare(0.25))
            : null;
        await ServeAsync(peer.Value, socket);
    }

    /// <summary>Reports a peer that runs twice: a process whose link another one has replaced connects again.</summary>
    private void NoteProcess(ReplicaId peer, HttpContext context)
    {
        var now = (Id: context.Request.Query["process"].ToString(), Caller.Of(context).Address);
        lock (_gate)
        {
            var state = _peers[peer.Index];
            if (now.Id == state.Process.Id)
                return;
            if (now.Id == state.FormerProcess && state.Twins is null)
            {
                state.Twins =
                    $"Two processes run as replica {peer.Index}, from {now.Address} and {state.Process.Address}. Together they count as one faulty replica. Stop one of them.";
                _log.PeerRunsTwice(state.Twins);
            }
            else if (now.Id != state.FormerProcess)
            {
                state.Twins = null; // a restart
            }

            (state.FormerProcess, state.Process) = (state.Process.Id, now);
        }
    }

    private async Task WaitAsync(TimeSpan wait, HttpContext context) =>
        await Task.Delay(wait, _time, context.RequestAborted).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    private async Task ServeAsync(ReplicaId peer, WebSocket socket)
    {
        using var link = new IncomingLink(peer, socket, _self, _inbox, _options, _metrics, _time);
        Open(peer, link);
        var end = LinkEnd.Lost;
        try
        {
            end = await link.RunAsync();
        }
        finally
        {
            Close(peer, link, end);
        }
    }

    private void Open(ReplicaId peer, IncomingLink link)
    {
        IncomingLink? before;
        lock (_gate)
        {
            before = _peers[peer.Index].Link;
            _peers[peer.Index].Link = link;
            _peers[peer.Index].Refusal = null;
        }

        before?.BeginClose(LinkEnd.Replaced);
        _refusals.Forget(peer);
        _metrics.OnOpened(Direction);
        _log.PeerLinkOpened(peer.Index);
        if (_isStopping)
            link.BeginClose(LinkEnd.Shutdown); // Stop may have run before this link was known
        _onOpened(peer);
    }

    private void Close(ReplicaId peer, IncomingLink link, LinkEnd end)
    {
        lock (_gate)
        {
            var state = _peers[peer.Index];
            if (state.Link == link)
                state.Link = null;
            if (end.IsMisconduct())
            {
                state.RefusedSince = _time.GetTimestamp();
                state.RefusedFor = state.Penalty;
                state.Penalty = state.Penalty * 2 < _options.MaxPenalty ? state.Penalty * 2 : _options.MaxPenalty;
            }
        }

        _metrics.OnEnded(Direction);
        _metrics.OnClosed(end);
        if (end.IsMisconduct())
            _log.PeerMisconduct(peer.Index, end);
        else
            _log.PeerLinkClosed(peer.Index, end);
    }

    /// <summary>The replica that a peer claims to be; null if that is not one of the other replicas.</summary>
    private ReplicaId? PeerOf(string text) =>
        int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var index)
        && index < _peers.Length
        && index != _self.Replica.Index
            ? new(index)
            : null;

    private (LinkRefusal Reason, string Detail)? FindObstacle(HttpContext context, ReplicaId? peer)
    {
        if (!context.WebSockets.IsWebSocketRequest)
            return (LinkRefusal.NotWebSocket, "It is not a WebSocket request, so it does not come from a silo.");
        if (!context.WebSockets.WebSocketRequestedProtocols.Contains(ReplicaProtocol.Subprotocol))
        {
            return (
                LinkRefusal.Version,
                $"It speaks no version of the protocol that this silo supports ({ReplicaProtocol.Subprotocol}). Update the older of the two."
            );
        }

        if (context.Request.Query["cluster"].ToString() != _self.Membership.ClusterId.ToString())
        {
            return (
                LinkRefusal.Cluster,
                $"It belongs to another cluster, not to {_self.Membership.ClusterId}: it has another founding document. Compare the cluster.json of both."
            );
        }

        if (EpochParameter.Read(context) != _self.Membership.Epoch)
            return (LinkRefusal.Epoch, $"This silo is in epoch {_self.Membership.Epoch}.");

        if (
            peer is null
            || context.Request.Query["to"].ToString() != _self.Replica.Index.ToString(CultureInfo.InvariantCulture)
        )
        {
            return (
                LinkRefusal.Replica,
                $"It expects another replica than {_self.Replica.Index} here, or is none of the others. Are the addresses in its cluster.json right?"
            );
        }

        var certificate = context.Connection.ClientCertificate;
        if (
            TlsCertificate.FindProblem(
                certificate,
                _self.Membership.Identities[peer.Value.Index],
                $"replica {peer.Value.Index}"
            ) is
            { } problem
        )
            return (certificate is null ? LinkRefusal.NoCertificate : LinkRefusal.Key, problem);
        if (_isStopping)
            return (LinkRefusal.Stopping, "This silo is stopping.");
        lock (_gate)
        {
            var state = _peers[peer.Value.Index];
            if (state.RefusedFor == TimeSpan.Zero || _time.GetElapsedTime(state.RefusedSince) >= state.RefusedFor)
                return null;
            return (
                LinkRefusal.Penalty,
                $"Its last link was closed for misconduct, so it is refused for {state.RefusedFor.TotalSeconds:0.#} s."
            );
        }
    }

    private Task RefuseAsync(HttpContext context, ReplicaId? peer, LinkRefusal reason, string detail)
    {
        _metrics.OnRefused(reason);
        var caller = Caller.Of(context);
        // Otherwise a stranger may be using its name.
        var isItsKey = peer is { } claimed && caller.Client == _self.Membership.Identities[claimed.Index].ClientId;
        if (peer is { } known && isItsKey && reason is not (LinkRefusal.NotWebSocket or LinkRefusal.Stopping))
        {
            lock (_gate)
                _peers[known.Index].Refusal = $"The link from replica {known.Index} is refused: {detail}";
        }

        if (reason is not (LinkRefusal.Stopping or LinkRefusal.Epoch) && _refusals.MaySay(peer, reason, out var unsaid))
        {
            var who = peer is { } named ? $"replica {named.Index}{(isItsKey ? "" : " (as it claims)")}" : "a stranger";
            _log.PeerRefused(who, caller.Address, reason, detail, unsaid);
        }

        context.Response.Headers[ReplicaProtocol.RefusedHeader] = reason.ToString();
        return TypedResults.Problem(detail, statusCode: reason.Status()).ExecuteAsync(context);
    }

    private sealed class Peer
    {
        public IncomingLink? Link { get; set; }

        public string? Refusal { get; set; }

        /// <summary>The process of its last link.</summary>
        public (string? Id, System.Net.IPAddress? Address) Process { get; set; }

        public string? FormerProcess { get; set; }

        public string? Twins { get; set; }

        public TimeSpan Penalty { get; set; }

        public long RefusedSince { get; set; }

        public TimeSpan RefusedFor { get; set; }
    }
}
