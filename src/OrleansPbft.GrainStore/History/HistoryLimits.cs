namespace OrleansPbft.GrainStore;

/// <summary>Prevents a call's history entries from failing a deletion, or work that was accepted earlier.</summary>
internal static class HistoryLimits
{
    /// <summary>The most that <see cref="HistoryNotes.Abridged"/> adds to a row.</summary>
    private const int NoteBytes = 16;

    private const int SmallDetailBytes = 256;

    /// <summary>Removes details from a call's entries, but no more than is needed to save so many bytes.</summary>
    /// <remarks>
    /// Large details go before any small one, so that padding does not displace the amount of a payment. Within both
    /// groups, the changes of collections go first, and the events last.
    /// </remarks>
    /// <param name="onlyRemovals">True for a call from outside, which must not be able to hide a new value or an event.</param>
    public static void Abridge(ServiceState state, RowChange[] changes, int bytes, bool onlyRemovals)
    {
        List<(string Key, StoredEntry Entry)> entries = [];
        List<(int Rank, int Bytes, object Detail)> details = [];
        foreach (var key in ServiceState.KeysIn(changes).Where(HistoryStore.IsEntry))
        {
            if (state.Get(StoredEntry.Format, key) is not { } entry)
                continue;
            entries.Add((key, entry));
            foreach (
                var change in entry.Changes.Where(change => !onlyRemovals || change.Kind == HistoryChangeKind.Removed)
            )
                details.Add((change.Key == Payload.Null ? 1 : 0, StoredChange.Format.Encode(change).Length, change));
            foreach (var published in onlyRemovals ? [] : entry.Events)
                details.Add((2, StoredHistoryEvent.Format.Encode(published).Length, published));
        }

        bytes += NoteBytes * entries.Count;
        HashSet<object> dropped = new(ReferenceEqualityComparer.Instance);
        foreach (
            var (_, size, detail) in details.OrderBy(static next =>
                (next.Bytes <= SmallDetailBytes, next.Rank, -next.Bytes)
            )
        )
        {
            dropped.Add(detail);
            bytes -= size;
            if (bytes <= 0)
                break;
        }

        foreach (var (key, entry) in entries)
        {
            var kept = entry with
            {
                Changes = Array.FindAll(entry.Changes, change => !dropped.Contains(change)),
                Events = Array.FindAll(entry.Events, published => !dropped.Contains(published)),
                Notes = entry.Notes | HistoryNotes.Abridged,
            };
            if (kept.Changes.Length < entry.Changes.Length || kept.Events.Length < entry.Events.Length)
                state.Put(key, kept);
        }
    }
}
