using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Writes and reads the histories of grains (ADR 0078).</summary>
internal sealed class HistoryFeature : CallFeature
{
    public override RowKind[] Rows =>
        [
            new(HistoryStore.Prefix, OnImport.Copy, InQuota.Ignored),
            new(HistoryPeriods.Key, OnImport.Copy),
            new(HistorySweeper.Erasures, OnImport.Rebuild, InQuota.Deletion),
            new(HistorySweeper.Prefix, OnImport.Rebuild, InQuota.Ignored),
        ];
}
