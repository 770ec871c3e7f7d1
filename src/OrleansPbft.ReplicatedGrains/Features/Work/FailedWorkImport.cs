namespace OrleansPbft.ReplicatedGrains;

/// <summary>Imports the <see cref="FailedWork"/> of an export, with the deletions and erasures that forbid a retry.</summary>
/// <remarks>
/// A retry is refused by comparing positions, and the new cluster counts its batches from the start. So all those
/// positions move before its first batch, in their old order. The first pass collects them, and the second one writes.
/// </remarks>
internal sealed class FailedWorkImport(GrainImport import)
{
    private readonly HashSet<EventPosition> _ids = [];
    private readonly HashSet<EventPosition> _published = [];
    private readonly HashSet<string> _ends = []; // the keys that can tell of a receiver's deletion
    private readonly Dictionary<string, GrainPath> _publishers = []; // by the keys of their metadata

    private EventPosition[] Positions => field ??= [.. _ids.Union(_published).Order()];

    /// <summary>The first pass.</summary>
    /// <exception cref="InvalidDataException">The line is malformed.</exception>
    public void Collect(ReadOnlyMemory<byte> value)
    {
        if (
            FailedWork.Format.Decode(value) is not { Error: not null, Work: QueuedWork work } failed
            || (work, failed.Missed) is not ((OneWayCall { Args: not null }, 0) or (StreamItem, >= 0))
            || work is not { Grain: not null, Key: not null, Name: not null }
            || (work.WaitingSince ?? work.Due) is < 0 or > WireLimits.MaxTimestamp
            || GrainPath.Parse(work.Sender ?? "") is not { } sender
        )
            throw new InvalidDataException(
                "Failed work must have an error, and a one-way call or a stream item with its sender."
            );
        if (!_ids.Add(failed.Id))
            throw new InvalidDataException($"An earlier line has failed work with the same id, {failed.Id}.");
        _ends.Add(FailedWorkStore.EndOf(work.Path));
        if (work is StreamItem item)
        {
            _published.Add(item.Published);
            _publishers[GrainMetadata.KeyOf(sender)] = sender;
            if (import.Classes.Find(sender.Name) is null)
                new RemovalTimes(import.State).AddImported(sender.Name); // in case a later type takes its name
        }

        if (work is OneWayCall { Caller: { Relay: null, Client: var caller } })
            import.Keys.TryAdd(caller, null);
    }

    /// <summary>The second pass, for a line of any kind.</summary>
    public void Convert(RowKind kind, string key, ReadOnlyMemory<byte> value)
    {
        if (kind.Prefix == FailedWorkStore.ById)
        {
            var failed = FailedWork.Format.Decode(value);
            var work = (QueuedWork)failed.Work with { Position = Move(failed.Id) };
            if (work is StreamItem item)
                work = item with { Published = Move(item.Published), SubscribersAsOf = null };
            // A new member with the name of an old one has not voted.
            new FailedWorkStore(import.State).Import(failed with { Work = work, Discards = [] });
        }
        else if (_ends.Contains(key))
        {
            import.State.Put(Formats.PositionText, key, Move(Formats.PositionText.Decode(value)));
        }
        else if (_publishers.TryGetValue(key, out var publisher) && ErasureMark.FindIn(value) is { } erasure)
        {
            new ErasureMark(import.State, publisher).Set(Move(erasure));
        }
    }

    /// <remarks>The result follows the new position of exactly those items and calls that the old one has followed.</remarks>
    private EventPosition Move(EventPosition old) =>
        new(default, 0, 1 + (Array.BinarySearch(Positions, old) is var found && found < 0 ? ~found : found));
}
