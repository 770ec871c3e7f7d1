using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Writes the <see cref="ChangeFeed"/>, and answers the projections that follow it.</summary>
internal sealed class FeedFeature : CallFeature
{
    public override RowKind[] Rows => [new(ChangeFeed.ClassesKey, OnImport.Rebuild)];
}
