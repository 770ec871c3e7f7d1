using BitFaster.Caching;

namespace OrleansPbft.Server;

/// <summary>
/// Forwards requests and replies for Orleans clients and silos without a replica. The grain is stateless: the replies
/// wait in its silo's <see cref="GatewayMailboxes"/>.
/// </summary>
[StatelessWorker]
[Reentrant]
[RequiresReplica]
internal sealed class GatewayGrain(CurrentEpoch epochs, GrainRoutes routes, GatewayMailboxes mailboxes)
    : Grain,
        IGatewayGrain
{
    public Task<string> Describe() => Task.FromResult(epochs.Cluster.Info.ToJson());

    public Task<byte[]> GetEpochs(long from) => Task.FromResult(epochs.Cluster.EncodeEpochs(from));

    public Task Send(ulong to, ReadOnlyMemory<byte> envelope, string? traceParent, Guid listener)
    {
        var epoch = epochs.Value;
        if (
            EnvelopeFrame.TryRead(envelope, epoch.Cluster.Verifier.Limits, out var frame) != RejectReason.None
            || !frame.IsFromClient
        )
            return Task.CompletedTask; // the replicas would reject the envelope too
        mailboxes.ExpectReplies(ClientId.Of(frame.ClientKey.Span), listener, envelope);
        foreach (var replica in new ReplicaSet(to))
        {
            if (epoch.Callable.Contains(replica))
                routes.Of(epoch).Deliver(replica, new(envelope, Envelope.FromClients, TraceContext.Parse(traceParent)));
        }

        return Task.CompletedTask;
    }

    public Task<ImmutableArray<ReadOnlyMemory<byte>>> Receive(UInt128 client, Guid listener) =>
        mailboxes.Of(new(client), listener).TakeAsync();
}

/// <summary>Keeps the replies to clients outside the silos until they fetch them. Thread-safe, and bounded.</summary>
/// <param name="idleTimeout">A mailbox that is not polled for this long is closed; null for 10 s.</param>
internal sealed class GatewayMailboxes(ReplyRouter replies, TimeProvider time, TimeSpan? idleTimeout = null)
{
    public const int MaxListeners = 4096;

    // The cache disposes of each mailbox that it evicts.
    private readonly ICache<(ClientId Client, Guid Listener), Mailbox> _byListener = new ConcurrentLruBuilder<
        (ClientId, Guid),
        Mailbox
    >()
        .WithCapacity(MaxListeners)
        .WithExpireAfterAccess(idleTimeout ?? TimeSpan.FromSeconds(10))
        .Build();
    private long _trimmedAt;

    /// <summary>The number of mailboxes. Each polling client (listener) has its own mailbox.</summary>
    public int Count => _byListener.Count;

    /// <summary>Routes the replies to an encoded request into the listener's mailbox.</summary>
    public void ExpectReplies(ClientId client, Guid listener, ReadOnlyMemory<byte> request)
    {
        var mailbox = Of(client, listener);
        if (!replies.TryRegisterRequest(request, mailbox))
            replies.Register(client, mailbox); // every time, because the router evicts the least recently used
    }

    public Mailbox Of(ClientId client, Guid listener)
    {
        if (time.GetElapsedTime(_trimmedAt) > TimeSpan.FromSeconds(1))
        {
            _trimmedAt = time.GetTimestamp();
            _byListener.Policy.ExpireAfterAccess.Value!.TrimExpired(); // by itself, the cache evicts only when it is full
        }

        return _byListener.GetOrAdd((client, listener), key => new(key.Client, replies, time));
    }

    internal sealed class Mailbox(ClientId client, ReplyRouter replies, TimeProvider time) : IReplySink, IDisposable
    {
        // Beyond these limits the oldest replies are dropped, and the client retransmits its requests.
        private const int MaxReplies = 1024;
        private const long MaxBytes = 4 << 20;

        private readonly Lock _gate = new();
        private readonly Queue<ReadOnlyMemory<byte>> _waiting = [];
        private long _bytes;
        private TaskCompletionSource _arrived = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public void Dispose() => replies.Unregister(client, this);

        public void Send(ReplicaId from, in Envelope envelope)
        {
            lock (_gate)
            {
                _waiting.Enqueue(envelope.Bytes);
                _bytes += envelope.Bytes.Length;
                while (_waiting.Count > MaxReplies || (_bytes > MaxBytes && _waiting.Count > 1))
                    _bytes -= _waiting.Dequeue().Length;
                _arrived.TrySetResult();
            }
        }

        public async Task<ImmutableArray<ReadOnlyMemory<byte>>> TakeAsync()
        {
            Task arrived;
            lock (_gate)
                arrived = _arrived.Task;
            await arrived.WaitAsync(IGatewayGrain.MaxWait, time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            lock (_gate)
            {
                ImmutableArray<ReadOnlyMemory<byte>> taken = [.. _waiting];
                _waiting.Clear();
                _bytes = 0;
                if (_arrived.Task.IsCompleted)
                    _arrived = new(TaskCreationOptions.RunContinuationsAsynchronously);
                return taken;
            }
        }
    }
}
