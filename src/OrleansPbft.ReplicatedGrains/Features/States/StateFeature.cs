namespace OrleansPbft.ReplicatedGrains;

/// <summary>Answers the reads of grains' keys, states and collections.</summary>
internal sealed class StateFeature : CallFeature
{
    public override byte[]? TryAnswer(BuiltInCall call) =>
        call.Name switch
        {
            nameof(GrainCall.ListKeys) => ServiceJson.Encode(
                GrainRecord.ListKeys(
                    call.Transaction.State,
                    call.Transaction.Format,
                    call.RequireReadable(GrainData.Keys).Name,
                    call.Argument<string?>(1),
                    call.Argument<int>(2)
                )
            ),
            nameof(GrainCall.Exists) => ServiceJson.Encode(
                call.Transaction.State.Contains(
                    $"{call.RequireReadable(GrainData.Keys, hasKey: true).Name}/{call.Path.Key}"
                )
            ),
            nameof(GrainCall.GetState) => new StateQuery(call).Get(),
            nameof(GrainCall.ReadState) => ServiceJson.Encode(
                new StateQuery(call).GetPart(call.Argument<int>(2), call.Argument<string?>(3))
            ),
            nameof(GrainCall.ListStates) => ListStates(call),
            nameof(GrainCall.ReadEntries) => ServiceJson.Encode(ReadEntries(call)),
            _ => null,
        };

    private static EntryPageDocument ReadEntries(BuiltInCall call)
    {
        var grain = call.RequireReadable(GrainData.State, hasKey: true);
        var query = call.Required<EntryQuery>(2);
        if (query.Collection == GrainRecord.Journal) // it tells more than the current state does
            call.RequireReadable(GrainData.Events, hasKey: true);
        return new CollectionReader(call.Transaction, grain, call.Path, query).Read();
    }

    private static byte[] ListStates(BuiltInCall call)
    {
        var (prefix, states) = (
            $"{call.RequireReadable(GrainData.Keys).Name}/",
            new StateQuery(call, isOfCopy: call.IsSet(3))
        );
        var keys = KeyPages.List(
            call.Transaction.State,
            call.Transaction.Format,
            prefix,
            call.Argument<string?>(1),
            call.Argument<int>(2),
            states.TryAdd
        );
        return states.Complete(keys.Next, unindexed: 0);
    }
}
