using System.Text.Json;
using static OrleansPbft.Interfaces.Work;

namespace OrleansPbft.Interfaces;

/// <summary>Calls, reads and puts, with ids, receipts and signatures.</summary>
internal static class CallWork
{
    public const string Calls = "call, 64 at once";

    public static IEnumerable<Work> List(Rig rig) =>
        [
            .. ListFor(rig, callers: 1),
            .. ListFor(rig, callers: 64),
            .. ListValues(rig, length: 10),
            .. ListValues(rig, length: 10_000),
            .. ListProofs(rig),
        ];

    private static IEnumerable<Work> ListFor(Rig rig, int callers)
    {
        var (count, how) = callers == 1 ? (20, "one by one") : (10 * callers, $"{callers} at once");
        var (store, one) = (new KeyValueClient(rig.Client), new { units = 1 });
        yield return new($"call, {how}", count)
        {
            Net = Each(i => TallyOf(rig.Client, i).Add(1)),
            Http = Each(i => rig.PostAsync("Tally/Add", $"key={i}", one)),
            Console = Lines(static i => $"call Tally {i} Add 1"),
        };
        yield return new($"call with an id, {how}", count)
        {
            Net = Each(i => TallyOf(rig.Client, i).WithCallId(rig.NewName()).Add(1)),
            Http = Each(i => rig.PostAsync("Tally/Add", $"key={i}", one, rig.NewName())),
            Console = Lines(i => $"call Tally {i} Add 1 --id {rig.NewName()}"),
        };
        yield return new($"call with a receipt, {how}", count)
        {
            Net = Each(i => ProveAsync(rig, i)),
            Http = Each(async i =>
                (await rig.PostAsync("Tally/Add", $"key={i}&receipt=true", one)).GetProperty("receipt")
            ),
            Console = Lines(i => $"call Tally {i} Add 1 --receipt {rig.NewName()}"),
        };
        yield return new($"signed call, {how}", count / 2)
        {
            Net = () => RepeatAsync(count / 2, callers, i => TallyOf(rig.User, i).Add(1)),
            TypeScript = () => rig.Node.RunAsync($"add {count / 2} {callers}"),
        };
        yield return new($"read, {how}", count)
        {
            Net = Each(i => TallyOf(rig.Client, i).Total()),
            Http = Each(i => rig.PostAsync("Tally/Total", $"key={i}", new { })),
            Console = Lines(static i => $"call Tally {i} Total"),
        };
        foreach (var (holder, isOfProvider) in new[] { ("application", false), ("provider", true) })
        {
            yield return new($"user's call with the {holder}'s token, {how}", count)
            {
                Http = Each(i => rig.PostForUserAsync("Tally/Add", i, one, isOfProvider)),
            };
            yield return new($"user's read with the {holder}'s token, {how}", count)
            {
                Http = Each(i => rig.PostForUserAsync("Tally/Total", i, new { }, isOfProvider)),
            };
        }

        yield return new($"put, {how}", count)
        {
            Net = Each(i => store.PutAsync($"{i}", "value"u8.ToArray())),
            Http = Each(i =>
                rig.SendAsync(
                    new(HttpMethod.Put, $"/v1/kv/{i}") { Content = JsonContent.Create(new { value = "value" }) }
                )
            ),
            Console = Lines(static i => $"put {i} value"),
        };

        Func<Task> Each(Func<int, Task> call) => () => RepeatAsync(count, callers, call);

        Func<Task>? Lines(Func<int, string> line) => callers > 1 ? null : () => rig.Console.RepeatAsync(count, line);
    }

    private static IEnumerable<Work> ListValues(Rig rig, int length)
    {
        const int Count = 5;
        int[] numbers = [.. Enumerable.Range(0, length)];
        var json = JsonSerializer.Serialize(numbers);
        yield return new($"call with {length:N0} numbers", Count)
        {
            Net = () => RepeatAsync(Count, 1, async _ => Expect(length, await TallyOf(rig.Client, 0).Measure(numbers))),
            Http = () => RepeatAsync(Count, 1, _ => rig.PostAsync("Tally/Measure", "key=0", new { numbers })),
            Console = () => rig.Console.RepeatAsync(Count, _ => $"call Tally 0 Measure {json}"),
        };
        yield return new($"signed call with {length:N0} numbers", Count)
        {
            Net = () => RepeatAsync(Count, 1, async _ => Expect(length, await TallyOf(rig.User, 0).Measure(numbers))),
            TypeScript = () => rig.Node.RunAsync($"measure {Count} 1 {length}"),
        };
        yield return new($"read of {length:N0} numbers", Count)
        {
            Net = () =>
                RepeatAsync(Count, 1, async _ => Expect(length, (await TallyOf(rig.Client, 0).Count(length)).Length)),
            Http = () => RepeatAsync(Count, 1, _ => rig.PostAsync("Tally/Count", "key=0", new { length })),
            Console = () => rig.Console.RepeatAsync(Count, _ => $"call Tally 0 Count {length}"),
        };
        yield return new($"signed read of {length:N0} numbers", Count)
        {
            Net = () =>
                RepeatAsync(Count, 1, async _ => Expect(length, (await TallyOf(rig.User, 0).Count(length)).Length)),
            TypeScript = () => rig.Node.RunAsync($"count {Count} 1 {length}"),
        };
    }

    private static IEnumerable<Work> ListProofs(Rig rig)
    {
        const int Count = 50;
        var receipt = "";
        var data = new Lazy<Task>(async () =>
        {
            await rig.PostAsync("Tally/Add", "key=0", new { units = 1 }, callId: "known");
            await TallyOf(rig.Client, 0).WithCallId("known").Add(1);
            receipt = $"{await ProveAsync(rig, key: 0)}";
            await File.WriteAllTextAsync(Path.Combine(rig.Folder, "call.receipt"), receipt);
        });
        yield return new("verifying a receipt", Count)
        {
            Data = data,
            Net = () => RepeatAsync(Count, 1, _ => Task.FromResult(Receipt.Verify(receipt, rig.Client.Cluster))),
            Console = () =>
                rig.Console.RepeatAsync(Count, static _ => "ledger verify call.receipt --cluster cluster.json"),
            TypeScript = () => rig.Node.RunAsync($"verify {Count} 1 call.receipt"),
        };
        yield return new("outcome of an id", Count)
        {
            Data = data,
            Net = () => RepeatAsync(Count, 1, _ => rig.Client.GetOutcomeAsync("known")),
            Http = () => RepeatAsync(Count, 1, _ => rig.GetAsync("/v1/grains/outcome?id=known")),
            Console = () => rig.Console.RepeatAsync(Count, static _ => "grains outcome known"),
        };
    }

    private static ITally TallyOf(IPbftClient client, int key) => client.GetGrain<ITally>($"{key}");

    private static async Task<Receipt> ProveAsync(Rig rig, int key)
    {
        var call = rig.Client.WithReceipt();
        await TallyOf(call, key).Add(1);
        return await call.GetReceiptAsync();
    }
}
