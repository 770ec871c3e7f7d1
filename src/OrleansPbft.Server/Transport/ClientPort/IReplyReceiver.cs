namespace OrleansPbft.Server;

/// <summary>The final recipient of replies in this silo: a connection or an in-process client. Thread-safe.</summary>
internal interface IReplyReceiver
{
    /// <summary>
    /// Sends a reply. Never waits and never throws. If there is no room, older replies are dropped, and their clients
    /// ask again.
    /// </summary>
    /// <param name="envelope">The authenticated reply. It must not change any more.</param>
    void Send(ReplicaId from, ReadOnlyMemory<byte> envelope);
}
