namespace OrleansPbft.Client;

/// <summary>Connects to every replica of a federation. No single replica is trusted.</summary>
/// <remarks>
/// The transport counts as connected while f + 1 replicas are connected, because an accepted answer needs that many
/// replies. The transport reports that a client is not on the access list only when a quorum of replicas reports that.
/// </remarks>
internal sealed class FederationTransport(
    EpochFollower follower,
    ClusterInfo cluster,
    KeyPair keys,
    WebSocketTransportOptions options,
    TimeProvider time
) : IClientTransport, IAsyncDisposable
{
    private readonly ImmutableArray<WebSocketClientTransport> _replicas =
    [
        .. cluster
            .Size.All.ToIndexes()
            .Select(i => new WebSocketClientTransport(new(i), cluster, keys.Certificate, options, time)
            {
                Follower = follower,
            }),
    ];
    private readonly int _weakQuorum = cluster.Size.WeakQuorum;
    private volatile bool _isClosed;

    /// <summary>Prepares a connection that follows the federation from the newest epoch in a trusted cluster file.</summary>
    /// <param name="keys">The replicas reply only to this client. Dispose of it after the connection.</param>
    public static EpochFollower Connect(
        ClusterFile file,
        KeyPair keys,
        WebSocketTransportOptions options,
        SignatureVerifier? verifier = null,
        TimeProvider? time = null,
        Action<ClusterInfo>? onFollowed = null
    ) =>
        new(
            new(file),
            (follower, epoch) => new FederationTransport(follower, epoch, keys, options, time ?? TimeProvider.System),
            verifier ?? new(new()),
            time
        )
        {
            ProvenKey = keys.PublicKey,
            OnFollowed = onFollowed,
        };

    public TransportState State =>
        _isClosed ? TransportState.Closed
        : Connected >= _weakQuorum ? TransportState.Connected
        : TransportState.Disconnected;

    public string? Problem
    {
        get
        {
            if (_isClosed)
                return "The connection was closed by this side.";
            if (Connected >= _weakQuorum)
                return null;
            var problems = _replicas.Select(static replica => replica.Problem).OfType<string>().ToArray();
            return problems.Length == 0
                ? null
                : $"{Connected} of {_replicas.Length} replicas can be reached from here, and {_weakQuorum} are needed. {string.Join(' ', problems)} "
                    + $"{CallErrors.DownOrCutOff} A cluster on one machine has 'pbft cluster list'.";
        }
    }

    private int Connected => _replicas.Count(static replica => replica.State == TransportState.Connected);

    public bool Send(ReplicaSet to, ReadOnlyMemory<byte> envelope, ActivityContext trace)
    {
        var any = false;
        for (var i = 0; i < _replicas.Length; i++)
        {
            var replica = new ReplicaId(i);
            if (to.Contains(replica))
                any |= _replicas[i].Send(ReplicaSet.Empty.With(replica), envelope, trace);
            // The request is not addressed to this replica, which will get it from the primary. Connect anyway, so that
            // the replica can send its reply.
            else
                _replicas[i].Connect();
        }

        return any;
    }

    /// <summary>Connects again to those of the replicas whose last attempt has failed, and returns the failures.</summary>
    public List<string> Retry(ReplicaSet replicas)
    {
        List<string> failures = [];
        foreach (var (index, replica) in _replicas.Index())
        {
            if (!replicas.Contains(new(index)) || replica.Failure is not { } failure)
                continue;
            failures.Add(failure);
            replica.Connect();
        }

        return failures;
    }

    public IDisposable Attach(ClientId client, IEnvelopeReceiver receiver)
    {
        var attachment = new Attachment(receiver, new ClusterSize(_replicas.Length).Quorum);
        for (var i = 0; i < _replicas.Length; i++)
            attachment.Add(_replicas[i].Attach(client, attachment.ReceiverOf(new(i))));
        return attachment;
    }

    public async ValueTask DisposeAsync()
    {
        if (_isClosed)
            return;
        _isClosed = true;
        await Task.WhenAll(_replicas.Select(static replica => replica.DisposeAsync().AsTask()));
    }

    /// <summary>One receiver, attached to every replica's connection.</summary>
    private sealed class Attachment(IEnvelopeReceiver receiver, int quorum) : IDisposable
    {
        private readonly List<IDisposable> _parts = [];
        private readonly Lock _gate = new();
        private ReplicaSet _notListed = ReplicaSet.Empty; // guarded by _gate
        private bool _isClosed;

        public void Add(IDisposable part) => _parts.Add(part);

        public IEnvelopeReceiver ReceiverOf(ReplicaId replica) => new Part(this, receiver, replica);

        public void Dispose()
        {
            foreach (var part in _parts)
                part.Dispose();
        }

        /// <summary>
        /// Forwards an envelope to the receiver. A replica answers only listed clients, so the envelope cancels an
        /// earlier "not listed" notice from that replica.
        /// </summary>
        private void OnEnvelope(ReplicaId replica, ReadOnlyMemory<byte> envelope)
        {
            if (EnvelopeEncoding.IsRepeated(envelope.Span, replica.Index))
            {
                ClientMetrics.OnRejected(RejectReason.Repeated);
                return;
            }

            lock (_gate)
                _notListed = _notListed.Without(replica);
            receiver.OnEnvelope(envelope);
        }

        // Waits for a quorum of "not listed" notices. f + 1 notices would be too few: just after a client was added to
        // the list, that many replicas may not have executed the addition yet.
        private void OnNotListed(ReplicaId replica)
        {
            lock (_gate)
            {
                _notListed = _notListed.With(replica);
                if (_notListed.Count < quorum)
                    return;
                _notListed = ReplicaSet.Empty; // the list may change, so the next refusal needs a new quorum
            }

            receiver.OnNotListed();
        }

        private void OnClosed()
        {
            if (!Interlocked.Exchange(ref _isClosed, true))
                receiver.OnClosed(); // all connections are closed together, so the first call is enough
        }

        private sealed class Part(Attachment all, IEnvelopeReceiver receiver, ReplicaId replica) : IEnvelopeReceiver
        {
            public bool IsWaiting => receiver.IsWaiting;

            public void OnEnvelope(ReadOnlyMemory<byte> envelope) => all.OnEnvelope(replica, envelope);

            public void OnConnected(ReplicaSet replicas) => receiver.OnConnected(replicas);

            public void OnLost(ReplicaSet replicas) => receiver.OnLost(replicas);

            public void OnNotListed() => all.OnNotListed(replica);

            public void OnClosed() => all.OnClosed();

            public void OnFailed(Exception failure) => receiver.OnFailed(failure);
        }
    }
}
