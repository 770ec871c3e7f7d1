namespace OrleansPbft.ReplicatedGrains;

/// <summary>Lists the rows for the <see cref="Prefetcher"/>: those of call ids, users and the called grains.</summary>
/// <remarks>The storage finds a row several times faster among sorted keys than in the middle of a call.</remarks>
internal static class RowPredictor
{
    /// <inheritdoc cref="IPrefetchedService.PredictKeys"/>
    public static List<string> Predict(
        GrainClasses classes,
        IEnumerable<(ClientId Client, ReadOnlyMemory<byte> Bytes)> operations
    )
    {
        List<string> keys = [];
        HashSet<ClientId> skipped = [];
        foreach (var (client, bytes) in operations)
        {
            if (SignedCall.IsToken(bytes.Span) || FileOperation.Matches(bytes.Span) || skipped.Contains(client))
                continue;
            try
            {
                var call = GrainCall.Decode(bytes.Span);
                if (call.Key.Length > GrainInterface.MaxKeyChars)
                    continue;
                if (call.Id is not null)
                    keys.Add(IdempotencyStore.KeyOf(client, call, isSigned: false));
                if (call.User is { Name.Length: <= UserName.MaxChars } user)
                    keys.Add(ClientDirectory.KeyOfUser(user.Name));
                if (classes.Find(call.Grain) is not null)
                    keys.Add(new GrainPath(call.Grain, call.Key).ToString());
            }
            catch (OperationRejectedException)
            {
                skipped.Add(client); // the trial will reject that call, and a client may cause only one exception here
            }
        }

        return keys;
    }
}
