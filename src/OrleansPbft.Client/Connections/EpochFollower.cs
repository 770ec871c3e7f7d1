using OrleansPbft.Security;
using OrleansPbft.Services;

namespace OrleansPbft.Client;

/// <summary>The transport to the replicas of one epoch, and the mailboxes for their replies.</summary>
internal sealed record EpochRoute(ClusterInfo Cluster, IClientTransport Transport, ClientMailboxes Mailboxes);

/// <summary>Fetches certificates from somebody who need not be trusted.</summary>
/// <returns>At most a page of them. None if the other side knows no more, or does not answer.</returns>
internal delegate Task<EpochCertificate[]> EpochSource(long from, CancellationToken cancellationToken);

/// <summary>
/// Keeps the clients of one connection in the newest epoch that is proven to it (ADR 0049). Thread-safe.
/// </summary>
internal sealed class EpochFollower : IAsyncDisposable
{
    private readonly Func<EpochFollower, ClusterInfo, IClientTransport> _connect;
    private readonly SignatureVerifier _verifier;
    private readonly TimeProvider? _time;
    private readonly Lock _gate = new(); // guards everything below, and is held while listeners switch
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
        (_connect, _verifier, _time) = (connect, verifier, time);
        _current = RouteTo(cluster);
    }

    public EpochRoute Current => _current;

    /// <summary>Is called for each epoch that it has verified and entered. It must not throw.</summary>
    public Action<ClusterInfo>? OnFollowed { get; init; }

    /// <summary>
    /// Where a connection that began without a cluster file gets the earlier epochs, which receipts need.
    /// </summary>
    public IReadOnlyList<EpochSource> Sources { get; init; } = [];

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

    /// <summary>Follows as far as a source can prove. A false certificate ends that like a missing one.</summary>
    public async Task FollowAsync(EpochSource source, CancellationToken cancellationToken)
    {
        while (_current.Cluster is { Configuration: not null } known)
        {
            var page = await source(known.Epoch, cancellationToken);
            if (_current.Cluster.Epoch >= known.Epoch + page.Length)
                return; // it has nothing, or another source was faster
            var proven = known.Follow(page);
            lock (_gate)
            {
                var isNew = proven.Epoch > _current.Cluster.Epoch;
                Enter(proven); // first, because calls wait for it
                if (isNew)
                    OnFollowed?.Invoke(proven);
            }

            if (proven.Epoch - known.Epoch < ClusterFile.PageSize)
                return;
        }
    }

    /// <summary>Moves to an epoch that the caller has verified, unless this is there already.</summary>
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
            _closing = Task.WhenAll(_closing, Task.Run(() => CloseAsync(old))); // its own thread may be the caller
        }
    }

    /// <summary>Closes the transports.</summary>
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
