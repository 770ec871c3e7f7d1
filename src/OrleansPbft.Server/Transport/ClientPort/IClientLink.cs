using OrleansPbft.Core;

namespace OrleansPbft.Server;

/// <summary>One connection of clients, as the node behind the port sees it. Its methods never wait and never
/// throw. A lost message is sent again by its sender.</summary>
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
    /// <param name="to">The replica it is for.</param>
    /// <param name="envelope">An authentic REQUEST or READ. It no longer changes.</param>
    /// <param name="traceParent">
    /// The W3C trace context that came with it, or null. It is only a hint: never trust it.
    /// </param>
    /// <param name="opened">What the envelope says, if it was opened for this replica; else null.</param>
    void Deliver(ReplicaId to, ReadOnlyMemory<byte> envelope, string? traceParent, IClientMessage? opened);

    /// <summary>Says that the connection has ended. Nothing is called afterwards.</summary>
    void Close() { }
}
