using System.Globalization;
using System.Runtime.CompilerServices;
using MessagePack;
using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Lists what a call has changed in one grain. It compares stored bytes, so no way of changing a value can escape it.</summary>
/// <remarks>
/// Fields and states are compared member by member. Any object that is too large is divided in the same way, so that a
/// caller who pads one member does not hide the others. An empty value stands for one that does not exist.
/// </remarks>
internal sealed class GrainDiff(GrainActivation grain)
{
    public const int MaxValueBytes = 4 << 10;

    /// <summary>How often a value is divided at most. Each level reads its bytes again.</summary>
    private const int MaxLevels = 4;

    private static readonly ConditionalWeakTable<Codec, StrongBox<bool>> HasIds = [];

    private readonly List<StoredChange> _changes = [];
    private ILookup<string, RowChange>? _rows;

    private ServiceState State => grain.Transaction.State;

    /// <param name="record">The members of the grain's record at <paramref name="start"/>.</param>
    public StoredChange[] Compare((string Name, ReadOnlyMemory<byte> Bytes)[] record, Savepoint start)
    {
        if (grain.Record.Find(GrainRecord.Fields) is { } fields)
            CompareMembers(
                new("", Payload.Null, Level: 0),
                grain.Class.Fields.Members,
                MembersOf(Find(record, GrainRecord.Fields)),
                MembersOf(fields)
            );
        foreach (var facet in grain.Class.Facets)
        {
            var before = Find(record, facet.Member);
            var after = grain.Record.Find(facet.Member).GetValueOrDefault();
            if (facet.IsCollection)
                CompareCollection(facet, HeaderOf(before), HeaderOf(after), start);
            else
                CompareValue(new(facet.Name, Payload.Null, Level: 0), facet.Codec, before, after);
        }

        return [.. _changes];
    }

    private static CollectionHeader HeaderOf(ReadOnlyMemory<byte> stored) =>
        stored.IsEmpty ? default : CollectionHeader.Parse(stored);

    private static MessagePackType TypeOf(ReadOnlyMemory<byte> stored) =>
        stored.IsEmpty ? MessagePackType.Unknown : MessagePackCode.ToMessagePackType(stored.Span[0]);

    /// <summary>Returns no members for a value that is no map.</summary>
    private static (string Name, ReadOnlyMemory<byte> Bytes)[] MembersOf(ReadOnlyMemory<byte> stored)
    {
        if (TypeOf(stored) != MessagePackType.Map)
            return [];
        var reader = new MessagePackReader(stored);
        var members = new (string, ReadOnlyMemory<byte>)[reader.ReadMapHeader()];
        for (var i = 0; i < members.Length; i++)
        {
            var name = reader.ReadString()!;
            var start = (int)reader.Consumed;
            StoredForm.Skip(ref reader);
            members[i] = (name, stored[start..(int)reader.Consumed]);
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
        Find(members, MemberSet.Discriminator) is var name && TypeOf(name) == MessagePackType.String
            ? new MessagePackReader(name).ReadString()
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
            if (!old.Span.SequenceEqual(current.Span))
                CompareEntry(facet, parts.Key[prefix.Length..], old, current);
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
            CompareValue(new(facet.Name, new(StoredRecords.Encode(index)), Level: 1), facet.Codec, before, after);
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
            _changes.Add(StoredChange.Of(place.Below(MemberSet.Discriminator).Name, type) with { Key = place.Key });
            old = [];
        }

        CompareMembers(
            place,
            (declared.Derived.FirstOrDefault(derived => derived.Name == type).Codec ?? declared).Members,
            old,
            current
        );
        return true;
    }

    private void CompareMembers(
        Place place,
        MemberSet members,
        (string Name, ReadOnlyMemory<byte> Bytes)[] before,
        (string Name, ReadOnlyMemory<byte> Bytes)[] after
    )
    {
        for (var i = 0; i < members.Members.Length; i++)
        {
            var member = members.Members[i];
            CompareValue(
                place.Below(member.Name),
                members.FieldCodecs[i],
                Find(before, member.StoredName),
                Find(after, member.StoredName)
            );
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
        var own = new CallBudget();
        var outer = GrainMeter.Use(own);
        try
        {
            var value = grain.Transaction.Reader.ReadStored(codec, stored, ValueUse.State, grain.StateName);
            return new(ValueWriter.Encode(codec, value, ValueUse.Record, grain.StateName));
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
