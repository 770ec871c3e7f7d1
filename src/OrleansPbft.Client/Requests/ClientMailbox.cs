namespace OrleansPbft.Client;

/// <summary>
/// Receives the replies that one connection delivers for one client key. Each reply is verified once, however many
/// clients share the key. Thread-safe.
/// </summary>
internal sealed class ClientMailbox : IEnvelopeReceiver, IDisposable
{
    private readonly ClusterInfo _cluster;
    private readonly ClientId _client;
    private readonly EnvelopeVerifier _verifier;
    private readonly Func<MessageKind, RequestId, bool> _isWanted;
    private readonly Lock _gate = new();
    private readonly IDisposable _attachment;

    // The client that opened each session.
    private readonly ConcurrentDictionary<SessionId, IReplyHandler> _bySession = new();
    private volatile IReplyHandler[] _handlers = []; // replaced under _gate, never changed
    private ulong _lost;

    /// <summary>Creates a mailbox and begins to receive.</summary>
    /// <param name="keyPair">The key of the clients whose replies arrive here. The caller disposes of the key.</param>
    /// <param name="sessions">The MAC keys shared with the replicas. The mailbox disposes of these keys.</param>
    public ClientMailbox(
        ClusterInfo cluster,
        KeyPair keyPair,
        IClientTransport transport,
        SignatureVerifier verifier,
        SessionKeys sessions
    )
    {
        _cluster = cluster;
        _client = keyPair.PublicKey.ClientId;
        Sessions = sessions;
        _verifier = new(cluster.Membership, cluster.Options, verifier, sessions: sessions);
        _isWanted = IsWanted;
        _attachment = transport.Attach(_client, this);
    }

    public SessionKeys Sessions { get; }

    /// <summary>The replicas that the transport cannot reach, although it may reach others.</summary>
    public ReplicaSet Lost => new(Volatile.Read(ref _lost));

    public WireLimits Limits => _verifier.Limits;

    public bool IsWaiting => Array.Exists(_handlers, static handler => handler.IsWaiting);

    public int OpenSessions => _bySession.Count;

    /// <summary>Adds a handler, which then receives the replies that it waits for.</summary>
    public void Add(IReplyHandler handler)
    {
        lock (_gate)
            _handlers = [.. _handlers, handler];
    }

    public void Remove(IReplyHandler handler)
    {
        lock (_gate)
            _handlers = Array.FindAll(_handlers, other => other != handler);
        foreach (var (session, owner) in _bySession)
        {
            if (owner == handler)
                _bySession.TryRemove(session, out _);
        }
    }

    /// <summary>Sends the replies of a new session only to the client that opened it.</summary>
    public void Open(SessionId session, IReplyHandler handler) => _bySession[session] = handler;

    public void Close(SessionId session) => _bySession.TryRemove(session, out _);

    public void OnEnvelope(ReadOnlyMemory<byte> envelope)
    {
        // Only f + 1 of the 3f + 1 replies are needed. The others are dropped here, before they cost a verification.
        if (
            !ReplyHeader.TryRead(envelope, Limits, _cluster.Membership.Id, out var kind, out var request)
            || request.Client != _client
        )
            return;
        if (kind is MessageKind.Reply or MessageKind.ReadReply && !IsWanted(kind, request))
            return;
        if (kind == MessageKind.Pack && !ReplyHeader.AnyInPack(envelope, Limits, _isWanted))
            return;

        // The envelope is copied because the transport reuses its buffer, while a session keeps each reply until f + 1
        // replies match.
        var verified = new List<Input>(1);
        var reason = _verifier.TryVerify(envelope.ToArray(), verified);
        if (reason != RejectReason.None)
        {
            ClientMetrics.OnRejected(reason);
            if (kind != MessageKind.Reply)
                return;
            foreach (var handler in _handlers)
                handler.OnRejected(request, reason);
            return;
        }

        foreach (var input in verified)
        {
            if (input.Kind == InputKind.Reply && OwnerOf(input.Reply.Request) is { } owner)
            {
                owner.OnReply(this, input);
                continue;
            }

            foreach (var handler in _handlers)
                handler.OnReply(this, input);
        }
    }

    public void OnConnected(ReplicaSet replicas)
    {
        Interlocked.And(ref _lost, ~replicas.Bits);
        // Announce the client's session key before any request is resent. Requests can carry MACs only after the
        // replicas have answered.
        Sessions.Announce(replicas);
        foreach (var handler in _handlers)
        {
            handler.OnConnected(replicas);
            handler.OnLost();
        }
    }

    public void OnLost(ReplicaSet replicas)
    {
        Interlocked.Or(ref _lost, replicas.Bits);
        foreach (var handler in _handlers)
            handler.OnLost();
    }

    public void OnNotListed()
    {
        foreach (var handler in _handlers)
            handler.OnNotListed();
    }

    public void OnClosed()
    {
        foreach (var handler in _handlers)
            handler.OnClosed();
    }

    public void OnFailed(Exception failure)
    {
        foreach (var handler in _handlers)
            handler.OnFailed(failure);
    }

    public void Dispose()
    {
        _attachment.Dispose();
        Sessions.Dispose();
    }

    private bool IsWanted(MessageKind kind, RequestId request)
    {
        if (kind == MessageKind.Reply && OwnerOf(request) is { } owner)
            return owner.Wants(kind, request);
        foreach (var handler in _handlers)
        {
            if (handler.Wants(kind, request))
                return true;
        }

        return false;
    }

    private IReplyHandler? OwnerOf(RequestId request) => _bySession.GetValueOrDefault(request.Session);
}
