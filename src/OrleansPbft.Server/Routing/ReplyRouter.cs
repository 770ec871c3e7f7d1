namespace OrleansPbft.Server;

/// <summary>
/// Routes each client's replies to the listeners that have registered for that client. The table is bounded, and an
/// evicted listener registers again with its next request. Thread-safe.
/// </summary>
/// <param name="maxClients">
/// The maximum number of clients, at least 3. At the limit, a new client evicts a client that has been idle.
/// </param>
internal sealed class ReplyRouter(int maxClients = 65_536)
{
    /// <summary>
    /// The maximum number of listeners for one client. At the limit, a new listener evicts the oldest listener.
    /// The limit does not apply to <see cref="TryRegisterRequest"/>.
    /// </summary>
    public const int MaxSinks = 4;

    // An array is replaced and never changed, so only writers need the lock.
    private readonly FastConcurrentLru<ClientId, IReplySink[]> _sinks = new(maxClients);
    private readonly Lock _writing = new();

    // The references are weak, because a route outlasts its connection, and must not keep the connection's buffers.
    private readonly RequestRoutes<WeakReference<IReplySink>> _byRequest = new();

    /// <summary>How many clients are known now.</summary>
    public int Count => _sinks.Count;

    /// <summary>Adds a listener for the client's replies. Cheap if it is already registered.</summary>
    public void Register(ClientId client, IReplySink sink)
    {
        if (SinksOf(client).Contains(sink))
            return;
        lock (_writing)
            _sinks.AddOrUpdate(client, [.. SinksOf(client).Except([sink]).TakeLast(MaxSinks - 1), sink]);
    }

    /// <summary>Sends the replies to a request only to this listener, if the request's process shares its key.</summary>
    /// <returns>False if the replies go to the listeners from <see cref="Register"/>.</returns>
    public bool TryRegisterRequest(ReadOnlyMemory<byte> request, IReplySink sink) =>
        _byRequest.TryAdd(request, sink, static target => new WeakReference<IReplySink>(target));

    public void Unregister(ClientId client, IReplySink sink)
    {
        lock (_writing)
        {
            IReplySink[] rest = [.. SinksOf(client).Except([sink])];

            // BitFaster 2.6.1 keeps the value of a removed entry until thousands of newer entries have displaced it. So
            // the value is replaced first, or a closed connection would stay in memory with all its buffers.
            _sinks.TryUpdate(client, rest);
            if (rest.Length == 0)
                _sinks.TryRemove(client);
        }
    }

    /// <summary>Delivers a reply to the request's listener, or else the client's. False if there is none.</summary>
    public bool Route(ClientId client, ReplicaId from, in Envelope envelope)
    {
        IReplySink[] sinks =
            _byRequest.Find(envelope.Bytes) is { } route && route.TryGetTarget(out var sender)
                ? [sender]
                : SinksOf(client);
        foreach (var sink in sinks)
            sink.Send(from, envelope);
        return sinks.Length > 0;
    }

    private IReplySink[] SinksOf(ClientId client) => _sinks.TryGet(client, out var sinks) ? sinks : [];
}
