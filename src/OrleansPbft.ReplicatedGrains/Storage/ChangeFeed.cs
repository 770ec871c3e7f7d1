using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Logs which grain records (the stored fields and states of one grain) and collection entries each transaction has
/// changed, for the classes that allow <see cref="GrainData.Changes"/>.
/// </summary>
/// <remarks>
/// The feed stores only the keys, so its cost does not depend on the size of a value. A reader receives the current
/// values, and not the values at the time of the change. A value's key in the replicated state is called its location.
/// </remarks>
internal sealed class ChangeFeed(ServiceState state, GrainClasses classes)
{
    private const string ClassesKey = "~feed";
    private const int StepsPerChange = 500;
    private const int PartBytes = 24 << 10;
    private const int MaxPageBytes = 48 << 10;
    private const int MaxPageSteps = GrainMeter.MaxSteps / 20;

    private readonly EventLog _log = new(state, EventLog.Changes);

    /// <summary>
    /// Returns the grain whose record or collection entry is stored under this key; null for any other key.
    /// </summary>
    public static GrainPath? OwnerOf(string location) =>
        location.StartsWith('~') ? CollectionHeader.OwnerOf(location) : GrainPath.Parse(location);

    /// <summary>
    /// After an upgrade, marks all earlier positions in the feed as expired. Readers may have missed changes or new
    /// defaults, and the expiry makes them copy all data again with <see cref="Scan"/>.
    /// </summary>
    public void FollowClasses(GrainOperation operation)
    {
        if ((state.Get<string[]>(ClassesKey) ?? []).SequenceEqual(classes.FedVersions))
            return;
        state.Put(ClassesKey, classes.FedVersions);
        _log.Expire(operation.NextPosition());
        operation.Topics.Add(EventLog.Changes);
    }

    /// <summary>
    /// Charges the running call's work budget for the feed entries that <see cref="Record"/> will later write for its
    /// changes.
    /// </summary>
    public void Charge(Savepoint beforeCall)
    {
        foreach (var location in FedLocations(state.ChangedKeysSince(beforeCall)))
            GrainMeter.Charge(StepsPerChange + location.Length);
    }

    /// <summary>
    /// Appends one feed entry for each record or collection entry that the running operation has changed.
    /// </summary>
    public void Record(GrainOperation operation)
    {
        foreach (var location in FedLocations(state.ChangedKeys.Reverse()))
            _log.Append(
                new(
                    operation.NextPosition(),
                    operation.Context.Timestamp.ToDateTimeOffset(),
                    location,
                    Name: "",
                    Payload.Null
                ),
                operation.Topics
            );
    }

    /// <inheritdoc cref="Client.GrainCall.ReadChanges"/>
    public ChangePage Read(StateView view, string[] sources, EventPosition after)
    {
        var page = _log.Read(key: null, after);
        var changed = page
            .Events.DistinctBy(static change => change.Key)
            .Where(change => IsWanted(sources, change.Key))
            .ToArray();
        var values = Page(view, changed.Select(static change => change.Key));
        return values.Count < changed.Length
            ? new(
                values,
                page.Events.Last(change => change.Position < changed[values.Count].Position).Position,
                HasMore: true,
                IsExpired: false
            )
            : new(values, page.Position, page.HasMore, page.IsExpired);
    }

    /// <inheritdoc cref="Client.GrainCall.ScanValues"/>
    public List<StoredValue> Scan(StateView view, string[] sources, string after)
    {
        var prefixes = sources
            .SelectMany(static source =>
                (string[])
                    [
                        source.Split('/')[0] + "/",
                        .. source.EndsWith('/')
                            ? [$"{CollectionHeader.Entries}{source.Split('/')[0]}/"]
                            : Array.Empty<string>(),
                    ]
            )
            .Distinct()
            .Order(StringComparer.Ordinal)
            .SkipWhile(prefix => after.Length > 0 && !after.StartsWith(prefix, StringComparison.Ordinal));
        return Page(
            view,
            prefixes.SelectMany(prefix =>
                state
                    .Keys(
                        prefix,
                        after.StartsWith(prefix, StringComparison.Ordinal) ? after[prefix.Length..] + '\0' : ""
                    )
                    .Select(key => prefix + key)
            ),
            location => IsWanted(sources, location)
        );
    }

    /// <inheritdoc cref="Client.GrainCall.ReadValue"/>
    public StoredValue ReadPart(StateView view, string location, int offset)
    {
        GrainMeter.Charge(GrainTransaction.StepsPerEntry);
        if (state.FindBytes(location) is not { } stored || view.ToFeed(location, stored) is not { } bytes)
            return new(location, Bytes: null, 0, Digest: null);
        GrainMeter.Allocate(stored.Length);
        var part = bytes.AsSpan(Math.Clamp(offset, 0, bytes.Length));
        return new(
            location,
            part[..Math.Min(PartBytes, part.Length)].ToArray(),
            bytes.Length,
            offset == 0 && bytes.Length > PartBytes ? Digest.Of(bytes).ToHex() : null
        );
    }

    private string[] FedLocations(IEnumerable<string> keys) =>
        [.. keys.Distinct().Where(key => classes.Fed.Contains(OwnerOf(key)?.Name))];

    private static bool IsWanted(string[] sources, string location) =>
        CollectionHeader.Locate(location) is var (grain, name, _, _)
            ? sources.Contains($"{grain.Name}/{CollectionHeader.MemberOf(name)}")
            : sources.Any(source => source.AsSpan().StartsWith(location.AsSpan(0, location.IndexOf('/') + 1)));

    /// <summary>Reads values until a page is full.</summary>
    /// <param name="isWanted">
    /// Returns false for a location whose value is omitted. The location is still listed, so that the reader's scan
    /// advances.
    /// </param>
    private List<StoredValue> Page(StateView view, IEnumerable<string> locations, Func<string, bool>? isWanted = null)
    {
        var (values, bytes) = (new List<StoredValue>(), 0);
        foreach (var location in locations)
        {
            var value =
                isWanted?.Invoke(location) == false
                    ? new(location, null, 0, null)
                    : ReadPart(view, location, offset: 0);
            bytes += ServiceJson.Encode(value).Length;
            if (bytes > MaxPageBytes && values.Count > 0)
                break;
            values.Add(value);
            // The next value may be of the largest size, and must not exceed the limits of the call.
            if (GrainMeter.Current?.Steps > MaxPageSteps)
                break;
        }

        return values;
    }
}
