namespace OrleansPbft.Server;

/// <summary>Receives a client's replies: the connection of an outside client, or a client grain.</summary>
internal interface IReplySink
{
    /// <summary>
    /// Takes a reply. Called by many threads. Never waits and never throws. If there is no room, the reply is dropped
    /// and the client asks again.
    /// </summary>
    /// <param name="from">The replica that answers.</param>
    /// <param name="envelope">The authenticated reply. Do not change it.</param>
    void Send(ReplicaId from, in Envelope envelope);
}
