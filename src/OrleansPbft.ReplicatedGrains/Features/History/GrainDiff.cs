namespace OrleansPbft.ReplicatedGrains;

/// <summary>Lists what a call has changed in one grain. It compares stored bytes, so no way of changing a value can escape it.</summary>
/// <remarks>
/// Fields and states are compared member by member. Any object that is too large is divided in the same way, so that a
/// caller who pads one member does not hide the others. An empty value stands for one that does not exist.
/// A value that was read in an older form is compared twice: from that form to the current one, and from there to the end.
/// </remarks>
internal sealed class GrainDiff(GrainActivation grain)
{
    public const int MaxValueBytes = 4 << 10;

    /// <summary>How often a value is divided at most. Each level reads its bytes again.</summary>
    private const int MaxLevels = 4;

    private static readonly ConditionalWeakTable<Codec, StrongBox<bool>> HasIds = [];

    private readonly List<StoredChange> _changes = [];
    private readonly List<StoredChange> _converted = [];
    private Dictionary<string, (ReadOnlyMemory<byte> Stored, byte[] Current)>? _conversions;
    private ILookup<string, RowChange>? _rows;

    private ServiceState State => grain.Transaction.State;

    /// <summary>Keeps both forms of a value that the current class would store otherwise.</summary>
    /// <remarks>Reading the bytes again after the call would not do, because a default may be random.</remarks>
    /// <inheritdoc cref="IReadRecorder.OnRead" path="/param"/>
    public void NoteConversion(string key, Codec codec, ReadOnlyMemory<byte> stored, object? value)
    {
        var current = WithOwnBudget(() => ValueWriter.Encode(codec, value, ValueUse.State, grain.StateName));
        if (!stored.Span.SequenceEqual(current))
            (_conversions ??= [])[key] = (stored, current);
    }

    /// <param name="record">The members of the grain's record at <paramref name="start"/>.</param>
    /// <returns>What the conversion to the current form has changed, and what the call has changed beyond that.</returns>
    public (StoredChange[] Converted, StoredChange[] Changes) Compare(
        (string Name, ReadOnlyMemory<byte> Bytes)[] record,
        Savepoint start
    )
    {
        CompareStored(
            GrainRecord.Fields,
            Find(record, GrainRecord.Fields),
            grain.Record.Find(GrainRecord.Fields) ?? GrainRecord.NoFields,
            (from, to) =>
                CompareMembers(
                    new("", Payload.Null, Level: 0),
                    grain.Class.Type,
                    grain.Class.Fields.Members,
                    MembersOf(from),
                    MembersOf(to)
                )
        );
        foreach (var facet in grain.Class.Facets)
        {
            var before = Find(record, facet.Member);
            var after = grain.Record.Find(facet.Member).GetValueOrDefault();
            if (facet.IsCollection)
                CompareCollection(facet, HeaderOf(before), HeaderOf(after), start);
            else
                CompareStored(facet.Member, before, after, (from, to) =>
                    CompareValue(new(facet.Name, Payload.Null, Level: 0), facet.Codec, from, to)
                );
        }

        foreach (var name in grain.Class.RetiredStates)
        {
            if (IsGone(name))
                _converted.Add(StoredChange.Removed(name));
            if (IsGone(CollectionHeader.MemberOf(name)))
                _converted.Add(new(name, HistoryChangeKind.Cleared, Payload.Null, Payload.Null));
        }

        return ([.. _converted], [.. _changes]);

        bool IsGone(string member) => !Find(record, member).IsEmpty && grain.Record.Find(member) is null;
    }

    private static CollectionHeader HeaderOf(ReadOnlyMemory<byte> stored) =>
        stored.IsEmpty ? default : CollectionHeader.Parse(stored);

    private static MessagePackType TypeOf(ReadOnlyMemory<byte> stored) =>
        stored.IsEmpty ? MessagePackType.Unknown : MessagePackCode.ToMessagePackType(stored.Span[0]);

    /// <summary>Returns no members for a value that is not a map.</summary>
    private static (string Name, ReadOnlyMemory<byte> Bytes)[] MembersOf(ReadOnlyMemory<byte> stored)
    {
        if (TypeOf(stored) != MessagePackType.Map)
            return [];
        var reader = new ReadOnlySpanReadBuffer(stored.Span);
        var members = new (string, ReadOnlyMemory<byte>)[reader.ReadMapHeader()];
        for (var i = 0; i < members.Length; i++)
        {
            var name = reader.ReadString()!;
            var start = (int)reader.BytesConsumed;
            reader.Skip();
            members[i] = (name, stored[start..(int)reader.BytesConsumed]);
        }

        return members;
    }

    private static ReadOnlyMemory<byte> Find((string Name, ReadOnlyMemory<byte> Bytes)[] members, string name)
    {
        foreach (var member in members)
        {
            if (member.Name == name)
                return member.Bytes;
        }

        return default;
    }

    private static string? DerivedTypeOf((string Name, ReadOnlyMemory<byte> Bytes)[] members) =>
        MessagePackPrimitives.TryReadString(Find(members, MemberSet.Discriminator).Span, out var name, out _)
        == DecodeResult.Success
            ? name
            : null;

    private static StrongBox<bool> FindIds(Codec root) =>
        new(
            Codecs
                .Walk("", root)
                .Any(static part =>
                    part.Codec is IObjectCodec codec
                    && codec.Members.Members.Any(static member => member.StoredName != member.Name)
                )
        );

    /// <summary>Compares the fields, a state or an entry, and sets the changes of its conversion apart.</summary>
    private void CompareStored(
        string key,
        ReadOnlyMemory<byte> before,
        ReadOnlyMemory<byte> after,
        Action<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>> compare
    )
    {
        if (before.Span.SequenceEqual(after.Span))
            return;
        if (!after.IsEmpty && _conversions?.TryGetValue(key, out var forms) == true)
        {
            var first = _changes.Count;
            compare(forms.Stored, before = forms.Current);
            _converted.AddRange(_changes[first..]);
            _changes.RemoveRange(first, _changes.Count - first);
        }

        if (!before.Span.SequenceEqual(after.Span))
            compare(before, after);
    }

    private void CompareCollection(GrainFacet facet, CollectionHeader before, CollectionHeader after, Savepoint start)
    {
        if (before.Count > 0 && before.Id != after.Id)
            _changes.Add(new(facet.Name, HistoryChangeKind.Cleared, Payload.Null, Payload.Null));
        if (after.Count == 0)
            return;
        var prefix = after.PrefixIn(grain.Path, facet.Name);
        _rows ??= State.ChangesSince(start).ToLookup(static row => ServiceState.KeysIn([row]).SingleOrDefault(""));
        foreach (var parts in _rows.Where(value => value.Key.StartsWith(prefix, StringComparison.Ordinal)))
        {
            var current = State.FindBytes(parts.Key).GetValueOrDefault();

            // Of a value with several rows, only the changed rows are known. A removal changes them all.
            var old =
                current.IsEmpty ? parts.SelectMany(static part => part.Before.Value.ToArray()).ToArray()
                : parts.First().Before
                    is {
                        KeySpan: [not ServiceState.FurtherPart, ..],
                        Value: { Length: < ServiceState.PartBytes } whole
                    }
                    ? whole
                : default;
            CompareStored(parts.Key, old, current, (from, to) =>
                CompareEntry(facet, parts.Key[prefix.Length..], from, to)
            );
        }
    }

    private void CompareEntry(
        GrainFacet facet,
        string orderedKey,
        ReadOnlyMemory<byte> before,
        ReadOnlyMemory<byte> after
    )
    {
        var existing = after.IsEmpty ? before : after;
        if (facet.KeyOfEntry is null)
        {
            var index = (long)(
                Int128.Parse(orderedKey, NumberStyles.HexNumber, CultureInfo.InvariantCulture) + long.MinValue
            );
            CompareValue(new(facet.Name, new(Formats.Int64.Encode(index)), Level: 1), facet.Codec, before, after);
        }
        else if (
            facet.Codec is IObjectCodec { Type.IsGenericType: true } pair
            && pair.Type.GetGenericTypeDefinition() == typeof(KeyValuePair<,>)
        )
        {
            var key = WithNames(pair.Members.FieldCodecs[0], Find(MembersOf(existing), "key"));
            CompareValue(
                new(facet.Name, key, Level: 1),
                pair.Members.FieldCodecs[1],
                Find(MembersOf(before), "value"),
                Find(MembersOf(after), "value")
            );
        }
        else
        {
            _changes.Add(
                new(
                    facet.Name,
                    after.IsEmpty ? HistoryChangeKind.Removed : HistoryChangeKind.Set,
                    WithNames(facet.Codec, existing),
                    Payload.Null
                )
            );
        }
    }

    private void CompareValue(Place place, Codec codec, ReadOnlyMemory<byte> before, ReadOnlyMemory<byte> after)
    {
        if (before.Span.SequenceEqual(after.Span) || (place.Level == 0 && TryDivide(place, codec, before, after)))
            return;
        if (after.IsEmpty)
            _changes.Add(StoredChange.Removed(place.Name) with { Key = place.Key });
        else if (after.Length <= MaxValueBytes && WithNames(codec, after) is { Bytes.Length: <= MaxValueBytes } value)
            _changes.Add(new(place.Name, HistoryChangeKind.Set, place.Key, value));
        else if (!TryDivide(place, codec, before, after))
            _changes.Add(
                new(place.Name, HistoryChangeKind.Set, place.Key, Payload.Null, Digest.Of(after.Span).ToHex())
            );
    }

    private bool TryDivide(Place place, Codec codec, ReadOnlyMemory<byte> before, ReadOnlyMemory<byte> after)
    {
        if (place.Level == MaxLevels || codec is not IObjectCodec declared || MembersOf(after) is not [_, ..] current)
            return false;
        var old = MembersOf(before);
        var type = DerivedTypeOf(current);
        if (type != DerivedTypeOf(old))
        {
            _changes.Add(
                StoredChange.Of(place.Below(MemberSet.Discriminator).Name, Formats.Text, type) with
                {
                    Key = place.Key,
                }
            );
            old = [];
        }

        var actual = declared.Derived.FirstOrDefault(derived => derived.Name == type).Codec ?? declared;
        CompareMembers(place, actual.Type, actual.Members, old, current);
        return true;
    }

    private void CompareMembers(
        Place place,
        Type owner,
        MemberSet members,
        (string Name, ReadOnlyMemory<byte> Bytes)[] before,
        (string Name, ReadOnlyMemory<byte> Bytes)[] after
    )
    {
        // The fields and states keep their own retired members until the last page of the last migration.
        var keepsRetired = place.Level == 0 && grain.Migration is not null;
        // Removals come first, because a new member may have the name of a retired id.
        foreach (var key in members.Retired.Where(key => !keepsRetired && !Find(before, key).IsEmpty))
        {
            var name = new SchemaStore(State, grain.Transaction.Classes).FindRetired(grain.Class, owner, key)?.Json
                ?? key;
            _changes.Add(StoredChange.Removed(place.Below(name).Name) with { Key = place.Key });
        }

        for (var i = 0; i < members.Members.Length; i++)
        {
            var member = members.Members[i];
            // A value from before the member had an id has its name.
            var old = Find(before, member.StoredName) is { IsEmpty: false } stored ? stored : Find(before, member.Name);
            CompareValue(place.Below(member.Name), members.FieldCodecs[i], old, Find(after, member.StoredName));
        }
    }

    /// <summary>Replaces the ids in a small value by names, which later versions and outsiders can read.</summary>
    private Payload WithNames(Codec codec, ReadOnlyMemory<byte> stored)
    {
        if (
            TypeOf(stored) is not (MessagePackType.Map or MessagePackType.Array)
            || !HasIds.GetValue(codec, FindIds).Value
        )
            return new(stored.ToArray());
        return new(
            WithOwnBudget(() =>
            {
                var value = grain.Transaction.Reader.ReadStored(codec, stored, ValueUse.State, grain.StateName);
                return ValueWriter.Encode(codec, value, ValueUse.Record, grain.StateName);
            })
        );
    }

    /// <summary>Encodes without taking the call's steps. The work still delays the client's later calls.</summary>
    private byte[] WithOwnBudget(Func<byte[]> encode)
    {
        var own = new CallBudget();
        var outer = GrainMeter.Use(own);
        try
        {
            return encode();
        }
        finally
        {
            GrainMeter.Use(outer);
            State.AddRecordCost((long)own.Steps * GrainPrices.RowBytesPerStep);
        }
    }

    /// <param name="Level">0 for the fields together and for a state, which are always divided.</param>
    private readonly record struct Place(string Name, Payload Key, int Level)
    {
        public Place Below(string member) => new(Name.Length == 0 ? member : $"{Name}.{member}", Key, Level + 1);
    }
}
