namespace OrleansPbft.ReplicatedGrains;

/// <summary>A row that a call will probably look up.</summary>
/// <param name="Next">Returns the key that follows from the row's value; null if none does.</param>
internal readonly record struct PredictedRow(string Key, Func<ReadOnlyMemory<byte>, string?>? Next = null);

/// <summary>Lists the rows for the <see cref="Prefetcher"/>: call ids, grains, and what features predict.</summary>
/// <remarks>The storage finds a row several times faster among sorted keys than in the middle of a call.</remarks>
internal sealed class RowPredictor(GrainClasses classes, CallFeature[] features, RowCache cache)
{
    public GrainClasses Classes => classes;

    /// <inheritdoc cref="IPrefetchedService.PredictKeys"/>
    public IEnumerable<IEnumerable<byte[]>> Predict(
        IEnumerable<(ClientId Client, ReadOnlyMemory<byte> Bytes)> operations
    )
    {
        List<GrainPath> called = [];
        List<PredictedRow> rows = [];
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
                    rows.Add(new(IdempotencyStore.KeyOf(client, call, isSigned: false)));
                if (call.User is { Name.Length: <= UserName.MaxChars } user)
                    rows.Add(new(ClientDirectory.KeyOfUser(user.Name)));
                called.Add(new(call.Grain, call.Key));
            }
            catch (OperationRejectedException)
            {
                skipped.Add(client); // the trial will reject that call, and a client may cause only one exception here
            }
        }

        foreach (var paths in called.GroupBy(static path => path.Name))
            rows.AddRange(classes.Find(paths.Key) is { } grain ? RowsOf(grain, [.. paths]) : []);
        yield return rows.Select(static row => Encoding.UTF8.GetBytes(row.Key));
        yield return rows.Select(Follow).OfType<string>().Select(Encoding.UTF8.GetBytes);
    }

    private IEnumerable<PredictedRow> RowsOf(GrainClass grain, GrainPath[] paths) =>
        paths
            .Select(static path => new PredictedRow(path.ToString()))
            .Concat(features.SelectMany(feature => feature.Predict(this, grain, paths)));

    /// <summary>Returns the key that follows from a row, if that row is cached.</summary>
    public string? Follow(PredictedRow row)
    {
        try
        {
            return row.Next is not null && cache.Find(Encoding.UTF8.GetBytes(row.Key)) is { IsRemoval: false } found
                ? row.Next(found.Value)
                : null;
        }
        catch (OperationRejectedException)
        {
            return null; // the value is damaged, which the call that reads it will report
        }
    }
}
