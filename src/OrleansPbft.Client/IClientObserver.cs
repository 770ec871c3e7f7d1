using OrleansPbft.Core;

namespace OrleansPbft.Client;

/// <summary>
/// Observes everything that a <see cref="PbftClient"/> sends, and every single reply, even after f + 1 equal ones. It
/// is for people and tests, and decides nothing.
/// </summary>
/// <remarks>
/// Several threads may call it at the same time. It must be quick, must not throw, and must not call the client. A
/// client with an observer verifies every reply. Without one it drops the replies that nobody waits for.
/// </remarks>
internal interface IClientObserver
{
    /// <summary>
    /// The client gives a request to the transport, for the first time or again. Without a connection the request waits
    /// in the client.
    /// </summary>
    void OnSent(RequestId request, ReplicaSet to);

    /// <summary>
    /// A replica answered, and the reply proves that it comes from that replica. Its content may still be false.
    /// </summary>
    /// <param name="reply">The reply. Others use it too, so do not change it.</param>
    void OnReply(Reply reply);

    /// <summary>A reply came that does not prove its sender.</summary>
    /// <param name="request">The request that it claims to answer.</param>
    void OnRejected(RequestId request, RejectReason reason);
}
