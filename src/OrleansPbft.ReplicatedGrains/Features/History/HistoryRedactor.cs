namespace OrleansPbft.ReplicatedGrains;

/// <summary>Takes the data that upgrades have removed out of the entries of one class, when they are read.</summary>
/// <remarks>
/// An entry has the names of its time, and no ids. A member may have been renamed before its removal. So an entry from before
/// a hidden removal shows only the members whose names the class still has, and those whose past the members keep.
/// </remarks>
internal sealed class HistoryRedactor(GrainTransaction transaction, GrainClass grain)
{
    private readonly RemovedPast _past = new(transaction.State, grain);

    /// <summary>Returns the entry with the note <see cref="HistoryNotes.Abridged"/> if it has lost anything.</summary>
    public StoredEntry Apply(StoredEntry entry)
    {
        var runner = transaction.Call!.Runner;
        var isRecent =
            entry.Cluster == runner.Settings.Cluster && RemovedPast.IsOfThisEpoch(entry.Sequence, runner.Options);
        var later = _past.FindHiding(entry.Time, entry.Sequence, isRecent);
        var changes = _past.IsEmpty
            ? entry.Changes
            : [.. entry.Changes.Select(change => Redact(change, later)).OfType<StoredChange>()];
        StoredHistoryEvent[] events =
        [
            .. from kept in entry.Events
            let shown = new StoredEvent(default, default, "", kept.Name, kept.Data, kept.Namespace).WithoutRetired(
                grain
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

    private static bool IsPlain(Payload value) =>
        value.Bytes is not [var code, ..]
        || MessagePackCode.ToMessagePackType(code) is not (MessagePackType.Map or MessagePackType.Array);

    /// <param name="later">The hidden removals that follow the entry.</param>
    /// <returns>Null to leave the change out. One that only says that something is gone stays.</returns>
    private StoredChange? Redact(StoredChange change, RemovalTime[] later)
    {
        var isOlder = later is not [];
        // The type of a kept value is gone, so nothing tells whether a hidden member is inside.
        var showsKept = !Array.Exists(later, static removal => RemovedValue.IsOfMember(removal.Removal));
        var facet = grain.Facets.Where(one => IsBelow(change.Name, one.Name)).MaxBy(static one => one.Name.Length);
        var isBare = change.Kind != HistoryChangeKind.Set && (facet is not null || change.Key == Payload.Null);
        if (facet is null && Array.FindAll(grain.RetiredStates, name => IsBelow(change.Name, name)) is [_, ..] states)
            return isBare || (showsKept && states.All(name => _past.Keeps(name, isState: true))) ? change : null;

        var codec = facet?.Codec ?? grain.Fields;
        if (
            facet?.KeyOfEntry is not null
            && codec.Type.IsGenericType
            && codec.Type.GetGenericTypeDefinition() == typeof(KeyValuePair<,>)
        )
            codec = MemberSet.Of(codec)!.FieldCodecs[1];
        var path = facet is null ? change.Name : change.Name[facet.Name.Length..];
        var names = path.Split('.', StringSplitOptions.RemoveEmptyEntries);
        foreach (var (index, name) in names.Index())
        {
            if (name == MemberSet.Discriminator || MemberSet.Of(codec) is not { } declared)
                return change;
            // A change does not tell which of the derived classes its object had.
            var sets = ((codec as IObjectCodec)?.Derived ?? [])
                .Select(static derived => derived.Codec.Members)
                .Prepend(declared)
                .ToArray();
            if (Array.Exists(sets, members => Keeps(members, name)))
                return isBare || showsKept || (index == names.Length - 1 && IsPlain(change.Value)) ? change : null;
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
                Keeps(members, name) ? !showsKept
                : MemberFilter.IndexOf(members, name) < 0 ? isOlder || Retires(members, name)
                : isOlder && Retires(members, name)
        );
        return change with { Value = filter.Apply(codec, change.Value) };
    }

    private bool Keeps(MemberSet members, string name) => Retires(members, name) && _past.Keeps(name, isState: false);

    /// <remarks>A new member may have the name of a retired id.</remarks>
    private bool Retires(MemberSet members, string name) =>
        Array.Exists(members.Retired, key => key == name || _past.WasNamed(key, name));
}
