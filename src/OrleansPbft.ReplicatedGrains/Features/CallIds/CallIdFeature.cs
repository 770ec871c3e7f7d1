namespace OrleansPbft.ReplicatedGrains;

/// <summary>Owns the rows with which a <see cref="CallIdGuard"/> gives each call id one outcome.</summary>
internal sealed class CallIdFeature : CheckedFeature
{
    private CallIdImport? _imported;

    /// <summary>Lists the keys whose ids hold for a client too: those of the silos before a restore or an import.</summary>
    public static ClientId[] FindPredecessors(RunningCall call, ClientId client, Instant now)
    {
        var cost = call.State.Cost;
        var imported = call.Format.MovesCallIds ? SiloKeys.FindPredecessors(call.State, client, now) : [];
        call.WaiveCostSince(cost);
        return [.. call.Runner.Settings.PredecessorsOf(client), .. imported];
    }

    public override bool TryImport(GrainImport import, RowKind kind, string key, ReadOnlyMemory<byte> value)
    {
        if (kind.Prefix is not (IdempotencyStore.Prefix or SiloKeys.RowKey))
            return false;
        if (!import.Format.MovesCallIds)
            import.LeftOut++;
        else if (kind.Prefix == SiloKeys.RowKey)
            (_imported ??= new(import)).AddSilos(value);
        else
            (_imported ??= new(import)).Add(key, value);
        return true;
    }

    public override void EndChecking(GrainImport import) => _imported?.Complete();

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
