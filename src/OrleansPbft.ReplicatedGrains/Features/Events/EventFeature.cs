using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Appends to the <see cref="EventLog"/>s, and answers their subscribers.</summary>
internal sealed class EventFeature : CallFeature
{
    public override RowKind[] Rows =>
        [
            new(EventSegments.Prefix, OnImport.LeaveOut),
            new(EventLog.HeaderPrefix, OnImport.Rebuild, InQuota.Ignored),
            new(EventLog.MarkerPrefix, OnImport.Rebuild),
            new(EventLog.IndexPrefix, OnImport.Rebuild),
        ];
}
