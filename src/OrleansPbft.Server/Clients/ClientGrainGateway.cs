using System.Diagnostics;
using System.Threading.Channels;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Node;
using OrleansPbft.Security;

namespace OrleansPbft.Server;

/// <summary>
/// Gives each connection to the client port a <see cref="ClientGrain"/>, which relays its requests. Used when all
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
    public RelayLimits Limits { get; } = new(Nodes.Clock);

    public override IClientLink Attach(IReplyReceiver replies) => new RelayedConnection(this, replies);
}

/// <summary>The limits that all relayed connections of a silo share. Thread-safe.</summary>
internal sealed class RelayLimits(HostClock clock)
{
    /// <summary>How many bytes of requests may wait in the queues of the client grains, which Orleans does not limit.</summary>
    public const int MaxWaitingBytes = 16 << 20;

    private readonly TokenBucket _spans = TraceSampling.CreateLimiter();
    private long _waitingBytes;

    public bool IsFull => Volatile.Read(ref _waitingBytes) >= MaxWaitingBytes;

    public void AddWaiting(int bytes) => Interlocked.Add(ref _waitingBytes, bytes);

    /// <summary>Any client can claim that its request is traced, so only some requests in each second get a span.</summary>
    public bool MayTrace()
    {
        lock (_spans)
            return _spans.TryTake(clock.Now.Microseconds);
    }
}

/// <summary>Joins one connection of the client port with its <see cref="ClientGrain"/>.</summary>
/// <remarks>
/// The first authenticated request activates the grain, so a connection without such a request costs no activation.
/// </remarks>
internal sealed class RelayedConnection(ClientGrainGateway gateway, IReplyReceiver socket) : IClientLink, IReplySink
{
    /// <summary>The approximate memory that a queued grain call takes, excluding the request's bytes.</summary>
    private const int CallBytes = 1024;

    private IClientGrain? _grain;
    private volatile ChannelWriter<ArrivedReply>? _mailbox;
    private int _uses = 1; // a reference count: 1 for the open connection, plus 1 for each pending call
    private bool _hasFailed;

    /// <summary>Reaches the replicas that the cluster had when the connection began.</summary>
    public ReplicaRouter Replicas { get; } = gateway.Routes.Of(gateway.Epoch);

    /// <summary>
    /// From now on, writes the replies for this connection's clients into the mailbox of the given activation of the
    /// client grain.
    /// </summary>
    public void CollectRepliesIn(ChannelWriter<ArrivedReply> mailbox) => _mailbox = mailbox;

    /// <summary>Begins the span of relaying a request; null if the request is not traced.</summary>
    public Activity? BeginSpan(string? traceParent) =>
        Spans.TryRead(traceParent, out var parent) && gateway.Limits.MayTrace()
            ? Spans
                .Begin(PbftTelemetry.Source, SpanNames.Relay, ActivityKind.Server, parent)
                ?.InGrain(GrainNames.Client)
            : null;

    public void Register(ClientId client) => gateway.Router.Register(client, this);

    public void Unregister(ClientId client) => gateway.Router.Unregister(client, this);

    public void Deliver(ReplicaId to, ReadOnlyMemory<byte> envelope, string? traceParent, IClientMessage? opened)
    {
        gateway.Router.TryRegisterRequest(envelope, this);

        // A connection without a waiting call always has room, so a flood drops only the requests of busy connections.
        if (!gateway.Limits.IsFull || Volatile.Read(ref _uses) == 1)
            _ = RelayAsync(new(this, to, new(envelope, Envelope.FromClients, traceParent, opened)));
    }

    public void Close() => Release();

    void IReplySink.Send(ReplicaId from, in Envelope envelope)
    {
        if (!gateway.Membership.Cluster.Contains(from))
            return;

        // Orleans sees no pending call while a relayed request waits, so it may deactivate the grain before the replies
        // arrive. A reply that the mailbox refuses goes straight to the socket, whose queue is bounded too.
        if (_mailbox?.TryWrite(new(socket, from, envelope.Bytes)) != true)
            socket.Send(from, envelope.Bytes);
    }

    private async Task RelayAsync(RelayedRequest request)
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
