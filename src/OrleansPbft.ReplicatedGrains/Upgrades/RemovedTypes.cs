namespace OrleansPbft.ReplicatedGrains;

/// <summary>Finds and deletes the rows of grain types that the classes no longer have.</summary>
/// <remarks>
/// Waiting work and stream items are not sorted by type, so they are not searched. Such work is dropped when it is due,
/// and items stay until they are displaced.
/// </remarks>
internal sealed class RemovedTypes(ServiceState state, GrainClasses classes)
{
    /// <summary>An item changes at most six rows, with keys of about 1 KiB. That leaves a call most of its outcome.</summary>
    private const int MaxItemsPerStep = 8;

    /// <summary>What precedes a type's name in the keys of its rows. Nothing precedes it in those of its records.</summary>
    private static readonly string[] Prefixes =
    [
        "",
        .. GrainRows.All.Where(static kind => kind.IsByType).Select(static kind => kind.Prefix),
    ];

    /// <summary>The types that have rows, but no class.</summary>
    public IEnumerable<string> All => Prefixes.SelectMany(NamesAfter).Distinct().Where(IsGone);

    public static string NameOf(string type) => Removal.NameOf(Removal.Type, type);

    /// <summary>The type to which a row belongs; null if its key does not tell.</summary>
    public static string? TypeOf(string key, RowKind? kind) =>
        kind is { IsByType: true } ? key[kind.Prefix.Length..].Split('/')[0]
        : kind is null ? GrainPath.Parse(key)?.Name
        : null;

    /// <summary>False for the name of a class, and for that of a built-in log or history.</summary>
    public bool IsGone(string type) => type is not ['~', ..] && classes.Find(type)?.Name != type;

    /// <summary>Finds a type whose rows may be deleted; null if there is none.</summary>
    public string? FindApproved(RemovalConsent consent) =>
        consent.Names.IsEmpty ? null : All.FirstOrDefault(type => consent.Allows(NameOf(type)));

    /// <summary>True if a class could not begin empty, because the deletion of an earlier type of its name goes on.</summary>
    public bool IsBeingDeleted(GrainClass grain, RemovalConsent consent) =>
        Array.Exists(Prefixes, prefix =>
            state.IsHidden($"{prefix}{grain.Name}/")
            || (consent.Names.Contains(NameOf(grain.Name)) && NamesAfter(prefix).Contains(grain.Name))
        );

    public Removal Describe(string type)
    {
        var records = state.Keys($"{type}/");
        var example = records.Select(key => $"{type}/{key}").FirstOrDefault();
        var others =
            from prefix in Prefixes[1..]
            let count = state.Keys($"{prefix}{type}/").LongCount() + (state.Contains(prefix + type) ? 1 : 0)
            where count > 0
            select $", {Removal.DescribeCount(count, "row")} of {prefix}";
        return new(
            NameOf(type),
            $"deletes {Removal.DescribeCount(records.LongCount(), "grain", example)}{string.Concat(others)}, because there is no grain {type} any more. If its interface was renamed, give that [Alias(\"{type}\")]."
        );
    }

    /// <summary>Takes the next step in the deletion of an approved type.</summary>
    /// <remarks>The items that other rows refer to go first, a few at a time. The last step hides all the rest at once.</remarks>
    public void DeleteSome(RunningCall call)
    {
        if (FindApproved(call.Runner.Settings.Removals) is not { } type)
            return;
        call.Ordered!.Effects |= OperationEffects.Scheduled;
        for (var items = 0; items < MaxItemsPerStep; items++)
        {
            if (
                new WorkStore(state).TryCancelOneOf(type)
                || Array.Exists(call.Runner.Features, feature => feature.TryDeleteOneOf(call, type))
            )
                continue;
            Hide(type);
            return;
        }
    }

    public void Hide(string type)
    {
        foreach (var start in Prefixes.Select(prefix => prefix + type))
        {
            state.Delete(start);
            if (state.Keys($"{start}/").Any())
                state.DeletePrefix($"{start}/");
        }
    }

    /// <summary>Lists the names that follow a prefix, with one seek for each.</summary>
    private IEnumerable<string> NamesAfter(string prefix)
    {
        for (var from = ""; state.Keys(prefix, from).FirstOrDefault() is { } key; )
        {
            var name = key.Split('/')[0];
            from = name is ['~', ..] ? $"{(char)('~' + 1)}" : name + (name == key ? '\0' : (char)('/' + 1));
            yield return name;
        }
    }
}
