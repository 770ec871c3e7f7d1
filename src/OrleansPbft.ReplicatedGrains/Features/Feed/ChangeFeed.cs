using OrleansPbft.Core;
using OrleansPbft.Services;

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
internal sealed class ChangeFeed(ServiceState state, GrainClasses classes)
{
    /// <summary>The name of the feed's <see cref="EventLog"/>.</summary>
    public const string Log = "~changes";

    public const string ClassesKey = "~feed";

    private readonly EventLog _log = new(state, Log);

    /// <summary>False between a change of the fed classes and the next <see cref="FollowClasses"/>.</summary>
    public bool HasFollowedClasses => (state.Get<string[]>(ClassesKey) ?? []).SequenceEqual(classes.Fed);

    /// <summary>
    /// Begins the feed, and invalidates each class that was not fed before, because its readers have missed changes.
    /// </summary>
    public void FollowClasses(GrainOperation operation)
    {
        if (HasFollowedClasses)
            return;
        var followed = state.Get<string[]>(ClassesKey);
        state.Put(ClassesKey, classes.Fed);
        if (followed is null)
        {
            _log.Expire(operation.NextPosition());
            operation.Topics.Add(Log);
            return;
        }

        foreach (var grain in classes.Fed.Except(followed).Select(classes.Get))
            Invalidate(grain, grain.Facets.Select(static facet => facet.Member).Append(GrainRecord.Fields), operation);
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
    /// changes.
    /// </summary>
    public void Charge(Savepoint beforeCall)
    {
        foreach (var location in ServiceState.KeysIn(FedChangesSince(beforeCall)).Distinct())
            GrainMeter.Charge(GrainPrices.StepsPerFeedEntry + location.Length);
    }

    /// <summary>
    /// Appends one feed entry for each record or collection entry that the running operation has changed. A large
    /// collection is cleared without visiting its entries, and gets a single feed entry
    /// (<see cref="ValueLocation.IsClearing"/>).
    /// </summary>
    public void Record(GrainOperation operation, Savepoint beforeCall)
    {
        var changes = FedChangesSince(beforeCall);
        var cleared = ServiceState.DeletedPrefixesIn(changes).Select(static prefix => prefix.TrimEnd('/'));
        Append(ServiceState.KeysIn(changes).Concat(cleared).Distinct(), operation);
    }

    private void Append(IEnumerable<string> locations, GrainOperation operation)
    {
        foreach (var location in locations)
            _log.Append(
                new(
                    operation.NextPosition(),
                    operation.Context.Timestamp.Microseconds,
                    location,
                    Name: "",
                    Payload.Null
                ),
                operation.Topics,
                isReadByKey: false
            );
    }

    private RowChange[] FedChangesSince(Savepoint savepoint) => Array.FindAll(state.ChangesSince(savepoint), IsFed);

    private bool IsFed(RowChange change)
    {
        var key = change.After.KeySpan.TrimStart([OrderedStore.HiddenMark, ServiceState.FurtherPart]);
        foreach (var prefix in classes.FedPrefixes)
        {
            if (key.StartsWith(prefix))
                return true;
        }

        return false;
    }
}
