using System.Collections.Immutable;
using OrleansPbft.Client;
using OrleansPbft.Node;

namespace OrleansPbft.Server;

/// <summary>
/// A federation: each organisation runs one replica, on a silo that is an Orleans cluster of its own. So no grain call
/// reaches a peer.
/// </summary>
internal sealed record FederationKind(string Method, ReplicaFolder Folder) : ClusterKind(Method, Folder)
{
    public override string OrderingGrain => GrainNames.Replica;

    public override ImmutableArray<ReplicaId> CallableIn(EpochContext epoch) => epoch.Hosted;
}
