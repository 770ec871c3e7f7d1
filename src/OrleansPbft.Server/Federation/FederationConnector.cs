namespace OrleansPbft.Server;

/// <summary>
/// Connects the clients inside a silo with all replicas of a federation. The clients share one connection and the
/// silo's client key, and each has its own session. Clients from <see cref="OpenSession"/> do not go through a client
/// grain.
/// </summary>
internal sealed class FederationConnector(
    ReplicaFolder folder,
    CurrentEpoch epochs,
    ReplicaLinks links,
    MemberDialer dialer,
    IOptions<PbftOptions> options,
    TimeProvider time
) : IClientConnector, IAsyncDisposable
{
    /// <summary>How long connections must fail to be a <see cref="Problem"/>. A peer's restart takes less time.</summary>
    private static readonly TimeSpan Grace = TimeSpan.FromSeconds(20);

    private readonly PbftClientOptions _options = new() { RequestTimeout = options.Value.ClientTimeout };
    private readonly Lazy<EpochFollower> _connection = new(() =>
    {
        var connection = FederationTransport.Connect(
            folder.File,
            folder.ClientKeys,
            new() { Dial = dialer.DialAsync },
            epochs.Cluster.Signatures,
            time
        );
        epochs.Subscribe(connection);
        return connection;
    });
    private readonly ConcurrentQueue<PbftClient> _sessions = [];
    private long _workedAt = time.GetTimestamp();

    /// <inheritdoc cref="Admin.ReplicaHealthDocument.ClientProblem"/>
    public string? Problem { get; private set; }

    /// <summary>Retries the failed connections to linked peers, and updates <see cref="Problem"/>. One caller at a time.</summary>
    public void Probe()
    {
        var failures = _connection.IsValueCreated
            ? ((FederationTransport)_connection.Value.Transport).Retry(links.Linked)
            : [];
        if (failures is [])
            _workedAt = time.GetTimestamp();
        Problem = time.GetElapsedTime(_workedAt) < Grace ? null : string.Join(' ', failures);
    }

    public ConnectedClient Connect(KeyPair? key, ChannelWriter<ArrivedReply> mailbox) =>
        new(_connection.Value.CreateClient(folder.ClientKeys, _options with { IsInClientGrain = true }));

    public IPbftClient OpenSession(string name, KeyPair? key = null)
    {
        var session = _connection.Value.CreateClient(folder.ClientKeys, _options);
        _sessions.Enqueue(session);
        return session;
    }

    public async ValueTask DisposeAsync()
    {
        while (_sessions.TryDequeue(out var session))
            await session.DisposeAsync();
        if (_connection.IsValueCreated)
            await _connection.Value.DisposeAsync();
    }
}
