using System.Net.ServerSentEvents;
using static OrleansPbft.Interfaces.Work;

namespace OrleansPbft.Interfaces;

/// <summary>Large states, durable collections, and the pages of keys, indexes, histories and events.</summary>
internal static class DataWork
{
    private const int Permits = 2000;

    public static IEnumerable<Work> List(Rig rig)
    {
        var data = new Lazy<Task>(async () =>
        {
            await RepeatAsync(Permits, 256, i => rig.Client.GetGrain<IPermit>($"{i}").Assign("ada", i));
            await RepeatAsync(Permits, 256, _ => rig.Client.GetGrain<IPermit>("busy").Assign("bob", 1));
            await RepeatAsync(20, 1, _ => rig.Client.GetGrain<ICatalogue>("stock").AddStock(1000));
        });
        return
        [
            .. ListStates(rig, entries: 8000),
            .. ListStates(rig, entries: 10_000),
            .. ListStates(rig, entries: 40_000),
            .. ListPages(rig, size: 10)
                .Concat(ListPages(rig, size: 1000))
                .Concat(ListOthers(rig))
                .Select(work => work with { Data = data }),
        ];
    }

    /// <summary>A unit is a thousand entries, so that equal figures mean a cost in proportion to the size.</summary>
    private static IEnumerable<Work> ListStates(Rig rig, int entries)
    {
        var grain = rig.Client.GetGrain<ICatalogue>($"{entries}");
        var data = new Lazy<Task>(() => grain.AddPrices(entries));
        yield return new($"read beside {entries:N0} entries, per 1,000", entries / 1000)
        {
            Data = data,
            Net = grain.Edition,
            Http = () => rig.PostAsync("Catalogue/Edition", $"key={entries}", new { }),
        };
        yield return new($"change of one of {entries:N0} entries, per 1,000", entries / 1000)
        {
            Data = data,
            Net = () => grain.RaisePrice(Random.Shared.Next(entries)),
        };
        yield return new($"state of {entries:N0} entries, per 1,000", entries / 1000)
        {
            Data = data,
            Net = () => rig.Client.GetStateAsync<ICatalogue>($"{entries}"),
            Http = () => rig.GetAsync($"/v1/grains/Catalogue/state?key={entries}"),
            Console = () => rig.Console.RunAsync($"grains state Catalogue {entries}"),
        };
    }

    private static IEnumerable<Work> ListPages(Rig rig, int size)
    {
        var (client, ada, depth) = (rig.Client, ValueRange.Of("ada"), Math.Min(size, 100));
        yield return new($"key in a page of {size:N0}", size)
        {
            Net = async () => Expect(size, (await client.ListKeysAsync<IPermit>(limit: size)).Keys.Count),
            Http = () => rig.GetAsync($"/v1/grains/Permit/keys?limit={size}"),
            Console = () => rig.Console.RunAsync($"grains keys Permit --limit {size}"),
        };
        yield return new($"index entry in a page of {size:N0}", size)
        {
            Net = async () => Expect(size, (await client.FindKeysAsync(IPermit.ByHolder, ada, limit: size)).Keys.Count),
            Http = () => rig.GetAsync($"/v1/grains/Permit/indexes/Holder?value=ada&limit={size}"),
            Console = () => rig.Console.RunAsync($"grains find Permit Holder ada --limit {size}"),
        };
        yield return new($"state in a page of {size:N0}", size)
        {
            Net = async () =>
                Expect(size, (await client.FindStatesAsync(IPermit.ByHolder, ada, limit: size)).Grains.Count),
            Http = () => rig.GetAsync($"/v1/grains/Permit/indexes/Holder/states?value=ada&limit={size}"),
            Console = () => rig.Console.RunAsync($"grains find Permit Holder ada --state --limit {size}"),
        };
        yield return new($"collection entry in a page of {size:N0}", size)
        {
            Net = async () =>
                Expect(size, (await client.ReadEntriesAsync("stock", ICatalogue.Stock, limit: size)).Entries.Count),
            Http = () => rig.GetAsync($"/v1/grains/Catalogue/entries?key=stock&collection=stock&limit={size}"),
            Console = () => rig.Console.RunAsync($"grains entries Catalogue stock stock --limit {size}"),
        };
        yield return new($"history entry in a page of {depth}", depth)
        {
            Net = async () =>
                Expect(depth, (await client.GetHistoryAsync<IPermit>("busy", new() { Limit = depth })).Entries.Count),
            Http = () => rig.GetAsync($"/v1/grains/Permit/history?key=busy&limit={depth}"),
            Console = () => rig.Console.RunAsync($"grains history Permit busy --limit {depth}"),
            TypeScript = () => rig.Node.RunAsync($"history 1 1 {depth}"),
        };
    }

    private static IEnumerable<Work> ListOthers(Rig rig)
    {
        yield return new($"event among {Permits:N0}", Permits)
        {
            Net = async () => Expect(Permits, await rig.Client.WatchAsync<IPermit>("busy").Take(Permits).CountAsync()),
            Http = async () =>
            {
                await using var stream = await rig.Http.GetStreamAsync("/v1/grains/Permit/events?key=busy");
                var events = SseParser
                    .Create(stream)
                    .EnumerateAsync()
                    .Where(static item => item.EventType != "position");
                Expect(Permits, await events.Take(Permits).CountAsync());
            },
            Console = () => rig.Console.RunAsync("grains watch Permit busy --no-follow"),
        };
        yield return new("proof of a history entry", 1)
        {
            Net = () => rig.Client.GetHistoryProofAsync<IPermit>("busy", number: 1, HistoryParts.Events),
            Console = () => rig.Console.RunAsync($"grains prove Permit busy 1 {rig.NewName()} --events"),
        };
        yield return new("change of one of 20,000 collection entries, 64 at once", 640)
        {
            Net = () =>
                RepeatAsync(640, 64, _ => rig.Client.GetGrain<ICatalogue>("stock").Restock(Random.Shared.Next(20_000))),
        };
        yield return new("call with an index, a history and an event, 64 at once", 640)
        {
            Net = () => RepeatAsync(640, 64, i => rig.Client.GetGrain<IPermit>($"x{i}").Assign(rig.NewName(), 1)),
        };
    }
}
