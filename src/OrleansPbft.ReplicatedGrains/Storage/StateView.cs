using System.Runtime.CompilerServices;
using OrleansPbft.Client;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Shows stored data as the grain would see it now: with the current names of its members, with the defaults of new
/// members, and without retired members. Only the grain's class knows these, so its constructors may run.
/// </summary>
internal sealed class StateView(GrainTransaction transaction, bool isOrdered)
{
    private const int MinRememberedBytes = 128 << 10;

    private static readonly ConditionalWeakTable<GrainClasses, Conversion> LastConversions = [];

    /// <summary>Converts a grain's record to JSON, with only the count of each collection.</summary>
    public byte[] ToJson(GrainClass grain, GrainPath path, ReadOnlyMemory<byte> stored)
    {
        transaction.Announce(path, nameof(GrainCall.GetState));
        var members = Convert(grain, path, stored, ValueUse.Json)
            .ConvertAll(static member =>
                member.Name is [.. var name, '/']
                    ? (name, StoredRecords.Encode(new CollectionSummary(CollectionHeader.Parse(member.Bytes).Count)))
                    : member
            );
        return StoredForm.ToJson(GrainRecord.Join(members));
    }

    /// <summary>Converts a grain's record or a collection entry for a projection; null if its collection is retired.</summary>
    /// <remarks>
    /// A projection reads a large value in many parts, so the last such conversion is kept. A read that finds the
    /// conversion is charged the same, and an ordered read never looks for it.
    /// </remarks>
    public byte[]? ToFeed(string location, ReadOnlyMemory<byte> stored)
    {
        var path = ChangeFeed.OwnerOf(location)!.Value;
        var grain = transaction.Classes.Get(path.Name);
        transaction.Announce(path, nameof(GrainCall.ReadChanges));
        if (
            isOrdered
            || stored.Length < MinRememberedBytes
            || transaction.User is not null
            || GrainMeter.Current is not { } budget
        )
            return ToFeed(grain, path, location, stored);
        if (
            LastConversions.TryGetValue(transaction.Classes, out var known)
            && known.Source == (location, transaction.Caller)
            && known.Stored.Span.SequenceEqual(stored.Span)
        )
        {
            budget.Bytes += known.Memory;
            budget.Charge(known.Steps);
            return known.Converted;
        }

        var (steps, memory) = (budget.Steps, budget.Bytes);
        var converted = ToFeed(grain, path, location, stored);
        LastConversions.AddOrUpdate(
            transaction.Classes,
            new((location, transaction.Caller), stored, converted, budget.Steps - steps, budget.Bytes - memory)
        );
        return converted;
    }

    private byte[]? ToFeed(GrainClass grain, GrainPath path, string location, ReadOnlyMemory<byte> stored)
    {
        if (CollectionHeader.Locate(location) is not var (_, name, _, _))
            return GrainRecord.Join(Convert(grain, path, stored, ValueUse.Feed));
        GrainMeter.ChargeEncoded(stored.Length);
        return Array.Find(grain.Facets, facet => facet.IsCollection && facet.Name == name) is { } collection
            ? Convert(grain, path, collection.Codec, stored, ValueUse.Feed)
            : null;
    }

    private List<(string Name, ReadOnlyMemory<byte> Bytes)> Convert(
        GrainClass grain,
        GrainPath path,
        ReadOnlyMemory<byte> record,
        ValueUse use
    )
    {
        List<(string Name, ReadOnlyMemory<byte> Bytes)> members = [];
        foreach (var (name, bytes) in new GrainRecord(record).Members)
        {
            if (name == GrainRecord.Fields)
                members.Add((name, Convert(grain, path, grain.Fields, bytes, use)));
            else if (Array.Find(grain.Facets, candidate => candidate.Member == name) is { } facet)
                members.Add((name, facet.IsCollection ? bytes : Convert(grain, path, facet.Codec, bytes, use)));
        }

        return members;
    }

    private byte[] Convert(GrainClass grain, GrainPath path, Codec codec, ReadOnlyMemory<byte> stored, ValueUse use)
    {
        var what = new ValueName("The state", path);
        var value = transaction.Reader.ReadStored(codec, stored, ValueUse.State, what);
        // The grain's constructor may need the agreed time. The operator's reads cannot be ordered to get that time, so
        // the operator sees only the stored fields.
        if (value is PartialFields fields && transaction.Caller is not null)
        {
            var blank = new GrainActivation(transaction, grain, path, isBlank: true);
            blank.Close();
            grain.Fields.Assign(blank.Instance, fields);
            value = blank.Instance;
        }

        return ValueWriter.Encode(codec, value, use, what);
    }

    private sealed record CollectionSummary(int Count);

    private sealed record Conversion(
        (string Location, ClientId? Caller) Source,
        ReadOnlyMemory<byte> Stored,
        byte[]? Converted,
        int Steps,
        long Memory
    );
}
