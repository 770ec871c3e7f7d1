namespace OrleansPbft.Server;

/// <summary>Receives the envelopes that peers send over their links. Thread-safe. Its methods never wait and never throw.</summary>
internal interface IPeerInbox
{
    /// <summary>The socket poller with which the replica's own thread reads the links; null to read them on the thread pool.</summary>
    SocketPoller? Poller => null;

    /// <summary>
    /// True if there is room for more messages from this peer. While there is no room, the peer's link is not read, so
    /// the messages wait in the peer's own queue.
    /// </summary>
    bool HasRoom(ReplicaId from);

    /// <summary>Accepts an envelope that has not been verified yet.</summary>
    /// <param name="from">
    /// The peer, proven by its certificate. The envelope itself may be authenticated by another replica.
    /// </param>
    /// <param name="envelope">The envelope. The caller does not modify the bytes afterwards.</param>
    /// <param name="trace">The envelope's W3C trace context, or default. The context is not authenticated.</param>
    void Deliver(ReplicaId from, ReadOnlyMemory<byte> envelope, ActivityContext trace);

    /// <summary>Notes that the link to this peer was lost, and that nobody listens at its address now.</summary>
    void OnGone(ReplicaId peer);

    /// <summary>
    /// Drops everything from this peer that still waits. The peer was disconnected because too much of what it sent was
    /// invalid.
    /// </summary>
    void Forget(ReplicaId from);
}
