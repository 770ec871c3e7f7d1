using System.Reflection;
using System.Text;
using OrleansPbft.Core;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Compares what another version of the grains has stored with the classes of this one (ADR 0039).</summary>
internal sealed class StoredStateCheck(GrainTransaction transaction, string remedy = StoredStateCheck.Remedy)
{
    public const string Remedy =
        "Keep each stored member with its type, and each stored enum value. Give a renamed member its old [Id] or [JsonPropertyName], "
        + "a renamed enum value [JsonStringEnumMemberName], and a new constructor parameter a default. "
        + "To drop a member on purpose, name it in [Retired] on its class.";

    private readonly ValueReader _reader = new(transaction, IsExact: true);

    /// <summary>Reads everything that is stored with these classes, without changing it.</summary>
    /// <returns>For each grain type that would lose something, a sentence about its first such grain.</returns>
    public static IReadOnlyList<string> FindLosses(GrainClasses classes, StateTable saved)
    {
        var service = new ReplicatedGrainService(classes);
        if (!service.Restore(saved.Fork()))
            return ["The saved state is not one of replicated grains."];
        using var culture = CommonCulture.Enter();
        using var scan = new GrainTransaction(classes, service.Values, operation: null, caller: null, budget: null);
        var check = new StoredStateCheck(scan);
        var losses = new SortedDictionary<string, string>(StringComparer.Ordinal);
        // Keys with a tilde are not records.
        foreach (var (key, json) in service.Values.RangeJson("").Where(static one => !one.Key.StartsWith('~')))
        {
            var path = GrainPath.Parse(key)!.Value;
            if (!losses.ContainsKey(path.Name) && check.FindLoss(path, new(json), readsEntries: true) is { } loss)
                losses.Add(path.Name, $"{path}: {loss}");
        }

        foreach (var work in new Reminders(service.Values).All)
        {
            if (check.FindLoss(work) is { } loss)
                losses.TryAdd(
                    work.Grain,
                    $"{work.Path} has the {(work is OneWayCall ? "waiting call" : work.Describe())} {work.Name}, but {loss}"
                );
        }

        foreach (var request in new OutboxStore(service.Values).All)
        {
            if (
                check.FindLoss(new(request.Grain, request.Key), grain =>
                    Passes(OutboxStore.CallbackOf(grain, request.Callback))
                ) is
                { } loss
            )
                losses.TryAdd(
                    request.Grain,
                    $"{request.Grain}/{request.Key} has the waiting request {request.Name}, but {loss}"
                );
        }

        foreach (var (path, stream, subscription) in new Subscriptions(service.Values).All)
        {
            if (check.FindLoss(path, subscription) is { } loss)
                losses.TryAdd(path.Name, $"{path} subscribes to {stream}, but {loss}");
        }

        foreach (var grain in EventLog.PublishersIn(service.Values).Select(classes.Find).OfType<GrainClass>())
        {
            if (check.FindLoss(grain, new EventLog(service.Values, grain.Name)) is { } loss)
                losses.TryAdd(grain.Name, loss);
        }

        return [.. losses.Values];
    }

    /// <summary>Says what these classes would lose of a record; null for nothing.</summary>
    public string? FindLoss(GrainPath path, GrainRecord record, bool readsEntries) =>
        FindLoss(path, grain => FindLoss(grain, path, record, readsEntries));

    /// <summary>The same for what is scheduled.</summary>
    public string? FindLoss(ScheduledWork work) => FindLoss(work.Path, grain => FindLoss(grain, work));

    /// <summary>The same for a subscription.</summary>
    public string? FindLoss(GrainPath path, Subscription subscription) => FindLoss(path, grain => (
                subscription.OnNext is not null ? Passes(grain.Callbacks.Get(subscription.OnNext, parameters: 2))
                : grain
                    .Type.GetInterfaces()
                    .Any(static one => one.Namespace?.StartsWith("Orleans.Streams", StringComparison.Ordinal) == true)
                    ? null
                : "its class is no longer an IAsyncObserver."
            )
            ?? (
                subscription.OnError is null ? null : Passes(grain.Callbacks.Get(subscription.OnError, parameters: 1))
            ));

    /// <summary>The same for one entry of a collection.</summary>
    public string? FindLoss(
        GrainPath path,
        string collection,
        CollectionHeader header,
        string key,
        ReadOnlyMemory<byte> json
    ) => FindLoss(path, grain =>
        {
            if (Array.Find(grain.Facets, one => one.IsCollection && one.Name == collection) is not { } facet)
                return null; // its record is refused, unless the collection is retired
            var (value, prefix) = (Read(facet.Codec, json, collection), header.PrefixIn(path, collection));
            var (first, last) = (
                OrderedKey.Encode(facet.IsQueue ? header.Head : 0),
                OrderedKey.Encode((facet.IsQueue ? header.Head : 0) + header.Count - 1)
            );
            var isFound = facet.KeyOfEntry is { } keyOf
                ? key == prefix + keyOf(value!)
                : key[prefix.Length..] is var index
                    && index.Length == first.Length
                    && index.All(char.IsAsciiHexDigit)
                    && string.CompareOrdinal(index, first) >= 0
                    && string.CompareOrdinal(index, last) <= 0;
            return isFound
                ? null
                : $"its key must be {prefix}{facet.KeyOfEntry?.Invoke(value!) ?? $"{first} to {last}"}.";
        });

    /// <summary>Ends a check that would have thrown.</summary>
    private static string? Passes<T>(T _) => null;

    private string? FindLoss(GrainPath path, Func<GrainClass, string?> find)
    {
        if (transaction.Classes.Find(path.Name) is not { } grain || grain.Name != path.Name)
            return $"there is no grain {path.Name} any more. If its interface was renamed, give that [Alias(\"{path.Name}\")].";
        try
        {
            return grain.Interface.Normalize(path.Key) == path.Key
                ? find(grain)
                : $"its key would have another form, {grain.Interface.Normalize(path.Key)}.{(remedy is "" ? "" : " Keep the type of the key.")}";
        }
        // Constructors may throw anything.
        catch (Exception failure) when (!ReplicatedState.IsOfThisMachine(failure))
        {
            return $"{failure.Message.TrimEnd('.')}. {remedy}".TrimEnd();
        }
    }

    private string? FindLoss(GrainClass grain, ScheduledWork work)
    {
        if (work is OutboxCallback callback)
        {
            var codec = OutboxStore.CallbackOf(grain, callback.Name).Answer;
            if (callback.Answers is [{ Json: { } answer }, ..])
                Read(codec, Encoding.UTF8.GetBytes(answer), "answer");
        }

        if (work is OutboxCallback or StreamItem)
            return null;
        if (work is not OneWayCall call)
            return grain.Type.IsAssignableTo(typeof(IRemindable))
                ? null
                : $"its class no longer implements {nameof(IRemindable)}.";
        grain.Get(call.Name).Method.ReadArguments(call.Args, _reader);
        return null;
    }

    private string? FindLoss(GrainClass grain, GrainPath path, GrainRecord record, bool readsEntries)
    {
        foreach (var (member, json) in record.Members)
        {
            var (name, facet) = (member.TrimEnd('/'), Array.Find(grain.Facets, one => one.Member == member));
            if (grain.RetiredStates.Contains(name))
                continue;
            if (member != GrainRecord.Fields && facet is null)
                return $"its class no longer has the {(name == member ? "state" : "collection")} '{name}'. Ask for it under that name, or drop it with [RetiredState(\"{name}\")].";
            if (facet?.IsCollection != true)
                Read(facet?.Codec ?? grain.Fields, json, name);
            else if (readsEntries && !FindsAll(facet, path, CollectionHeader.Parse(json.Span)))
                return $"the entries of '{name}' would not be found. Keep the kind of collection and the type of its keys, and the numbers of an enum in them.";
        }

        return null;
    }

    private bool FindsAll(GrainFacet facet, GrainPath path, CollectionHeader header)
    {
        var (prefix, index) = (header.PrefixIn(path, facet.Name), facet.IsQueue ? header.Head : 0);
        return transaction
            .State.RangeJson(prefix)
            .All(entry =>
                Read(facet.Codec, entry.Json, facet.Name) is var value
                && entry.Key == prefix + (facet.KeyOfEntry?.Invoke(value!) ?? OrderedKey.Encode(index++))
            );
    }

    /// <summary>Subscribers must still be able to read the events that are kept.</summary>
    private string? FindLoss(GrainClass grain, EventLog events)
    {
        Dictionary<(string?, string), Type?> types = [];
        var retired = grain
            .Type.GetCustomAttributes<RetiredEventAttribute>(inherit: true)
            .Select(static one => one.Name)
            .ToArray();
        foreach (var published in events.All.Where(one => !retired.Contains(one.Name)))
        {
            var (key, retire) = (
                (published.Namespace, published.Name),
                $"[RetiredEvent(\"{published.Name}\")] on {grain.Type.Name}"
            );
            if (!types.TryGetValue(key, out var type))
                type = types[key] = TypesKnownTo(grain).FirstOrDefault(one => GrainEvent.IsOf(one, published));
            // Values of .NET, generic and anonymous types have no declaration that could be found.
            if (
                type is null
                && (
                    published.Namespace?.Split('.')[0] == "System"
                    || published.Name.Contains('<', StringComparison.Ordinal)
                )
            )
                continue;
            if (type is null)
                return $"{grain.Name} has kept events of the class {published.Namespace}.{published.Name}, which is gone. Keep it with its name and namespace, or put {retire}.";
            try
            {
                _reader.ReadAll(
                    grain.Codecs.Of(type),
                    published.Data,
                    $"{grain.Name} has a kept event {published.Name} that"
                );
            }
            catch (Exception failure) when (!ReplicatedState.IsOfThisMachine(failure))
            {
                return $"{failure.Message} Keep its members, or name them in [Retired] on that class. To give up these events, put {retire}.";
            }
        }

        return null;
    }

    private static IEnumerable<Type> TypesKnownTo(GrainClass grain) =>
        GrainClass
            .AncestorsOf(grain.Type)
            .Select(static one => one.Assembly)
            .Where(static one => !TypeNames.IsOfPlatform(one) && one != typeof(ReplicatedGrain).Assembly)
            .SelectMany(static one => one.GetReferencedAssemblies().Select(Assembly.Load).Prepend(one))
            .Distinct()
            .Where(static one => !TypeNames.IsOfPlatform(one))
            .SelectMany(static one => one.GetTypes());

    private object? Read(Codec codec, ReadOnlyMemory<byte> json, string name) =>
        _reader.ReadAll(codec, json.Span, $"its {name.TrimStart('$')}");
}
