namespace OrleansPbft.Server;

/// <summary>
/// The clients that all callers of the HTTP API share. They take turns, so that signing uses all cores.
/// </summary>
internal sealed class OrderingClients(IServiceProvider services)
{
    private const int Sessions = 8;

    private readonly IPbftClient[] _clients =
    [
        .. Enumerable.Range(0, Sessions).Select(_ => services.GetRequiredService<SiloClient>()),
    ];
    private uint _turn;

    /// <summary>Gets the client whose turn it is.</summary>
    public IPbftClient Next() => _clients[Interlocked.Increment(ref _turn) % (uint)_clients.Length];

    /// <summary>Gets that client for the operation of a request.</summary>
    /// <param name="http">The request.</param>
    /// <param name="service">The name of one of the cluster's services.</param>
    public IPbftClient Next(HttpContext http, string service) => ReceiptFilter.Track(http, Next().For(service));
}
