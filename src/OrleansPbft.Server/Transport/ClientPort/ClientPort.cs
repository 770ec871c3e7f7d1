namespace OrleansPbft.Server;

/// <summary>
/// The <em>client port</em>: the WebSocket endpoint for clients outside the process. It authenticates their requests,
/// passes them to the replicas, and returns the replies.
/// </summary>
/// <remarks>
/// A client that misbehaves is disconnected and costs the others nothing: <see cref="ClientPortOptions"/> limits
/// everything it can occupy. Whatever is refused is counted by reason. All connections are closed when the host stops.
/// </remarks>
internal sealed class ClientPort(
    IClientGateway gateways,
    IOptions<ClientPortOptions> options,
    IMeterFactory meters,
    CoalescingTimeProvider time,
    ILogger<ClientPort> log
) : LifecycleService
{
    private const int MaxOffenders = 4096;

    private readonly ClientPortOptions _options = options.Value;
    private readonly ClientPortMetrics _metrics = new(meters.Create(PbftTelemetry.Name));
    private readonly TokenBucket _rejects = new(
        options.Value.MaxRejectsPerSecond,
        options.Value.MaxRejectsPerSecond,
        time.TimestampFrequency
    );

    // By client key or IP address.
    private readonly TokenBuckets<object> _offenders = new(options.Value.MaxOffencesPerSecond, MaxOffenders, time);

    // If TLS has proven that a connection belongs to an allowed client, the connection may be read on the replica's own
    // thread, which saves a thread switch. Together, such connections may use a quarter of that thread's time. Beyond
    // that, the thread pool verifies their requests.
    private readonly TokenBucket _threadShare = PolledStream.CreateShare(0.25);
    private readonly ConcurrentDictionary<ClientPortConnection, bool> _connections = new();
    private volatile bool _isStopping;

    public int Connections => _connections.Count;

    /// <summary>Limits how many connections verify requests at the same time, to one for each processor.</summary>
    public SemaphoreSlim Turns { get; } = new(Environment.ProcessorCount);

    /// <summary>Serves one connection until it ends.</summary>
    public async Task HandleAsync(HttpContext context)
    {
        var gateway = gateways.Current;
        var ended = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        using (gateway.Ended.Register(ended.SetResult))
            await EpochParameter.WaitIfNextAsync(context, gateway.Membership.Epoch, ended.Task, time);
        gateway = gateways.Current;
        if (FindObstacle(context, gateway) is { } obstacle)
        {
            await RefuseAsync(context, obstacle);
            return;
        }

        var caller = Caller.Of(context);
        if (_offenders.WaitOf(caller.Connection.Owner) is var wait && wait > TimeSpan.Zero)
        {
            var waiting = Task.Delay(wait, time, context.RequestAborted);
            _metrics.OnDelayed(); // after the delay has begun: tests rely on that
            await waiting.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (context.RequestAborted.IsCancellationRequested)
                return;
        }

        // The port sends no WebSocket pings. A client reads nothing while its pong waits behind a large request.
        using var socket = await context.WebSockets.AcceptWebSocketAsync(LinkFrame.Subprotocol);
        var isAllowed = caller.Client is { } client && gateway.Verifier.Allows(client);
        await using var polled =
            isAllowed && gateway.Poller is { } poller
                ? TlsConnection.PolledStreamOf(context)?.ContinueOn(poller, _threadShare)
                : null;
        await ServeAsync(context.Connection.Id, caller, socket, gateway);
    }

    /// <summary>Accepts no more connections, and closes all that are open.</summary>
    public override Task StoppingAsync(CancellationToken cancellationToken)
    {
        _isStopping = true;
        foreach (var connection in _connections.Keys)
            connection.BeginClose(CloseCause.Shutdown);
        return Task.CompletedTask;
    }

    private async Task ServeAsync(string name, Caller caller, WebSocket socket, IClientGateway gateway)
    {
        using var connection = new ClientPortConnection(
            socket,
            caller,
            gateway,
            _options,
            _rejects,
            Turns,
            _metrics,
            time
        );
        _connections.TryAdd(connection, true);
        log.ConnectionOpened(name, Connections);
        // The port may have stopped before this connection was in the list.
        if (_isStopping)
            connection.BeginClose(CloseCause.Shutdown);
        using var ending = gateway.Ended.Register(() => connection.BeginClose(CloseCause.EpochEnded));
        var cause = CloseCause.Lost;
        try
        {
            cause = await connection.RunAsync();
        }
        finally
        {
            _connections.TryRemove(connection, out _);
            // The client has broken the protocol or held too much memory. Delay its next connections, or it could
            // reconnect at once and continue.
            if (cause.IsOffence() || caller.Connection.Place is { HeldTooMuch: true })
                _offenders.Take(caller.Connection.Owner);
            _metrics.OnClosed(cause);
            log.ConnectionClosed(name, cause);
        }
    }

    private Obstacle? FindObstacle(HttpContext context, IClientGateway gateway)
    {
        if (!context.WebSockets.IsWebSocketRequest)
        {
            return new(
                ClientRefusal.NotWebSocket,
                StatusCodes.Status400BadRequest,
                "This is the client port. It accepts only WebSocket connections. For HTTP, see /openapi/v1.json."
            );
        }

        if (!context.WebSockets.WebSocketRequestedProtocols.Contains(LinkFrame.Subprotocol))
        {
            return new(
                ClientRefusal.OtherProtocol,
                StatusCodes.Status400BadRequest,
                $"The client port requires the WebSocket subprotocol {LinkFrame.Subprotocol}. Use a client of the same release of OrleansPbft as this silo."
            );
        }

        // A web page that somebody in this network opens must not reach the cluster through their browser.
        if (Caller.Of(context).IsForeignPage)
        {
            return new(
                ClientRefusal.OtherOrigin,
                StatusCodes.Status403Forbidden,
                "Web pages of other sites may not use the client port."
            );
        }

        var cluster = context.Request.Query["cluster"].ToString();
        if (cluster.Length > 0 && cluster != gateway.Membership.ClusterId.ToString())
        {
            return new(
                ClientRefusal.OtherCluster,
                StatusCodes.Status421MisdirectedRequest,
                $"This silo serves the cluster {gateway.Membership.ClusterId}."
            );
        }

        var own = gateway.Membership.Epoch;
        var epoch = EpochParameter.Read(context) ?? own;
        if (epoch < own)
            return new(
                ClientRefusal.OldEpoch,
                StatusCodes.Status410Gone,
                $"Epoch {epoch} has ended. {ClusterFile.EpochsPath} proves what followed."
            );
        if (epoch > own || !gateway.IsServing)
            return new(
                ClientRefusal.NoReplica,
                StatusCodes.Status503ServiceUnavailable,
                $"This silo runs no replica of epoch {epoch} now."
            );

        return _isStopping
            ? new(ClientRefusal.Stopping, StatusCodes.Status503ServiceUnavailable, "This silo is stopping.")
            : null;
    }

    private Task RefuseAsync(HttpContext context, Obstacle obstacle)
    {
        _metrics.OnRefused(obstacle.Reason);
        log.ConnectionRefused(obstacle.Reason);
        return TypedResults.Problem(obstacle.Detail, statusCode: obstacle.Status).ExecuteAsync(context);
    }

    private sealed record Obstacle(ClientRefusal Reason, int Status, string Detail);
}
