namespace OrleansPbft.Client;

/// <summary>The transport to the replicas of one epoch, and the mailboxes for their replies.</summary>
internal sealed record EpochRoute(ClusterInfo Cluster, IClientTransport Transport, ClientMailboxes Mailboxes);

/// <summary>Fetches epoch certificates, starting at epoch <paramref name="from"/>, from an untrusted server.</summary>
/// <returns>At most one page of certificates. Empty if the server has no later epoch, or does not answer.</returns>
internal delegate Task<EpochCertificate[]> EpochSource(long from, CancellationToken cancellationToken);

/// <summary>
/// A connection to one cluster, which any number of clients can share. It verifies the certificates of new epochs, and
/// moves its clients to the replicas of the newest verified epoch. Thread-safe.
/// </summary>
internal sealed class EpochFollower : IAsyncDisposable
{
    private readonly Func<EpochFollower, ClusterInfo, IClientTransport> _connect;
    private readonly SignatureVerifier _verifier;
    private readonly TimeProvider? _time;
    private readonly Lock _gate = new(); // guards the fields below, and is held while listeners are called
    private readonly List<Action<EpochRoute>> _listeners = [];
    private volatile EpochRoute _current;
    private Task _closing = Task.CompletedTask;
    private bool _isDisposed;

    public EpochFollower(
        ClusterInfo cluster,
        Func<EpochFollower, ClusterInfo, IClientTransport> connect,
        SignatureVerifier verifier,
        TimeProvider? time
    )
    {
        _connect = connect;
        _verifier = verifier;
        _time = time;
        _current = RouteTo(cluster);
    }

    public EpochRoute Current => _current;

    public ClusterInfo Cluster => _current.Cluster;

    public IClientTransport Transport => _current.Transport;

    /// <summary>The client key in the TLS certificate; null outside a federation.</summary>
    public PublicKey? ProvenKey { get; init; }

    /// <summary>Called after <see cref="FollowAsync"/> has verified and entered a newer epoch. The callback must not throw.</summary>
    public Action<ClusterInfo>? OnFollowed { get; init; }

    /// <summary>Creates a client. Disposing of it leaves this connection open, and the key usable.</summary>
    /// <param name="options">Only the time-outs and limits are used.</param>
    public PbftClient CreateClient(KeyPair keys, PbftClientOptions? options = null) =>
        ProvenKey is not { } proven || keys.PublicKey == proven
            ? new(this, keys, options, _time)
            : throw new ArgumentException(
                "This connection uses a different client key. Create one connection for each key.",
                nameof(keys)
            );

    /// <summary>Calls <paramref name="listener"/> with the current epoch, and with each later one.</summary>
    public void Add(Action<EpochRoute> listener)
    {
        lock (_gate)
        {
            _listeners.Add(listener);
            listener(_current);
        }
    }

    public void Remove(Action<EpochRoute> listener)
    {
        lock (_gate)
            _listeners.Remove(listener);
    }

    /// <summary>
    /// Advances through the epochs for which a source supplies certificates, and stops at the first missing or invalid
    /// certificate.
    /// </summary>
    public async Task FollowAsync(EpochSource source, CancellationToken cancellationToken)
    {
        while (_current.Cluster is { Configuration: not null } known)
        {
            var page = await source(known.Epoch, cancellationToken);
            if (_current.Cluster.Epoch >= known.Epoch + page.Length)
                return; // the source has no later epoch, or another source was faster
            // The source need not be trusted. Each certificate must be signed by a quorum of the epoch that it ends, so
            // a faulty source can withhold an epoch, but cannot invent members.
            var proven = known.Follow(page);
            lock (_gate)
            {
                var isNew = proven.Epoch > _current.Cluster.Epoch;
                Enter(proven); // before the callback, because pending calls wait for the new epoch
                if (isNew)
                    OnFollowed?.Invoke(proven);
            }

            if (proven.Epoch - known.Epoch < ClusterFile.PageSize)
                return;
        }
    }

    /// <summary>Switches to an epoch that the caller has verified, if that epoch is newer than the current epoch.</summary>
    public void Enter(ClusterInfo cluster)
    {
        lock (_gate)
        {
            var old = _current;
            if (_isDisposed || cluster.Epoch <= old.Cluster.Epoch)
                return;
            _current = RouteTo(cluster);
            foreach (var listener in _listeners)
                listener(_current);
            // The old transport is closed on the thread pool, because its own receive loop may be the caller.
            _closing = Task.WhenAll(_closing, Task.Run(() => CloseAsync(old)));
        }
    }

    public async ValueTask DisposeAsync()
    {
        lock (_gate)
            _isDisposed = true;
        await CloseAsync(_current);
        await _closing;
    }

    private static Task CloseAsync(EpochRoute route) =>
        (route.Transport as IAsyncDisposable)?.DisposeAsync().AsTask() ?? Task.CompletedTask;

    private EpochRoute RouteTo(ClusterInfo cluster)
    {
        var transport = _connect(this, cluster);
        return new(cluster, transport, new(cluster, transport, _verifier, _time));
    }
}
