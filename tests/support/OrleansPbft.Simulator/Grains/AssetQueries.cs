using System.Collections.Immutable;
using System.Globalization;
using System.Text.Json;
using OrleansPbft.Client;
using OrleansPbft.Node;
using OrleansPbft.Simulator.Epochs;

namespace OrleansPbft.Simulator.Grains;

/// <summary>Draws queries of the assets' indexes and histories, and compares the answers with the model.</summary>
internal sealed class AssetQueries(EpochRun run, AssetModel model, ScriptGenerator scripts)
{
    private const string Colour = nameof(Asset.Colour);
    private const string Rank = nameof(OddAsset.Rank);
    private const string LargeColour = nameof(OddAsset.LargeColour);

    private readonly Prng _random = run.Random.Fork();
    private readonly Dictionary<(int Version, string Index), SequenceNumber> _readyAt = [];
    private SequenceNumber _acknowledged;

    /// <summary>Notes that a client has got a result of this batch, so no later read may be older.</summary>
    public void OnAcknowledged(SequenceNumber sequence) =>
        _acknowledged = sequence > _acknowledged ? sequence : _acknowledged;

    /// <summary>Reads a first page as a client. The page must be the model's at some moment of that read.</summary>
    public void ReadAs(EpochClient client)
    {
        var query = _random.Chance(500)
            ? DrawHistory(scripts.DrawAsset())
            : Find(Colour, DrawRange(Colour), version: 0);
        var (since, limit) = (_acknowledged, DrawLimit());
        client.Read(GrainCall.Service, query.Call(null, limit).Encode(), result =>
        {
            run.Checker.Require(result.Status == ExecutionStatus.Done, $"{query.Title} returned {result}.");
            var items = query.Parse(JsonElement.Parse(result.Data.Span)).Items;
            run.Checker.Require(
                model.Since(since).Any(assets => query.Expect(assets).Take(limit).SequenceEqual(items)),
                $"{query.Title} gave a client [{string.Join("; ", items)}], which was never true since {since}."
            );
            run.Report.Count(GrainWitness.QueriesOfClients);
        });
    }

    /// <summary>Compares a random history and a random range of each index, or all of them, at one replica.</summary>
    /// <param name="ask">Answers from that replica's state after the batch <paramref name="executed"/>.</param>
    public void Compare(Func<GrainCall, JsonElement> ask, SequenceNumber executed, int version, bool isAll)
    {
        var assets = model.Since(executed).First();
        foreach (var asset in isAll ? Enumerable.Range(0, Asset.Count) : [scripts.DrawAsset()])
            Compare(DrawHistory(asset), ask, assets);
        foreach (var index in version % 2 == 0 ? [Colour, Rank] : new[] { Colour, Rank, LargeColour })
        {
            var needsFill = version > 0 && index != Colour;
            try
            {
                Compare(Find(index, isAll ? RangeQuery.All : DrawRange(index), version), ask, assets);
                if (needsFill && _readyAt.TryAdd((version, index), executed))
                    run.Report.Count(GrainWitness.QueriesAfterFill);
            }
            catch (OperationRejectedException refusal)
                when (refusal.Message.Contains(nameof(PbftIndexNotReadyException), StringComparison.Ordinal))
            {
                run.Checker.Require(
                    needsFill && !(_readyAt.TryGetValue((version, index), out var ready) && ready <= executed),
                    $"Index: {index} is filled without need at {executed}."
                );
                run.Report.Count(GrainWitness.QueriesDuringFill);
            }
        }

        run.Checker.Require(
            !isAll || version == 0 || _readyAt.ContainsKey((version, Rank)),
            "Liveness: a fill does not end."
        );
    }

    private static Query Find(string index, RangeQuery range, int version) =>
        new(
            $"Index: {index} [{string.Join(", ", range.Values)}] {range}",
            (after, limit) => GrainCall.FindKeys(nameof(Asset), index, range, after, limit),
            static json =>
                json.Deserialize<IndexPage>(AccountCalls.Json) is { Unindexed: 0 } page
                    ? (page.Keys, page.Next)
                    : ([$"{json}"], null),
            assets =>
            {
                var keys = assets
                    .Select((asset, number) => (Value: ValueOf(index, asset.Look, version), Key: Asset.KeyOf(number)))
                    .Where(row =>
                        row.Value is not null
                        && (row.Value.Colour is not null || index == Rank)
                        && Contains(range, row.Value.Colour, row.Value.Size)
                    )
                    .OrderBy(static row => row.Value!.Colour, StringComparer.Ordinal)
                    .ThenBy(static row => row.Value!.Size)
                    .Select(static row => row.Key);
                return range.Descending ? keys.Reverse() : keys;
            }
        );

    /// <returns>The size is 0 in an index without a second part.</returns>
    private static Look? ValueOf(string index, Look? look, int version) =>
        look is null || (index == LargeColour && look.Size <= 3)
            ? null
            : look with
            {
                Size =
                    index != Rank ? 0
                    : version % 2 == 0 ? look.Size
                    : -look.Size,
            };

    private static bool Contains(RangeQuery range, string? colour, int size)
    {
        return range.Values.All(value => value == colour)
            && (range.Prefix is null || colour?.StartsWith(range.Prefix, StringComparison.Ordinal) == true)
            && (range.From is null || CompareWith(range.From) >= 0)
            && (range.Before is null || CompareWith(range.Before) < 0);

        int CompareWith(string bound) =>
            range.Values is []
                ? string.CompareOrdinal(colour, bound)
                : size - int.Parse(bound, CultureInfo.InvariantCulture);
    }

    private RangeQuery DrawRange(string index)
    {
        var (colour, size) = (_random.Pick(Look.Colours), _random.Between(-9, 9));
        var range = _random.Pick(
            new([colour]),
            new([], Prefix: colour),
            new([], From: colour, Before: _random.Pick(Look.Colours)),
            index == Rank ? new([colour], From: $"{size}", Before: $"{size + 7}") : RangeQuery.All
        );
        return range with { Descending = _random.Chance(500) };
    }

    private Query DrawHistory(int asset)
    {
        var oldestFirst = _random.Chance(500);
        return new(
            $"History: asset {asset}",
            (after, limit) =>
                GrainCall.ReadHistory(
                    nameof(Asset),
                    Asset.KeyOf(asset),
                    new()
                    {
                        After = after is null ? null : long.Parse(after, CultureInfo.InvariantCulture),
                        Limit = limit,
                        OldestFirst = oldestFirst,
                    }
                ),
            static json =>
            {
                var page = json.Deserialize<GrainHistoryPage>(AccountCalls.Json)!;
                return (
                    [.. page.Entries.Select(AssetModel.Describe)],
                    page.Next?.ToString(CultureInfo.InvariantCulture)
                );
            },
            assets => oldestFirst ? assets[asset].History : assets[asset].History.Reverse()
        );
    }

    private int DrawLimit() => _random.Pick(3, 20, 100);

    private void Compare(Query query, Func<GrainCall, JsonElement> ask, ImmutableList<AssetState> assets)
    {
        string[] expected = [.. query.Expect(assets)];
        List<string> found = [];
        string? after = null;
        do
        {
            (var items, after) = query.Parse(ask(query.Call(after, DrawLimit())));
            found.AddRange(items);
            if (after is not null)
                run.Report.Count(GrainWitness.QueriesWithSeveralPages);
        } while (after is not null && found.Count <= expected.Length);

        if (!found.SequenceEqual(expected))
            run.Checker.Require(
                false,
                $"{query.Title} has [{string.Join("; ", found)}], and not [{string.Join("; ", expected)}]."
            );
    }

    /// <param name="Call">Asks for the page after a cursor, with a limit.</param>
    /// <param name="Expect">Gives the items of all pages.</param>
    private sealed record Query(
        string Title,
        Func<string?, int, GrainCall> Call,
        Func<JsonElement, (IReadOnlyList<string> Items, string? Next)> Parse,
        Func<ImmutableList<AssetState>, IEnumerable<string>> Expect
    );
}
