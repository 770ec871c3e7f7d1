using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Owns the rows with which a <see cref="CallIdGuard"/> gives each call id one outcome (ADR 0082).</summary>
internal sealed class CallIdFeature : CallFeature
{
    public override RowKind[] Rows =>
        [
            new(IdempotencyStore.Prefix, OnImport.LeaveOut),
            new(IdempotencyStore.Rooms, OnImport.Rebuild),
            new(CallIdSweeper.Prefix, OnImport.Rebuild),
        ];

    public override BatchFeature ForBatches(BatchContext context) => new CallIdSweeper(context.State);
}
