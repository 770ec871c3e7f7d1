using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Nodes;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Shows stored data as the grain would see it now: with the current names of its members, with the defaults of new
/// members, and without retired members. Only the grain's class knows these, so its constructors may run.
/// </summary>
/// <remarks>
/// A default that comes from the clock, from random numbers or from the caller has no value until a call stores it. To
/// find such members, the constructors run in two different, made-up calls (probes). A member that differs is left out.
/// So the view depends only on the stored bytes, the program and the cluster's members.
/// </remarks>
internal sealed class StateView(GrainTransaction transaction)
{
    private const int MinRememberedBytes = 128 << 10;

    /// <summary>
    /// Different calls may have written a grain's states, so each state is converted within limits of its own. The
    /// reader is charged at most this, or else one grain could fail every page of the feed that includes the grain.
    /// </summary>
    private const int MaxChargedSteps = GrainMeter.MaxSteps / 4;

    private static readonly OperationContext FirstProbe = Probe(1, new(2001, 2, 3, 4, 5, 6, 7, TimeSpan.Zero));
    private static readonly OperationContext SecondProbe = Probe(2, new(2112, 11, 21, 19, 38, 47, 561, TimeSpan.Zero));
    private static readonly ConditionalWeakTable<GrainClasses, Conversion> LastConversions = [];

    private long _steps; // of the record or entry that is being converted

    /// <summary>Converts a grain's record to JSON, with only the count of each collection.</summary>
    public byte[] ToJson(GrainClass grain, GrainPath path, ReadOnlyMemory<byte> stored)
    {
        transaction.Announce(path, nameof(GrainCall.GetState));
        var members = Convert(grain, path, new GrainRecord(stored))
            .ConvertAll(static member =>
                member.Name is [.. var name, '/']
                    ? (
                        Member.Escape(name),
                        StoredRecords.Encode(new CollectionSummary(CollectionHeader.Parse(member.Bytes).Count))
                    )
                    : (Member.Escape(member.Name), member.Bytes)
            );
        GrainMeter.Charge(Math.Min(_steps, MaxChargedSteps));
        return ValueWriter.ConvertToJson(GrainRecord.Join(members), dropsLabels: true, new("The state", path));
    }

    /// <summary>
    /// Converts a grain's record or a collection entry for a projection; null if its collection is retired.
    /// </summary>
    /// <remarks>
    /// A projection reads a large value in many parts, so the last such conversion is kept. A read that finds the
    /// conversion is charged the same.
    /// </remarks>
    public byte[]? ToFeed(string location, ReadOnlyMemory<byte> stored)
    {
        var path = ChangeFeed.OwnerOf(location)!.Value;
        var grain = transaction.Classes.Get(path.Name);
        transaction.Announce(path, nameof(GrainCall.ReadChanges));
        var collection = CollectionHeader.Locate(location)?.Name;
        var record = collection is null ? new GrainRecord(stored) : null;
        if (
            !LastConversions.TryGetValue(transaction.Classes, out var known)
            || known.Location != location
            || known.Members != transaction.Members
            || !known.Stored.Span.SequenceEqual(stored.Span)
        )
        {
            _steps = 0;
            var converted =
                record is not null ? GrainRecord.Join(Convert(grain, path, record))
                : Array.Find(grain.Facets, facet => facet.IsCollection && facet.Name == collection) is { } entries
                    ? Convert(grain, path, entries.Codec, stored)
                : null;
            known = new(location, transaction.Members, stored, converted, _steps);
            if (stored.Length >= MinRememberedBytes)
                LastConversions.AddOrUpdate(transaction.Classes, known);
        }

        GrainMeter.Charge(Math.Min(known.Steps, MaxChargedSteps));
        return known.Converted;
    }

    private static OperationContext Probe(uint number, DateTimeOffset time) =>
        new(new(number), new(1000 * time.ToUnixTimeMilliseconds()), new(number), 0, number);

    /// <summary>Removes the members that differ from the first value. Returns false if anything else differs.</summary>
    private static bool TryRemoveDifferences(JsonNode? first, JsonNode? second)
    {
        if ((first, second) is (JsonArray items, JsonArray otherItems))
            return items.Count == otherItems.Count
                && items.Zip(otherItems, TryRemoveDifferences).All(static isEqual => isEqual);
        if ((first, second) is not (JsonObject map, JsonObject otherMap))
            return JsonNode.DeepEquals(first, second);
        return map.Count == otherMap.Count
            && otherMap.All(entry =>
                map.TryGetPropertyValue(entry.Key, out var value)
                && (
                    TryRemoveDifferences(value, entry.Value)
                    || (entry.Key.StartsWith(Member.FeedLabel, StringComparison.Ordinal) && map.Remove(entry.Key))
                )
            );
    }

    private List<(string Name, ReadOnlyMemory<byte> Bytes)> Convert(
        GrainClass grain,
        GrainPath path,
        GrainRecord record
    )
    {
        List<(string Name, ReadOnlyMemory<byte> Bytes)> members = [];
        foreach (var (name, bytes) in record.Members)
        {
            if (name == GrainRecord.Fields)
                members.Add((name, Convert(grain, path, grain.Fields, bytes)));
            else if (Array.Find(grain.Facets, candidate => candidate.Member == name) is { } facet)
                members.Add((name, facet.IsCollection ? bytes : Convert(grain, path, facet.Codec, bytes)));
        }

        return members;
    }

    private byte[] Convert(GrainClass grain, GrainPath path, Codec codec, ReadOnlyMemory<byte> stored)
    {
        try
        {
            return ConvertInProbes(grain, path, codec, stored);
        }
        catch (Exception failure) when (!ReplicatedState.IsOfThisMachine(failure))
        {
            GrainMeter.Charge(MaxChargedSteps);
            throw;
        }
    }

    private byte[] ConvertInProbes(GrainClass grain, GrainPath path, Codec codec, ReadOnlyMemory<byte> stored)
    {
        var first = ConvertIn(FirstProbe, out var hasDefaults);
        var second = hasDefaults ? ConvertIn(SecondProbe, out _) : first;
        if (first.AsSpan().SequenceEqual(second))
            return first;

        var common = JsonNode.Parse(StoredForm.ToJson(first));
        return TryRemoveDifferences(common, JsonNode.Parse(StoredForm.ToJson(second)))
            ? StoredForm.FromJson(JsonSerializer.SerializeToUtf8Bytes(common))
            : throw new OperationRejectedException(
                $"The state of {path} depends on the next call. Call the grain first."
            );

        byte[] ConvertIn(OperationContext call, out bool usesDefaults)
        {
            var what = new ValueName("The state", path);
            CallBudget reading = new(),
                writing = new();
            using var probe = new GrainTransaction(
                transaction.Classes,
                new(new OrderedStore()), // a constructor can publish events and set reminders, which must not last
                new(call),
                call.Client,
                reading,
                transaction.Members
            )
            {
                ClientInfo = new($"{call.Client}", $"caller-{call.Seed}", []),
            };
            var value = probe.Reader.ReadMeasured(codec, stored, ValueUse.State, what, target: null, out var memory);
            usesDefaults = memory is null;
            if (value is PartialFields fields)
            {
                var blank = new GrainActivation(probe, grain, path, isBlank: true);
                blank.Close();
                grain.Fields.Assign(blank.Instance, fields);
                value = blank.Instance;
            }

            GrainMeter.Use(writing); // until the probe is disposed
            var converted = ValueWriter.Encode(codec, value, ValueUse.Feed, what);
            _steps += reading.Steps + writing.Steps;
            return converted;
        }
    }

    private sealed record CollectionSummary(int Count);

    private sealed record Conversion(
        string Location,
        MemberKeys Members,
        ReadOnlyMemory<byte> Stored,
        byte[]? Converted,
        long Steps
    );
}
