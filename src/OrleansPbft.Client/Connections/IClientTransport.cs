namespace OrleansPbft.Client;

/// <summary>
/// Carries envelopes between a client and the replicas. The client verifies what arrives, so a transport need not be
/// trusted.
/// </summary>
/// <remarks>
/// A transport is thread-safe, and never blocks or throws. An envelope that cannot be sent is dropped, and the client
/// retransmits it.
/// </remarks>
internal interface IClientTransport
{
    /// <summary>Whether envelopes can be sent now.</summary>
    TransportState State { get; }

    /// <summary>
    /// An error message that says why there is no connection, and what to do. Null while the transport is connected,
    /// and before the first attempt to connect.
    /// </summary>
    string? Problem { get; }

    /// <summary>
    /// Sends an authenticated request or read. Without a connection, the transport drops the envelope, starts to
    /// connect, and later calls <see cref="IEnvelopeReceiver.OnConnected"/> on every receiver.
    /// </summary>
    /// <param name="envelope">The envelope, whose bytes must not change afterwards.</param>
    /// <param name="trace">The request's W3C trace context, or default. A transport may omit the context.</param>
    /// <returns>False if the envelope certainly reaches no replica.</returns>
    bool Send(ReplicaSet to, ReadOnlyMemory<byte> envelope, ActivityContext trace);

    /// <summary>
    /// Passes the replies to <paramref name="client"/> on to <paramref name="receiver"/> until the result is disposed.
    /// Several receivers of one client each get all of its replies.
    /// </summary>
    IDisposable Attach(ClientId client, IEnvelopeReceiver receiver);
}

/// <summary>Whether a transport can send.</summary>
internal enum TransportState
{
    /// <summary>There is no connection. The transport connects when there is something to send.</summary>
    Disconnected = 0,

    /// <summary>The transport can send envelopes.</summary>
    Connected,

    /// <summary>
    /// The transport will never connect again, because it was disposed or a different cluster answers at the address.
    /// </summary>
    Closed,
}

/// <summary>
/// Receives a transport's incoming envelopes and connection events. The methods may be called on any thread, and must
/// not throw, even for malformed bytes.
/// </summary>
internal interface IEnvelopeReceiver
{
    /// <summary>True if the receiver is waiting for replies. The transport keeps reconnecting while any receiver is waiting.</summary>
    bool IsWaiting { get; }

    /// <summary>An envelope arrived. Nobody has verified it, and its bytes are reused after this call.</summary>
    void OnEnvelope(ReadOnlyMemory<byte> envelope);

    /// <summary>A connection to these replicas was established. Requests that were sent earlier may have been lost.</summary>
    void OnConnected(ReplicaSet replicas);

    /// <summary>The connection to some replicas is lost, or cannot be made. Other replicas have connections of their own.</summary>
    /// <param name="replicas">The replicas that cannot be reached until <see cref="OnConnected"/> names them.</param>
    void OnLost(ReplicaSet replicas)
    {
        // By default, the receiver relies on its retransmission timer.
    }

    /// <summary>The cluster refuses this client, because the client is not on the cluster's access list.</summary>
    void OnNotListed();

    /// <summary>The transport will not connect again. <see cref="IClientTransport.Problem"/> says why.</summary>
    void OnClosed();

    /// <summary>
    /// Reports that another method of this receiver has thrown. The transport continues, and the receiver may fail its
    /// pending calls.
    /// </summary>
    void OnFailed(Exception failure)
    {
        // By default, the receiver has no pending calls to fail.
    }
}
