namespace OrleansPbft.ReplicatedGrains;

/// <summary>Finds out how much of a key's past belongs to a grain that was made before its class named owners.</summary>
/// <remarks>
/// The key may have had other grains, whose past the new owners must not get. Only an unbroken run of history entries
/// shows that the grain is still the same. Without a history, the owners' part begins now.
/// </remarks>
internal static class GrainOrigin
{
    /// <summary>The search ends after so many bytes of entries, because a call or a slice of a scan waits for it.</summary>
    private const int MaxBytes = 1 << 20;

    /// <summary>Begins the row of a stored grain that has none.</summary>
    public static StoredOwners Adopt(RunningCall call, GrainClass grain, string key) =>
        new([], Earlier: null, Since: GrainMeter.Paused(() => Find(call, grain, key)), FollowsKey: true);

    private static Moment Find(RunningCall call, GrainClass grain, string key)
    {
        var (history, context) = (new HistoryStore(call.State, new(grain.Name, key)), call.Ordered!.Context);
        var header = history.Header;
        Moment since = new(header.Last + 1, new(context.Sequence, context.Position, 0));
        if (grain.History is null || header.Period != HistoryFeature.ReadPeriods(call.State, call.Classes).Of(grain))
            return since;
        var bytes = 0;
        foreach (var stored in history.ReadNewestFirst())
        {
            var entry = call.State.Decode(StoredEntry.Format, stored);
            call.Steps += GrainPrices.StepsPerLookup + stored.Length;
            if ((bytes += stored.Length) > MaxBytes || MayHaveEnded(grain, entry))
                break;
            // The entries of an import precede all positions of this cluster.
            var isImported = entry.Cluster != call.Runner.Settings.Cluster;
            since = new(since.Entry - 1, isImported ? default : new(new(entry.Sequence), entry.Operation, 0));
            if (entry.Notes.HasFlag(HistoryNotes.FollowsGap))
                break;
        }

        return since;
    }

    /// <remarks>A grain without fields also ends when it clears its last state or collection.</remarks>
    private static bool MayHaveEnded(GrainClass grain, StoredEntry entry) =>
        entry.Notes.HasFlag(HistoryNotes.Deleted)
        || (
            !grain.HasFields
            && entry.Changes is not []
            && Array.TrueForAll(entry.Changes, static change => change.Kind != HistoryChangeKind.Set)
            && Array.Exists(entry.Changes, static change => change.Key == Payload.Null)
        );
}
