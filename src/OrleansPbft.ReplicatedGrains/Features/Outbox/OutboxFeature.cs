using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Takes the answers of members to the requests of the <see cref="GrainOutbox"/>.</summary>
internal sealed class OutboxFeature : CallFeature
{
    public override RowKind[] Rows =>
        [
            new(OutboxStore.ById, OnImport.Refuse, Recovery: OnRecovery.Report),
            new(OutboxStore.ByMember, OnImport.Rebuild),
            new(OutboxStore.Counts, OnImport.Rebuild),
        ];
}
