using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Orleans' streams and grain observers. Clients read the items and calls from logs of events.</summary>
internal sealed class StreamFeature : CallFeature
{
    public override RowKind[] Rows =>
        [new(Subscriptions.ByGrain, OnImport.Convert), new(Subscriptions.ByStream, OnImport.Rebuild)];
}
