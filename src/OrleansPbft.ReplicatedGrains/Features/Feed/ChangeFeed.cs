namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// The <em>change feed</em>: logs which <see cref="GrainRecord"/>s and collection entries each transaction has changed,
/// for the classes that allow <see cref="GrainData.Changes"/>.
/// </summary>
/// <remarks>
/// The feed stores only the keys, so its cost does not depend on the size of a value. A reader receives the current
/// values, and not the values at the time of the change. A value's key in the replicated state is called its location.
/// <see cref="FeedQuery"/> answers the readers.
/// </remarks>
internal sealed class ChangeFeed(ServiceState state, GrainClasses classes, GrainFormat format)
{
    public const string Log = "~changes";

    /// <summary>Takes the place of a member in <see cref="Invalidate"/>, for all readers that get only their own grains.</summary>
    public const string Owned = "$owned";

    /// <summary>Precedes a grain's path in the key of an entry that <see cref="RecordHandover"/> appends, and in a page.</summary>
    public const string Handover = OwnerIndex.Prefix;

    /// <summary>FormatVersion 1 has fed no state that has its default, so raising the version fills all tables again.</summary>
    private const string Defaults = "$defaults";

    private readonly EventLog _log = new(state, Log);

    /// <summary>False between a change of the fed classes and the next <see cref="FollowClasses"/>.</summary>
    public bool HasFollowedClasses => (state.Get(Formats.Texts, GrainRows.FedClasses) ?? []).SequenceEqual(Promised);

    /// <summary>Names each class whose changes the feed has, and after a slash what more it has of them.</summary>
    private string[] Promised =>
        !format.FeedsDefaults
            ? classes.Fed
            :
            [
                .. classes.Fed.Select(static name => $"{name}/{Defaults}"),
                .. from grain in classes.All
                where grain.FeedsHistory(format)
                select $"{grain.Name}/{ValueSource.History}",
                // Another getter changes the owners of all grains at once.
                .. from grain in classes.All
                where grain.FeedsOwners(format)
                select $"{grain.Name}/{Owned}/{(grain.NamesOwners ? grain.OwnersCode : "")}",
            ];

    /// <summary>
    /// Begins the feed, and invalidates each class that was not fed before, because its readers have missed changes.
    /// </summary>
    public void FollowClasses(GrainOperation operation)
    {
        if (HasFollowedClasses)
            return;
        var followed = state.Get(Formats.Texts, GrainRows.FedClasses);
        state.Put(Formats.Texts, GrainRows.FedClasses, Promised);
        if (followed is null)
        {
            _log.Expire(operation.NextPosition());
            operation.Topics.Add(Log);
            return;
        }

        foreach (var added in Promised.Except(followed).Select(static text => text.Split('/')))
        {
            var grain = classes.Get(added[0]);
            var members = grain.Facets.Select(static facet => facet.Member).Append(GrainRecord.Fields);
            Invalidate(grain, added[1..] is [ValueSource.History or Owned, ..] ? [added[1]] : members, operation);
        }
    }

    /// <summary>
    /// Makes the readers of these members of a class's records copy all data again with <see cref="FeedQuery.Scan"/>.
    /// Other readers skip these entries of the feed.
    /// </summary>
    public void Invalidate(GrainClass grain, IEnumerable<string> members, GrainOperation operation) =>
        Append(members.Select(member => InvalidationOf(grain, member)), operation);

    /// <summary>The key of an entry that <see cref="Invalidate"/> appends.</summary>
    public static string InvalidationOf(GrainClass grain, string member) => $"{grain.SchemaKey}/{member}";

    /// <summary>
    /// Charges the running call's work budget for the feed entries that <see cref="Record"/> will later write for its
    /// changes. An entry of a history is free, as it is in the history itself.
    /// </summary>
    public void Charge(Savepoint beforeCall)
    {
        foreach (var location in ServiceState.KeysIn(FedChangesSince(beforeCall, withHistory: false)).Distinct())
            GrainMeter.Charge(GrainPrices.StepsPerFeedEntry + location.Length);
    }

    /// <summary>
    /// Appends one feed entry for each record or collection entry that the running operation has changed. A large
    /// collection is cleared without visiting its entries, and gets a single feed entry
    /// (<see cref="ValueLocation.IsClearing"/>).
    /// </summary>
    public void Record(GrainOperation operation, Savepoint beforeCall)
    {
        var changes = FedChangesSince(beforeCall, withHistory: format.FeedsHistory);
        var cleared = ServiceState.DeletedPrefixesIn(changes).Select(static prefix => prefix.TrimEnd('/'));
        Append(ServiceState.KeysIn(changes).Concat(cleared).Distinct(), operation);
    }

    /// <summary>Makes the projections of some owners drop all rows of a grain, and copy again what they may read of it.</summary>
    public void RecordHandover(GrainPath grain, IReadOnlyCollection<string> owners, GrainOperation operation)
    {
        if (owners.Count == 0)
            return;
        var digests = string.Join(',', owners.Select(OwnerRows.DigestOf).Order(StringComparer.Ordinal));
        GrainMeter.Charge(GrainPrices.StepsPerFeedEntry + grain.Key.Length + digests.Length);
        Append([Handover + grain], operation, digests);
    }

    private void Append(IEnumerable<string> locations, GrainOperation operation, string name = "")
    {
        foreach (var location in locations)
            _log.Append(
                new(operation.NextPosition(), operation.Context.Timestamp.Microseconds, location, name, Payload.Null),
                operation.Topics,
                isReadByKey: false
            );
    }

    private RowChange[] FedChangesSince(Savepoint savepoint, bool withHistory) =>
        Array.FindAll(state.ChangesSince(savepoint), change =>
            (IsBelow(classes.FedPrefixes, change) && !JoinedRow.KeepsRecord(change))
            || (withHistory && IsBelow(classes.FedHistoryPrefixes(format), change))
        );

    private static bool IsBelow(byte[][] prefixes, RowChange change)
    {
        var key = change.After.KeySpan.TrimStart([OrderedStore.HiddenMark, ServiceState.FurtherPart]);
        foreach (var prefix in prefixes)
        {
            if (key.StartsWith(prefix))
                return true;
        }

        return false;
    }
}
