namespace OrleansPbft.ReplicatedGrains;

/// <summary>Owns the rows with which a <see cref="CallIdGuard"/> gives each call id one outcome.</summary>
internal sealed class CallIdFeature : CallFeature
{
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
