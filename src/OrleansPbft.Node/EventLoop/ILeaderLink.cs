using OrleansPbft.Core;

namespace OrleansPbft.Node;

/// <summary>
/// Connects a replica to its own leader. Nothing is lost on the way, and the order stays, unless the leader is
/// thousands of requests behind.
/// </summary>
internal interface ILeaderLink
{
    /// <summary>Delivers a request to the leader's loop.</summary>
    void Order(Request request, string? traceParent);

    /// <summary>Tells the leader where the replica stands.</summary>
    void Inform(LeaderUpdate update);
}
