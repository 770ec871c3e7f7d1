namespace OrleansPbft.Server;

/// <summary>Receives a client's replies: the connection of an outside client, or a client grain.</summary>
internal interface IReplySink
{
    /// <summary>
    /// Accepts a reply. Called by many threads. Never blocks or throws. If the queue is full, the reply is dropped
    /// and the client retransmits its request.
    /// </summary>
    /// <param name="envelope">The authenticated reply. Do not change it.</param>
    void Send(ReplicaId from, in Envelope envelope);
}
