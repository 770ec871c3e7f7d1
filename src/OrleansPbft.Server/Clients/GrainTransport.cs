namespace OrleansPbft.Server;

/// <summary>The transport of a PBFT client that runs inside a <see cref="ClientGrain"/>.</summary>
/// <remarks>A reply passes through the router, then the grain's mailbox, and then reaches the client.</remarks>
/// <param name="stopped">
/// Closes the transport when the silo's replicas have stopped. Otherwise Orleans would wait for the time-outs of all
/// pending calls before it stops.
/// </param>
internal sealed class GrainTransport(
    ReplicaRouter replicas,
    ReplyRouter replies,
    ChannelWriter<ArrivedReply> mailbox,
    CancellationToken stopped
) : IClientTransport, IReplySink, IReplyReceiver
{
    public const string Stopping = "This silo is stopping. Ask another silo.";

    private ClientId _client; // set once, together with _receiver
    private volatile GuardedReceiver? _receiver;

    public TransportState State => stopped.IsCancellationRequested ? TransportState.Closed : TransportState.Connected;

    public string? Problem => stopped.IsCancellationRequested ? Stopping : null;

    /// <summary>Outbound: delivers the client's request to the replica grains.</summary>
    public bool Send(ReplicaSet to, ReadOnlyMemory<byte> envelope, ActivityContext trace)
    {
        if (_receiver is not null && !replies.TryRegisterRequest(envelope, this))
            replies.Register(_client, this); // the router may have evicted the earlier registration
        foreach (var replica in to)
            replicas.Deliver(replica, new(envelope, Envelope.FromClients, trace));
        return true;
    }

    /// <summary>Attaches the transport's only client.</summary>
    public IDisposable Attach(ClientId client, IEnvelopeReceiver receiver)
    {
        _client = client;
        _receiver = new GuardedReceiver(receiver);
        replies.Register(client, this);
        return new Attachment(this, stopped.Register(_receiver.OnClosed));
    }

    /// <summary>Inbound, step 1: the router calls this on any thread, to queue a reply for the grain.</summary>
    void IReplySink.Send(ReplicaId from, in Envelope envelope) => mailbox.TryWrite(new(this, from, envelope.Bytes));

    /// <summary>Inbound, step 2: the grain calls this in its own turn, to pass the reply to the client.</summary>
    void IReplyReceiver.Send(ReplicaId from, ReadOnlyMemory<byte> envelope) => _receiver?.OnEnvelope(envelope);

    private void Detach()
    {
        _receiver = null;
        replies.Unregister(_client, this);
    }

    private sealed class Attachment(GrainTransport transport, CancellationTokenRegistration closing) : IDisposable
    {
        public void Dispose()
        {
            closing.Unregister();
            transport.Detach();
        }
    }
}
