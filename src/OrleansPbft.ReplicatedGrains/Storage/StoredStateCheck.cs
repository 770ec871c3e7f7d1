using OrleansPbft.Core;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Compares what another version of the grains has stored with the classes of this one (ADR 0039).</summary>
internal sealed class StoredStateCheck(GrainTransaction transaction)
{
    private const string Remedy =
        "Keep each stored member with its type, and each stored enum value. Give a renamed member its old [Id] or [JsonPropertyName], "
        + "a renamed enum value [JsonStringEnumMemberName], and a new constructor parameter a default.";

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
            if (
                !losses.ContainsKey(path.Name)
                && check.FindLoss(path, grain => check.FindLoss(grain, path, new(json))) is { } loss
            )
                losses.Add(path.Name, $"{path}: {loss}");
        }

        foreach (var work in new Reminders(service.Values).All)
        {
            if (check.FindLoss(work.Path, grain => check.FindLoss(grain, work)) is { } loss)
                losses.TryAdd(
                    work.Grain,
                    $"{work.Path} has the {(work is Reminder ? "reminder" : "waiting call")} {work.Name}, but {loss}"
                );
        }

        return [.. losses.Values];
    }

    private string? FindLoss(GrainPath path, Func<GrainClass, string?> find)
    {
        if (transaction.Classes.Find(path.Name) is not { } grain || grain.Name != path.Name)
            return $"there is no grain {path.Name} any more. If its interface was renamed, give that [Alias(\"{path.Name}\")].";
        try
        {
            return grain.Interface.Normalize(path.Key) == path.Key
                ? find(grain)
                : "its key would have another form. Keep the type of the key.";
        }
        // Constructors may throw anything.
        catch (Exception failure) when (!ReplicatedState.IsOfThisMachine(failure))
        {
            return $"{failure.Message.TrimEnd('.')}. {Remedy}";
        }
    }

    private string? FindLoss(GrainClass grain, ScheduledWork work)
    {
        if (work is not OneWayCall call)
            return grain.Type.IsAssignableTo(typeof(IRemindable))
                ? null
                : $"its class no longer implements {nameof(IRemindable)}.";
        grain.Get(call.Name).Method.ReadArguments(call.Args, _reader);
        return null;
    }

    private string? FindLoss(GrainClass grain, GrainPath path, GrainRecord record)
    {
        foreach (var (name, json) in record.Members)
        {
            var facet = Array.Find(grain.Facets, one => one.Name == name);
            var entries = transaction.State.RangeJson(EntryTable.PrefixOf(path, name));
            if (name != GrainRecord.Fields && (facet is null || facet.IsCollection != entries.Any()))
                return $"its class no longer has the {(entries.Any() ? "collection" : "state")} '{name}'. Ask for it under that name.";
            if (facet?.IsCollection != true)
                Read(facet?.Codec ?? grain.Fields, json, name);
            foreach (var (index, (key, entry)) in entries.Index())
            {
                var value = Read(facet!.Codec, entry, name);
                var expected = facet.KeyOfEntry?.Invoke(value!) ?? OrderedKey.Encode(index);
                if (key != EntryTable.PrefixOf(path, name) + expected)
                    return $"the entries of '{name}' would not be found. Keep the type of their keys.";
            }
        }

        return null;
    }

    private object? Read(Codec codec, ReadOnlyMemory<byte> json, string name) =>
        _reader.ReadAll(codec, json, $"its {name.TrimStart('$')}");
}
