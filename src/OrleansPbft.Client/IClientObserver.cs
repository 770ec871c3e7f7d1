namespace OrleansPbft.Client;

/// <summary>
/// Observes the requests that a <see cref="PbftClient"/> sends and all their replies, including replies that arrive
/// after the answer was accepted. An observer serves diagnostics and tests, and cannot influence the client.
/// </summary>
/// <remarks>
/// The methods may be called concurrently. They must be quick, must not throw, and must not call the client. A client
/// with an observer verifies every reply. Other clients drop late replies without verifying them.
/// </remarks>
internal interface IClientObserver
{
    /// <summary>
    /// The client gives a request to the transport, for the first time or again. Without a connection the request waits
    /// in the client.
    /// </summary>
    void OnSent(RequestId request, ReplicaSet to);

    /// <summary>An authenticated reply has arrived. Its content may still be false if the sender is faulty.</summary>
    /// <param name="reply">The reply, which is shared and must not be changed.</param>
    void OnReply(Reply reply);

    /// <summary>A reply has failed authentication.</summary>
    /// <param name="request">The request that the reply claims to answer.</param>
    void OnRejected(RequestId request, RejectReason reason);
}
