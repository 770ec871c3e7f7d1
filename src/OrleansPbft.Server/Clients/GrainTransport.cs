using OrleansPbft.Client;

namespace OrleansPbft.Server;

/// <summary>
/// Connects one client with the replicas of this process: by grain calls, and through the router for replies. It
/// verifies replies in order, but not on the threads that bring them.
/// </summary>
internal sealed class GrainTransport(ReplicaGrains replicas, ReplyRouter replies)
    : IClusterTransport,
        IReplySink,
        IThreadPoolWorkItem
{
    // If more replies than this wait, new ones are dropped, and the client asks again.
    private const int MaxReplies = 16_384;

    private readonly Lock _gate = new();
    private Queue<Envelope> _received = []; // guarded by _gate
    private Queue<Envelope> _verifying = []; // used only by the one thread that runs Execute
    private bool _scheduled; // guarded by _gate
    private ClientId _client; // set once, together with _receiver
    private volatile GuardedReceiver? _receiver;

    public TransportState State => TransportState.Connected;

    public string? Problem => null;

    public bool Send(ReplicaSet to, ReadOnlyMemory<byte> envelope, string? traceParent)
    {
        if (_receiver is not null)
            replies.Register(_client, this); // again, because the router may have forgotten it
        foreach (var replica in to)
            replicas.Deliver(replica, new(envelope, Envelope.FromClients, traceParent));
        return true;
    }

    /// <summary>Takes the one client that this transport has.</summary>
    public IDisposable Attach(ClientId client, IEnvelopeReceiver receiver)
    {
        _client = client;
        _receiver = new GuardedReceiver(receiver);
        replies.Register(client, this);
        return new Attachment(this);
    }

    void IReplySink.Send(ReplicaId from, in Envelope reply)
    {
        lock (_gate)
        {
            if (_received.Count >= MaxReplies)
                return;
            _received.Enqueue(reply);
            if (_scheduled)
                return;
            _scheduled = true;
        }

        ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: true);
    }

    void IThreadPoolWorkItem.Execute()
    {
        lock (_gate)
        {
            if (_received.Count == 0)
            {
                _scheduled = false;
                return;
            }

            (_received, _verifying) = (_verifying, _received);
        }

        while (_verifying.TryDequeue(out var reply))
            _receiver?.OnEnvelope(reply.Bytes);
        // Looks for more later, so that other work gets a turn.
        ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: true);
    }

    private void Detach()
    {
        _receiver = null;
        replies.Unregister(_client, this);
    }

    private sealed class Attachment(GrainTransport transport) : IDisposable
    {
        public void Dispose() => transport.Detach();
    }
}
