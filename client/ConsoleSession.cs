namespace OrleansPbft.ClientConsole;

/// <summary>The console's key and connection. The connection is made when it is first needed, and again if it is lost.</summary>
internal sealed class ConsoleSession(TextWriter notices) : IAsyncDisposable
{
    private KeyPair? _keys;
    private ClusterTarget? _keysOf;
    private ClusterTarget? _target;
    private EpochFollower? _connection;
    private PbftClient? _client;
    private (string Folder, CircleHostClient Client)? _circle;
    private TimeSpan _timeout;
    private ClusterId? _cluster;

    public bool IsConnected => _connection?.Transport.State == TransportState.Connected;

    /// <summary>Gets the client for a cluster, and connects if necessary.</summary>
    /// <exception cref="PbftConnectionException">No cluster answers there.</exception>
    public async Task<PbftClient> ConnectAsync(
        ClusterTarget target,
        TimeSpan timeout,
        CancellationToken cancellationToken
    )
    {
        // Replace a lost connection, to learn at once whether the cluster is gone or a different cluster now has its
        // address.
        if (_target?.HasSameOptions(target) != true || _timeout != timeout || !IsConnected)
            await DisconnectAsync();
        if (_client is not null)
            return _client;
        var cluster = target.Cluster;
        var keys = KeysOf(target); // a wrong path is reported even if no silo answers
        cluster ??= await target.AskSiloAsync(cancellationToken);
        _connection = target.Connect(cluster, keys);
        if (_cluster is { } before && before != cluster.Id)
        {
            await notices.WriteLineAsync(
                $"This is a different cluster than before: {cluster.Id}. It does not have the entries of {before}.",
                CancellationToken.None
            );
        }

        _cluster = cluster.Id;
        _target = target;
        _timeout = timeout;
        _client = _connection.CreateClient(keys, new() { RequestTimeout = timeout });
        return _client;
    }

    /// <summary>Gets the client of a circle's host, and connects if necessary.</summary>
    /// <exception cref="PbftConnectionException">No host runs in the folder.</exception>
    public async Task<CircleHostClient> ConnectToHostAsync(string folder, CancellationToken cancellationToken)
    {
        if (_circle?.Folder != folder)
            await DisconnectAsync();
        _circle ??= (folder, await CircleHostClient.ConnectAsync(folder, cancellationToken));
        return _circle.Value.Client;
    }

    /// <summary>Closes the connection. The next command makes a new one.</summary>
    public async Task DisconnectAsync()
    {
        if (_client is not null)
            await _client.DisposeAsync();
        if (_connection is not null)
            await _connection.DisposeAsync();
        _circle?.Client.Dispose();
        _circle = null;
        _client = null;
        _connection = null;
    }

    public async ValueTask DisposeAsync()
    {
        await DisconnectAsync();
        _keys?.Dispose();
    }

    private KeyPair KeysOf(ClusterTarget target)
    {
        if (_keys is null || _keysOf?.KeyPath != target.KeyPath)
        {
            var keys = target.CreateKeys();
            _keys?.Dispose();
            (_keys, _keysOf) = (keys, target);
        }

        return _keys;
    }
}
