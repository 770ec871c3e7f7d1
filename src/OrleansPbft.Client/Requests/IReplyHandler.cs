namespace OrleansPbft.Client;

/// <summary>
/// Receives verified replies and connection events from a <see cref="ClientMailbox"/>. Implementations are thread-safe.
/// </summary>
internal interface IReplyHandler
{
    /// <summary>True if the handler has an unanswered request or read.</summary>
    bool IsWaiting { get; }

    /// <summary>Returns true if the reply to this request or read is needed, and so worth verifying.</summary>
    bool Wants(MessageKind kind, RequestId request);

    /// <summary>
    /// Handles an authenticated reply to an ordered request or to an unordered read. Each epoch has its own mailbox, so
    /// <paramref name="from"/> lets a handler ignore replies from an outdated set of replicas.
    /// </summary>
    void OnReply(ClientMailbox from, in Input reply);

    void OnRejected(RequestId request, RejectReason reason) { }

    /// <summary>There is a new connection to these replicas. Earlier messages may be lost.</summary>
    void OnConnected(ReplicaSet replicas);

    /// <summary>The set of unreachable replicas, <see cref="ClientMailbox.Lost"/>, has changed.</summary>
    void OnLost() { }

    /// <summary>An exception was thrown while a message was being handled.</summary>
    void OnFailed(Exception failure) { }

    /// <summary>The cluster refuses this client, because the client is not on the cluster's access list.</summary>
    void OnNotListed();

    /// <summary>The transport will not connect again.</summary>
    void OnClosed();
}
