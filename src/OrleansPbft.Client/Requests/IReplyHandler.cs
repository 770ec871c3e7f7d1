using OrleansPbft.Core;

namespace OrleansPbft.Client;

/// <summary>
/// What a <see cref="ClientMailbox"/> tells those who wait for replies. Implementations are thread-safe.
/// </summary>
internal interface IReplyHandler
{
    /// <summary>True if anything is unanswered.</summary>
    bool IsWaiting { get; }

    /// <summary>Returns true if the reply to this request or read is needed, and so worth verifying.</summary>
    bool Wants(MessageKind kind, RequestId request);

    /// <summary>
    /// Handles a REPLY or READ-REPLY whose sender is proven, unless it has left that mailbox's epoch.
    /// </summary>
    void OnReply(ClientMailbox from, in Input reply);

    /// <summary>A reply does not prove its sender.</summary>
    void OnRejected(RequestId request, RejectReason reason) { }

    /// <summary>There is a new connection to these replicas. Earlier messages may be lost.</summary>
    void OnConnected(ReplicaSet replicas);

    /// <summary><see cref="ClientMailbox.Lost"/> has changed.</summary>
    void OnLost() { }

    /// <summary>Handling a message has thrown.</summary>
    void OnFailed(Exception failure) { }

    /// <summary>The cluster does not serve this client.</summary>
    void OnNotListed();

    /// <summary>The transport will not connect again.</summary>
    void OnClosed();
}
