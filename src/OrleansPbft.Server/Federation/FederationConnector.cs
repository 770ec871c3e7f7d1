using System.Collections.Concurrent;
using System.Threading.Channels;
using Microsoft.Extensions.Options;
using OrleansPbft.Client;

namespace OrleansPbft.Server;

/// <summary>
/// Connects the clients inside a silo with all replicas of a federation. The clients share one connection and the
/// silo's client key, and each has its own session. Clients from <see cref="OpenSession"/> do not go through a client
/// grain.
/// </summary>
internal sealed class FederationConnector : IClientConnector, IAsyncDisposable
{
    private readonly KeyPair _key;
    private readonly PbftClientOptions _options;
    private readonly Lazy<EpochFollower> _connection;
    private readonly ConcurrentQueue<PbftClient> _sessions = [];

    public FederationConnector(
        ReplicaFolder folder,
        CurrentEpoch epochs,
        ReplyMonitor monitor,
        IOptions<PbftOptions> options,
        TimeProvider time
    )
    {
        _key = folder.ClientKeys;
        _options = new() { RequestTimeout = options.Value.ClientTimeout, Observer = monitor };
        _connection = new(() =>
        {
            var connection = FederationTransport.Connect(folder.File, _key, new(), epochs.Cluster.Signatures, time);
            epochs.Subscribe(connection);
            return connection;
        });
    }

    public ConnectedClient Connect(KeyPair? key, ChannelWriter<ArrivedReply> mailbox) =>
        new(_connection.Value.CreateClient(_key, _options with { IsInClientGrain = true }));

    public IPbftClient OpenSession(string name, KeyPair? key = null)
    {
        var session = _connection.Value.CreateClient(_key, _options);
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
