namespace OrleansPbft.Server;

/// <summary>
/// Passes messages from the peers' links to this silo's replica. Each epoch has a new replica, and a new instance of
/// this class.
/// </summary>
/// <remarks>The messages bypass the replica grain, because a faulty peer could fill a grain's unbounded queue.</remarks>
internal sealed class PeerInbox(ReplicaHost replica, SocketPoller? poller) : IPeerInbox
{
    public SocketPoller? Poller => poller;

    public bool HasRoom(ReplicaId from) => replica.Loop.Inbox.HasRoom(from);

    public void OnGone(ReplicaId peer) => replica.OnGone(peer);

    public void Forget(ReplicaId from) => replica.Loop.Forget(from);

    public void Deliver(ReplicaId from, ReadOnlyMemory<byte> envelope, ActivityContext trace) =>
        replica.Deliver(new(envelope, from.Index, trace));
}
