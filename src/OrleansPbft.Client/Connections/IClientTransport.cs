namespace OrleansPbft.Client;

/// <summary>
/// Carries envelopes between a client and the replicas. The client verifies what arrives, so a transport need not be
/// trusted.
/// </summary>
/// <remarks>
/// Thread-safe. It never waits and never throws. What it cannot send is lost, and the client sends it again.
/// </remarks>
internal interface IClientTransport
{
    /// <summary>Whether envelopes can be sent now.</summary>
    TransportState State { get; }

    /// <summary>
    /// Explains to a person why nothing can be sent, and what to do. Null while connected, and before the first
    /// attempt.
    /// </summary>
    string? Problem { get; }

    /// <summary>
    /// Sends an authenticated request or read. If there is no connection, the transport makes one and tells every
    /// receiver.
    /// </summary>
    /// <param name="envelope">The envelope. It must not change afterwards.</param>
    /// <param name="traceParent">
    /// The W3C trace context that it belongs to; null for none. A transport may lose it.
    /// </param>
    /// <returns>False if it is certain that nobody gets it.</returns>
    bool Send(ReplicaSet to, ReadOnlyMemory<byte> envelope, string? traceParent);

    /// <summary>
    /// Passes the replies to <paramref name="client"/> on to <paramref name="receiver"/> until the result is disposed.
    /// Several receivers of one client each get all of its replies.
    /// </summary>
    IDisposable Attach(ClientId client, IEnvelopeReceiver receiver);
}

/// <summary>Whether a transport can send.</summary>
internal enum TransportState
{
    /// <summary>Not now. It connects when there is something to send, and again after it lost a connection.</summary>
    Disconnected = 0,

    /// <summary>Yes.</summary>
    Connected,

    /// <summary>Never again. It was disposed, or another cluster answers at the address.</summary>
    Closed,
}

/// <summary>
/// Gets what a transport receives, and news about its connection. Any thread may call it. It must not throw, whatever
/// the bytes are.
/// </summary>
internal interface IEnvelopeReceiver
{
    /// <summary>
    /// Whether it waits for replies. The transport replaces a lost connection while any receiver does.
    /// </summary>
    bool IsWaiting { get; }

    /// <summary>An envelope arrived. Nobody has verified it, and its bytes are reused after this call.</summary>
    void OnEnvelope(ReadOnlyMemory<byte> envelope);

    /// <summary>There is a connection. It may be a new one, so that earlier requests may be lost.</summary>
    void OnConnected(ReplicaSet replicas);

    /// <summary>
    /// The connection to some replicas is lost, or cannot be made. Other replicas have connections of their own.
    /// </summary>
    /// <param name="replicas">The replicas that cannot be reached until <see cref="OnConnected"/> names them.</param>
    void OnLost(ReplicaSet replicas)
    {
        // By default requests are sent again when their time has come.
    }

    /// <summary>The cluster does not serve this client, because it is not on the list.</summary>
    void OnNotListed();

    /// <summary>The transport will not connect again. <see cref="IClientTransport.Problem"/> says why.</summary>
    void OnClosed();

    /// <summary>
    /// This receiver threw an exception. The transport goes on, and the receiver can fail what waits for it.
    /// </summary>
    void OnFailed(Exception failure)
    {
        // By default nobody waits for the receiver.
    }
}
