namespace OrleansPbft.Server;

/// <summary>
/// Passes the requests of one WebSocket connection, which several clients may share, to the replicas. The methods never
/// wait and never throw. A lost message is sent again by its sender.
/// </summary>
internal interface IClientLink
{
    /// <summary>
    /// Sends the replies to <paramref name="client"/> over this connection from now on. The client has just proven that
    /// it uses the connection. This is called with every request, so it must be cheap for a known client.
    /// </summary>
    void Register(ClientId client);

    /// <summary>Stops sending the replies to <paramref name="client"/> over this connection.</summary>
    void Unregister(ClientId client);

    /// <summary>Hands over a client's request or read.</summary>
    /// <param name="envelope">
    /// The bytes of an authenticated REQUEST, or of a READ. The caller does not modify the bytes afterwards.
    /// </param>
    /// <param name="trace">The envelope's W3C trace context, or default. The context is not authenticated.</param>
    /// <param name="opened">The decoded message, if the envelope was verified for this replica; otherwise null.</param>
    void Deliver(ReplicaId to, ReadOnlyMemory<byte> envelope, ActivityContext trace, IClientMessage? opened);

    /// <summary>Says that the connection has ended. Nothing is called afterwards.</summary>
    void Close() { }
}
