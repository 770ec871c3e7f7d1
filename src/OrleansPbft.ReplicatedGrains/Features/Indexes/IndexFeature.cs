using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Maintains and queries the indexes of grains (ADR 0079).</summary>
internal sealed class IndexFeature : CallFeature
{
    public override RowKind[] Rows =>
        [new(IndexCatalog.Key, OnImport.Rebuild), new(IndexCatalog.Prefix, OnImport.Rebuild)];
}
