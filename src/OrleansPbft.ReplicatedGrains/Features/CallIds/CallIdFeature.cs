using OrleansPbft.Client;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Owns the rows with which a <see cref="CallIdGuard"/> gives each call id one outcome.</summary>
internal sealed class CallIdFeature : CallFeature
{
    public override RowKind[] Rows =>
        [
            new(IdempotencyStore.Prefix, OnImport.LeaveOut),
            new(IdempotencyStore.Rooms, OnImport.Rebuild),
            new(CallIdSweeper.Prefix, OnImport.Rebuild),
        ];

    public override BatchFeature ForBatches(BatchContext context) => new CallIdSweeper(context.State);

    public override byte[]? TryAnswer(BuiltInCall call) =>
        call.Name == nameof(GrainCall.GetOutcome)
            ? ServiceJson.Encode(
                new OutcomeQuery(call.Transaction).Answer(
                    call.Required<string>(0),
                    call.Argument<string?>(1),
                    call.Argument<string?>(2)
                )
            )
            : null;
}
