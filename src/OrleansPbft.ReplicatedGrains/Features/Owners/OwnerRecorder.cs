namespace OrleansPbft.ReplicatedGrains;

/// <summary>Updates the owners of one grain that is being saved.</summary>
/// <param name="loadedAt">Precedes all events of this call; null if the grain existed before, or no grain can be made.</param>
internal sealed class OwnerRecorder(GrainActivation grain, EventPosition? loadedAt)
{
    private readonly OwnerStore _store = grain.Transaction.Owners;

    private HistoryHeader History => new HistoryStore(grain.Transaction.State, grain.Path).Header;

    /// <summary>True if the grain is gone, and leaves nothing that an owner could read.</summary>
    private bool LeavesNothing => grain.Record.Members is [] && (!grain.Class.HasPast || grain.HasErasedHistory);

    public void Save()
    {
        GrainMeter.Charge(GrainPrices.StepsPerLookup + grain.Path.Key.Length);
        var stored = _store.Find(grain.Class, grain.Path.Key);
        var owners = _store.FindGetter(grain.Class) is { } getter ? Compute(stored, getter) : ComputeInFormat1(stored);
        if (grain.Class.FeedsOwners(grain.Transaction.Format))
            Feed(stored, owners);
        if (
            AreEqual(stored?.Current, owners?.Current)
            && AreEqual(stored?.Earlier, owners?.Earlier)
            && (stored?.Getter, stored?.Since, stored?.Former) == (owners?.Getter, owners?.Since, owners?.Former)
        )
            return;
        GrainMeter.Charge(GrainPrices.StepsPerChange);
        GrainMeter.Charge(_store.Replace(grain.Class, grain.Path.Key, stored, owners, grain.Transaction.Call!));
    }

    /// <summary>Tells the projections of all who can now read more, or less, of what the key had before this call.</summary>
    private void Feed(StoredOwners? before, StoredOwners? after)
    {
        if (before is null && !grain.Exists)
            return;
        var transaction = grain.Transaction;
        var feed = new ChangeFeed(transaction.State, transaction.Classes, transaction.Format);
        HashSet<string> affected = [.. OwnerStore.NamesIn(before)];
        if (
            (before?.Since, before?.Former) == (after?.Since, after?.Former)
            && AreEqual(before?.Earlier, after?.Earlier)
            && (!grain.Exists || before?.Getter == _store.FindGetter(grain.Class)!.Id)
        )
            affected.SymmetricExceptWith(OwnerStore.NamesIn(after));
        else
            affected.UnionWith(OwnerStore.NamesIn(after));
        feed.RecordHandover(grain.Path, affected, transaction.Ordered);

        // An erasure has deleted the former owners, of which there may be too many to list.
        if (
            before?.Former is not null
            && before.Former != after?.Former
            && grain.Class.FeedsHistory(transaction.Format)
        )
            feed.Invalidate(grain.Class, [ChangeFeed.Owned], transaction.Ordered);
    }

    private static bool AreEqual(string[]? left, string[]? right) =>
        left is null || right is null ? left == right : left.SequenceEqual(right);

    private StoredOwners? Compute(StoredOwners? stored, OwnersGetter getter)
    {
        if ((grain.HasErasedHistory || LeavesNothing) && stored?.Former is { } id)
            _store.FormerOf(grain.Class, grain.Path.Key, id).Delete();
        if (LeavesNothing)
            return null;
        if (grain.HasErasedHistory)
            stored = grain.Exists && stored is not null ? stored with { Earlier = null, Former = null } : null;
        // The owners of a deleted grain can still read what outlasts it. But a grain that publishes without being saved is
        // another grain, which has no owners.
        if (grain.Record.Members is [])
            return !grain.Exists && grain.HasPublished && stored is not null ? Succeed(stored) : stored;
        var begun = grain.Exists
            ? stored ?? GrainOrigin.Adopt(grain.Transaction.Call!, grain.Class, grain.Path.Key)
            : Succeed(stored);
        return begun with { Current = OwnerList.Read(grain), Getter = getter.Id };
    }

    /// <summary>Begins the row of a new grain. The past of its key stays with the owners of the deleted grain.</summary>
    private StoredOwners Succeed(StoredOwners? deleted)
    {
        Moment now = new(History.Last + 1, loadedAt ?? default);
        var id = deleted?.Former;
        foreach (var owner in deleted?.ListReadersOfPast().OfType<string>() ?? [])
        {
            id ??= grain.Transaction.State.Revision + 1;
            _store.FormerOf(grain.Class, grain.Path.Key, id.Value).Add(owner, new(deleted!.Since ?? default, now));
        }

        return new([], Earlier: null, Since: now, Former: id);
    }

    /// <summary>That version has one list for the whole past of a key. See <see cref="StoredOwners.Earlier"/>.</summary>
    private StoredOwners? ComputeInFormat1(StoredOwners? stored)
    {
        if (grain.Record.Members is [])
            return LeavesNothing ? null
                : !grain.Exists && grain.HasPublished && (grain.IsDeleted || stored is not null) ? new([], [])
                : stored;
        return new(
            OwnerList.Read(grain),
            grain.HasErasedHistory ? null
                : grain.Exists ? stored?.Earlier
                : stored is not null ? stored.ListReadersOfPast()
                : History is var header && header.First <= header.Last ? [] // nobody knows its owners
                : null
        );
    }
}
