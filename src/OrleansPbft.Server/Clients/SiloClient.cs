using Microsoft.Extensions.Options;
using OrleansPbft.Client;

namespace OrleansPbft.Server;

/// <summary>
/// A client inside a silo, with a session of its own. It reaches the replicas of this process by grain calls, and
/// others through <see cref="RemoteCluster"/>.
/// </summary>
/// <remarks>
/// The silo makes one for each client grain and each session of the HTTP API, and disposes it with its owner.
/// </remarks>
internal sealed class SiloClient : IPbftClient, IAsyncDisposable
{
    private readonly KeyPair? _keys; // null if it belongs to somebody else
    private readonly PbftClient _client;
    private readonly Action? _unsubscribe;

    private SiloClient(IServiceProvider provider, KeyPair? keys)
    {
        var timeout = provider.GetRequiredService<IOptions<PbftOptions>>().Value.ClientTimeout;
        var options = new PbftClientOptions { RequestTimeout = timeout };
        if (provider.GetService<RemoteCluster>() is { } remote)
        {
            _client = remote.CreateClient(options);
            return;
        }

        var epochs = provider.GetRequiredService<CurrentEpoch>();
        var replies = provider.GetRequiredService<ReplyRouter>();
        var time = provider.GetRequiredService<TimeProvider>();
        if (keys is null)
            keys = _keys = KeyPair.Create();
        var follower = new EpochFollower(
            epochs.Cluster.Info,
            (_, _) => new GrainTransport(epochs.Value.Replicas, replies),
            epochs.Cluster.Signatures,
            time
        );
        _unsubscribe = epochs.Subscribe(follower);
        _client = new(follower, keys, options, time);
    }

    /// <param name="keys">
    /// Its key, which is not disposed with it; null for a new one. A federation always uses that of the silo.
    /// </param>
    public static SiloClient Create(IServiceProvider provider, KeyPair? keys = null) => new(provider, keys);

    public IPbftClient For(string service) => _client.For(service);

    public Task<BundleOutcome> SubmitAsync(
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        CancellationToken cancellationToken
    ) => _client.SubmitAsync(operations, cancellationToken);

    public Task<BundleOutcome> QueryAsync(
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        CancellationToken cancellationToken
    ) => _client.QueryAsync(operations, cancellationToken);

    public Task<Receipt> GetReceiptAsync(long ledgerIndex, CancellationToken cancellationToken) =>
        _client.GetReceiptAsync(ledgerIndex, cancellationToken);

    public async ValueTask DisposeAsync()
    {
        _unsubscribe?.Invoke();
        await _client.DisposeAsync();
        _keys?.Dispose();
    }
}
