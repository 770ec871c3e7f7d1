namespace OrleansPbft.Server;

/// <summary>The cluster kind for a federation. Each silo is its own Orleans cluster, so no grain call reaches a peer.</summary>
internal sealed record FederationKind(string Method, ReplicaFolder Folder) : ClusterKind(Method, Folder)
{
    public override string OrderingGrain => GrainNames.Replica;

    public override ImmutableArray<ReplicaId> CallableIn(EpochContext epoch) => epoch.Hosted;
}
