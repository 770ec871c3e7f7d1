using OrleansPbft.Core;
using OrleansPbft.Silo.Network;

namespace OrleansPbft.Silo.Hosts;

/// <summary>
/// Hands a leader's proposals to its own replica, which is always in the same process. Everything else goes through
/// <paramref name="others"/>.
/// </summary>
/// <remarks>
/// Nobody sends these proposals again, and others may have prepared them. So they must not depend on the queue of a
/// grain, which Orleans may empty or refuse.
/// </remarks>
internal sealed class LocalPeers(Func<ReplicaId, ReplicaHost> own, IPeers others) : IPeers
{
    public void Send(ReplicaId from, ReplicaId to, in Envelope envelope)
    {
        if (from == to)
            own(from).Deliver(envelope);
        else
            others.Send(from, to, envelope);
    }

    public void Reply(ReplicaId from, ClientId to, in Envelope envelope) => others.Reply(from, to, envelope);

    public void OnRejected(ReplicaId self, ReplicaId from, RejectReason reason) =>
        others.OnRejected(self, from, reason);
}
