namespace OrleansPbft.Server;

/// <summary>
/// Gives each connection to the client port a <see cref="ClientGrain"/>, which forwards its requests. Used when all
/// replicas are in one Orleans cluster.
/// </summary>
internal sealed record ClientGrainGateway(
    CurrentEpoch Epochs,
    SiloNodes Nodes,
    ReplyRouter Router,
    GrainRoutes Routes,
    IGrainFactory Grains,
    ILogger<ClientGrain> Log
) : ClientGateway(Epochs, Nodes)
{
    public RelayLimits Limits { get; } = new();

    public override IClientLink Attach(IReplyReceiver replies) => new RelayedConnection(this, replies);
}

/// <summary>The limits shared by all of a silo's connections that use client grains. Thread-safe.</summary>
internal sealed class RelayLimits
{
    /// <summary>How many bytes of requests may wait in the queues of the client grains, which Orleans does not limit.</summary>
    public const int MaxWaitingBytes = 16 << 20;

    private long _waitingBytes;

    public TraceLimiter Traces { get; } = new();

    public bool IsFull => Volatile.Read(ref _waitingBytes) >= MaxWaitingBytes;

    public void AddWaiting(int bytes) => Interlocked.Add(ref _waitingBytes, bytes);
}

/// <summary>Joins one connection of the client port with its <see cref="ClientGrain"/>.</summary>
/// <remarks>The first authenticated request activates the grain, so a connection without such a request costs no activation.</remarks>
internal sealed class RelayedConnection(ClientGrainGateway gateway, IReplyReceiver socket) : IClientLink, IReplySink
{
    /// <summary>The approximate memory that a queued grain call takes, excluding the request's bytes.</summary>
    private const int CallBytes = 1024;

    private IClientGrain? _grain;
    private volatile ChannelWriter<ArrivedReply>? _mailbox;
    private int _uses = 1; // a reference count: 1 for the open connection, plus 1 for each pending call
    private bool _hasFailed;
    private (RequestId Request, ActivityContext Trace) _last; // the last request, and the context that it was given

    /// <summary>Reaches the replicas that the cluster had when the connection began.</summary>
    public ReplicaRouter Replicas { get; } = gateway.Routes.Of(gateway.Epoch);

    /// <summary>
    /// From now on, writes the replies for this connection's clients into the mailbox of the given activation of the
    /// client grain.
    /// </summary>
    public void CollectRepliesIn(ChannelWriter<ArrivedReply> mailbox) => _mailbox = mailbox;

    public void Register(ClientId client) => gateway.Router.Register(client, this);

    public void Unregister(ClientId client) => gateway.Router.Unregister(client, this);

    public void Deliver(ReplicaId to, ReadOnlyMemory<byte> envelope, ActivityContext trace, IClientMessage? opened)
    {
        gateway.Router.TryRegisterRequest(envelope, this);

        // A connection without a waiting call always has room, so a flood drops only the requests of busy connections.
        if (gateway.Limits.IsFull && Volatile.Read(ref _uses) > 1)
            return;
        var isRequest = EnvelopeEncoding.KindOf(envelope.Span) == MessageKind.Request;
        var span = isRequest && PbftTelemetry.Source.HasListeners() ? BeginSpan(opened as Request, ref trace) : null;
        _ = RelayAsync(new(this, to, new(envelope, Envelope.FromClients, trace, opened)), span);
    }

    public void Close() => Release();

    void IReplySink.Send(ReplicaId from, in Envelope envelope)
    {
        if (!gateway.Membership.Cluster.Contains(from))
            return;

        // Orleans sees no pending call while a forwarded request waits, and may deactivate the grain before the replies
        // arrive. A reply that the mailbox refuses goes straight to the socket, whose queue is bounded too.
        if (_mailbox?.TryWrite(new(socket, from, envelope.Bytes)) != true)
            socket.Send(from, envelope.Bytes);
    }

    /// <summary>Starts the span of a forwarded request. If the client records no trace, it is the root span.</summary>
    /// <param name="request">Null for a copy of the last request, which is for another replica.</param>
    /// <param name="trace">The context that came with the request. It becomes the context to pass on.</param>
    private Activity? BeginSpan(Request? request, ref ActivityContext trace)
    {
        var id = request?.Id ?? _last.Request;
        if (trace == default && id == _last.Request)
            trace = _last.Trace; // a retransmission begins no second trace
        var span = gateway.Limits.Traces.TryAdmit(ref trace, gateway.Nodes.Clock.Now)
            ? Spans.Begin(PbftTelemetry.Source, SpanNames.Relay, ActivityKind.Server, trace)
            : null;
        var isRoot = trace.SpanId == default && request is not null;
        span?.InGrain(
            GrainNames.Client,
            isRoot ? CallSpans.NameOf(request!, gateway.Epoch.Cluster.Info.Services) : null
        );
        trace = Spans.ContextAfter(span, trace);
        if (id != _last.Request)
            _last = (id, trace);
        return span;
    }

    private async Task RelayAsync(RelayedRequest request, Activity? span)
    {
        var bytes = CallBytes + request.Envelope.Bytes.Length;
        Interlocked.Increment(ref _uses);
        gateway.Limits.AddWaiting(bytes);
        try
        {
            _grain ??= gateway.Grains.GetGrain<IClientGrain>($"connection-{Guid.NewGuid():N}");
            await _grain.Relay(new(request));
        }
        catch (Exception failure) // the application's call filters can throw anything
        {
            if (!Interlocked.Exchange(ref _hasFailed, true) && !gateway.Nodes.Stopped.IsCancellationRequested)
                gateway.Log.RelayFailed(failure);
        }

        if (span is not null)
            Spans.End(span);
        gateway.Limits.AddWaiting(-bytes);
        Release();
    }

    /// <summary>
    /// Releases one reference, and closes the grain when none remains. Closing earlier would not work, because calls
    /// can overtake each other, and a late call would reactivate the grain.
    /// </summary>
    private void Release()
    {
        if (Interlocked.Decrement(ref _uses) == 0 && !gateway.Nodes.Stopped.IsCancellationRequested)
            _grain?.Close().Ignore();
    }
}
