using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Runs a call with an id only once (ADR 0082).</summary>
internal sealed class CallIdFeature : CallFeature
{
    public override RowKind[] Rows =>
        [
            new(IdempotencyStore.Prefix, OnImport.LeaveOut),
            new(IdempotencyStore.Rooms, OnImport.Rebuild),
            new(CallIdSweeper.Prefix, OnImport.Rebuild),
        ];
}
