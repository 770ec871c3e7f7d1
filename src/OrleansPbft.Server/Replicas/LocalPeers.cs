using OrleansPbft.Core;

namespace OrleansPbft.Server;

/// <summary>
/// Hands a leader's proposals to its own replica, which is always in the same process. Everything else goes through
/// <paramref name="others"/>.
/// </summary>
/// <remarks>
/// Nobody sends these proposals again, and others may have prepared them. So they must not depend on the queue of a
/// grain, which Orleans may empty or refuse.
/// </remarks>
/// <param name="own">The replica.</param>
/// <param name="others">Reaches the peers of the current epoch.</param>
/// <param name="ended">Is cancelled when the replica's epoch is no longer the current one.</param>
internal sealed class LocalPeers(Func<ReplicaHost> own, IPeers others, CancellationToken ended) : IPeers
{
    public void Send(ReplicaId from, ReplicaId to, in Envelope envelope)
    {
        if (from == to)
            own().Deliver(envelope);
        else if (!ended.IsCancellationRequested)
            others.Send(from, to, envelope);
    }

    public void Reply(ReplicaId from, ClientId to, in Envelope envelope)
    {
        if (!ended.IsCancellationRequested)
            others.Reply(from, to, envelope);
    }

    public void OnRejected(ReplicaId self, ReplicaId from, RejectReason reason)
    {
        if (!ended.IsCancellationRequested)
            others.OnRejected(self, from, reason);
    }
}
