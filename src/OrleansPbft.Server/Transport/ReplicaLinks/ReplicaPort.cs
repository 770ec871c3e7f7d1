namespace OrleansPbft.Server;

/// <summary>
/// Answers the greetings with which peers open links (<see cref="ReplicaProtocol"/>). A caller is refused, with a
/// reason, if it is not the replica that it claims to be, or has another cluster, epoch or protocol version.
/// Thread-safe.
/// </summary>
internal sealed class ReplicaPort(
    ReverseConnections reverse,
    ReplicaLinkMetrics metrics,
    TimeProvider time,
    ILogger log
)
{
    private const int MaxQuotedLength = 64;
    private const string DuplicateDetail = "Both sides have dialed, and the other connection is used.";

    // A peer that has sent invalid messages is refused for a while. Each refusal is delayed by this time to slow down
    // the peer's retries, because each attempt costs both sides a TLS handshake.
    private static readonly TimeSpan PenaltyAnswer = TimeSpan.FromSeconds(1);

    // Each reason is logged once a minute for each peer, and for all strangers together.
    private readonly ConcurrentDictionary<(ReplicaId? Peer, LinkRefusal Reason), LogLimiter> _refusals = [];
    private volatile bool _isStopping;

    /// <summary>Accepts no more links.</summary>
    public void Stop() => _isStopping = true;

    /// <summary>Refuses a greeting, or accepts it and runs its connection until that ends.</summary>
    /// <param name="epoch">The current links; null if this silo runs no replica.</param>
    public async Task HandleAsync(HttpContext context, ReplicaLinks.OfEpoch? epoch)
    {
        var from = context.Request.Query["from"].ToString();
        var link = int.TryParse(from, NumberStyles.None, CultureInfo.InvariantCulture, out var index)
            ? epoch?.Links.ElementAtOrDefault(index)
            : null;
        var route = link is null ? null : new LinkRoute(epoch!.Self, new(index), epoch.Inbox);
        if (FindObstacle(context, epoch?.Self, route, link) is var (reason, detail))
        {
            if (reason == LinkRefusal.Penalty)
                await Task.Delay(PenaltyAnswer, time);
            Report(Caller.Of(context), route, link, reason, detail);
            if (!await reverse.TryReverseAsync(context, reason))
                await RefuseAsync(context, reason, detail);
        }
        else if (!await link!.TryAcceptAsync(context, route!.Epoch, () => ForgetRefusals(route.Peer)))
        {
            await RefuseAsync(context, LinkRefusal.Duplicate, DuplicateDetail);
        }
    }

    /// <summary>
    /// Quotes a value from the greeting for the log. A value that is long or has special characters is replaced by a
    /// placeholder.
    /// </summary>
    private static string Quote(string? value) =>
        value is not { Length: > MaxQuotedLength }
        && $"{value}".All(static letter => char.IsAsciiLetterOrDigit(letter) || letter is '.' or '-')
            ? $"'{value}'"
            : "an invalid value";

    private (LinkRefusal Reason, string Detail)? FindObstacle(
        HttpContext context,
        LinkIdentity? self,
        LinkRoute? route,
        ReplicaLink? link
    )
    {
        var (query, version) = (context.Request.Query, context.Request.Headers.Upgrade);
        if (context.Features.Get<IHttpUpgradeFeature>() is not { IsUpgradableRequest: true })
            return (LinkRefusal.NotUpgrade, "It is not an HTTP upgrade, so it does not come from a silo.");
        if (version != ReplicaProtocol.Version)
        {
            return (
                LinkRefusal.Version,
                $"It asks for the protocol {Quote(version)}, but this silo supports only '{ReplicaProtocol.Version}'. Update the older of the two."
            );
        }

        if (self is null)
            return (LinkRefusal.Epoch, "This silo runs no replica now.");
        if (query["cluster"] != self.Membership.ClusterId.ToString())
        {
            return (
                LinkRefusal.Cluster,
                $"It belongs to another cluster, {Quote(query["cluster"])}, not to '{self.Membership.ClusterId}': it has another founding document. Compare the cluster.json of both."
            );
        }

        if (EpochParameter.Read(context) != self.Membership.Epoch)
        {
            return (
                LinkRefusal.Epoch,
                $"It is in epoch {Quote(query["epoch"])}, but this silo is in epoch {self.Membership.Epoch}."
            );
        }

        if (route is null || query["to"] != self.Replica.Index.ToString(CultureInfo.InvariantCulture))
        {
            return (
                LinkRefusal.Replica,
                $"It is a link from {Quote(query["from"])} to {Quote(query["to"])}, but this is replica {self.Replica.Index} of {self.Addresses.Length}. Are the addresses in its cluster.json right?"
            );
        }

        var certificate = context.Connection.ClientCertificate;
        if (TlsCertificate.FindProblem(certificate, route.PeerKey, $"replica {route.Peer.Index}") is { } problem)
            return (certificate is null ? LinkRefusal.NoCertificate : LinkRefusal.Key, problem);
        if (_isStopping)
            return (LinkRefusal.Stopping, "This silo is stopping.");
        if (link!.PenaltyLeft is { Ticks: > 0 } left)
        {
            return (
                LinkRefusal.Penalty,
                $"Its last link was closed for misconduct, so it is refused for another {left.TotalSeconds:0.#} s."
            );
        }

        return query.ContainsKey("withdrawn") ? (LinkRefusal.Duplicate, DuplicateDetail) : null;
    }

    /// <summary>Tells the operator of a refusal, unless it is part of normal operation.</summary>
    private void Report(Caller caller, LinkRoute? route, ReplicaLink? link, LinkRefusal reason, string detail)
    {
        if (reason is LinkRefusal.Stopping or LinkRefusal.Duplicate)
            return;
        var isItsKey = route is not null && caller.Client == route.PeerKey.ClientId; // false for an impostor
        if (isItsKey && reason != LinkRefusal.NotUpgrade)
            link!.OnRefused(reason, detail);
        var limiter = _refusals.GetOrAdd((route?.Peer, reason), _ =>
            new(time.TimestampFrequency, burst: 1, perSecond: 1.0 / 60)
        );
        if (reason != LinkRefusal.Epoch && limiter.TryAdmit(time.GetTimestamp(), out var unsaid))
        {
            var who = route is null ? "a stranger" : $"replica {route.Peer.Index}{(isItsKey ? "" : " (as it claims)")}";
            log.PeerRefused(who, caller.Address, reason, detail, unsaid);
        }
    }

    /// <summary>Once a peer's link was accepted, its next refusal is news, and is logged at once.</summary>
    private void ForgetRefusals(ReplicaId peer)
    {
        foreach (var reason in Enum.GetValues<LinkRefusal>())
            _refusals.TryRemove((peer, reason), out _);
    }

    private Task RefuseAsync(HttpContext context, LinkRefusal reason, string detail)
    {
        metrics.OnRefused(reason);
        context.Response.Headers[ReplicaProtocol.RefusedHeader] = reason.ToString();
        return TypedResults.Problem(detail, statusCode: reason.Status()).ExecuteAsync(context);
    }
}
