namespace OrleansPbft.ReplicatedGrains;

/// <summary>Takes the data that upgrades have removed out of the entries of one class, when they are read.</summary>
/// <remarks>
/// An entry has the names of its time, and no ids. A member may have been renamed before its removal. So an entry from before
/// a removal shows only the members whose names the class still has.
/// </remarks>
internal sealed class HistoryRedactor(ServiceState state, GrainClasses classes, GrainClass grain, GrainFormat format)
{
    private readonly RemovalTime? _removal = format.HidesRemovals ? new RemovalTimes(state).Find(grain.Name) : null;

    /// <summary>The names that retired ids have had. A new member may have such a name too.</summary>
    private ILookup<string, string> RetiredNames =>
        field ??= (
            from type in new SchemaStore(state, classes).Find(grain)?.All(SchemaKind.Class) ?? []
            from retired in type.All(SchemaKind.Retired)
            select retired
        ).ToLookup(static retired => retired.Key, static retired => retired.Json);

    /// <summary>Returns the entry with the note <see cref="HistoryNotes.Abridged"/> if it has lost anything.</summary>
    public StoredEntry Apply(StoredEntry entry)
    {
        if (!format.HidesRemovals)
            return entry;
        var changes = _removal is null
            ? entry.Changes
            :
            [
                .. entry
                    .Changes.Select(change => Redact(change, isOlder: _removal.IsAfter(entry.Time, entry.Sequence)))
                    .OfType<StoredChange>(),
            ];
        StoredHistoryEvent[] events =
        [
            .. from kept in entry.Events
            let shown = new StoredEvent(default, default, "", kept.Name, kept.Data, kept.Namespace).WithoutRetired(
                grain,
                format
            )
            where shown is not null
            select kept with
            {
                Data = shown.Data,
            },
        ];
        return changes.SequenceEqual(entry.Changes) && events.SequenceEqual(entry.Events)
            ? entry
            : entry with
            {
                Changes = changes,
                Events = events,
                Notes = entry.Notes | HistoryNotes.Abridged,
            };
    }

    private static bool IsBelow(string path, string name) =>
        path == name || path.StartsWith(name + '.', StringComparison.Ordinal);

    /// <returns>Null to leave the change out. One that only says that something is gone stays.</returns>
    private StoredChange? Redact(StoredChange change, bool isOlder)
    {
        var facet = grain.Facets.Where(one => IsBelow(change.Name, one.Name)).MaxBy(static one => one.Name.Length);
        var isBare = change.Kind != HistoryChangeKind.Set && (facet is not null || change.Key == Payload.Null);
        if (facet is null && Array.Exists(grain.RetiredStates, name => IsBelow(change.Name, name)))
            return isBare ? change : null;

        var codec = facet?.Codec ?? grain.Fields;
        if (
            facet?.KeyOfEntry is not null
            && codec.Type.IsGenericType
            && codec.Type.GetGenericTypeDefinition() == typeof(KeyValuePair<,>)
        )
            codec = MemberSet.Of(codec)!.FieldCodecs[1];
        var path = facet is null ? change.Name : change.Name[facet.Name.Length..];
        foreach (var name in path.Split('.', StringSplitOptions.RemoveEmptyEntries))
        {
            if (name == MemberSet.Discriminator || MemberSet.Of(codec) is not { } declared)
                return change;
            // A change does not tell which of the derived classes its object had.
            var sets = ((codec as IObjectCodec)?.Derived ?? [])
                .Select(static derived => derived.Codec.Members)
                .Prepend(declared)
                .ToArray();
            var owner = Array.Find(sets, members => MemberFilter.IndexOf(members, name) >= 0);
            if (
                owner is null
                    ? isOlder || Array.Exists(sets, members => Retires(members, name))
                    : isOlder && Retires(owner, name)
            )
                return isBare ? change : null;
            if (owner is null)
                return change;
            codec = owner.FieldCodecs[MemberFilter.IndexOf(owner, name)];
        }

        var filter = new MemberFilter(
            (members, name) =>
                MemberFilter.IndexOf(members, name) < 0
                    ? isOlder || Retires(members, name)
                    : isOlder && Retires(members, name)
        );
        return change with { Value = filter.Apply(codec, change.Value) };
    }

    private bool Retires(MemberSet members, string name) =>
        Array.Exists(members.Retired, key => key == name || RetiredNames[key].Contains(name));
}
