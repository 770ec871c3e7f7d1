using OrleansPbft.Core;
using OrleansPbft.Links;
using OrleansPbft.Silo.Network;

namespace OrleansPbft.Silo.Federation;

/// <summary>Passes messages from the links to the replica of this silo.</summary>
/// <param name="self">This silo's replica.</param>
/// <param name="services">
/// Provides the inbox on first use. It cannot be a parameter, because it needs the machines, and these need the links.
/// </param>
internal sealed class PeerInbox(ReplicaId self, IServiceProvider services) : IPeerInbox
{
    private ReplicaInbox? _inbox;

    private ReplicaInbox Inbox => _inbox ??= services.GetRequiredService<ReplicaInbox>();

    public bool HasRoom(ReplicaId from) => Inbox.HasRoom(self, from);

    public void OnGone(ReplicaId peer) => Inbox.OnGone(self, peer);

    public void Forget(ReplicaId from) => Inbox.Forget(self, from);

    public void Deliver(ReplicaId from, ReadOnlyMemory<byte> envelope, string? traceParent) =>
        Inbox.Deliver(self, new(envelope, from.Index, traceParent));
}
