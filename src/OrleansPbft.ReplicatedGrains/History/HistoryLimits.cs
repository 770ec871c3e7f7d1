using System.Text;
using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Keeps a call's entries from failing a deletion, or work that was accepted earlier.</summary>
internal static class HistoryLimits
{
    /// <summary>True if a call frees space, apart from its entries.</summary>
    /// <remarks>A call that only keeps the size does not count, because repeating it would grow a full state without end.</remarks>
    public static bool IsDeletion(RowChange[] changes)
    {
        var growth = 0L;
        var erases = ServiceState.DeletedPrefixesIn(changes).Any();
        foreach (
            var (before, after) in changes.Where(static change =>
                change.After.KeySpan is not [OrderedStore.HiddenMark, ..]
            )
        )
        {
            var key = Encoding.UTF8.GetString(after.KeySpan);
            erases |= key.StartsWith(HistorySweeper.Erasures, StringComparison.Ordinal);
            if (
                !key.StartsWith(HistoryStore.Prefix, StringComparison.Ordinal)
                && !key.StartsWith(HistorySweeper.Prefix, StringComparison.Ordinal)
            )
                growth += after.Size - before.Size;
        }

        return growth < 0 || (growth == 0 && erases);
    }

    /// <summary>Removes the changes and events from a call's entries.</summary>
    public static void Abridge(ServiceState state, RowChange[] changes)
    {
        foreach (var key in ServiceState.KeysIn(changes).Where(HistoryStore.IsEntry))
        {
            if (state.Get<StoredEntry>(key) is { } entry and not { Changes: [], Events: [] })
                state.Put(key, entry with { Changes = [], Events = [], Notes = entry.Notes | HistoryNotes.Abridged });
        }
    }
}
