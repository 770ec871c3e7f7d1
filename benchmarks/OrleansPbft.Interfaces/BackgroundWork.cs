using static OrleansPbft.Interfaces.Work;

namespace OrleansPbft.Interfaces;

/// <summary>Work that grains cause. The interface of the first call does not matter to it.</summary>
internal static class BackgroundWork
{
    private const int MaxItemsOfCall = 500;

    public static IEnumerable<Work> List(Rig rig) =>
        [.. ListFor(rig, count: 10), .. ListFor(rig, count: 1000), ListFailed(rig)];

    private static IEnumerable<Work> ListFor(Rig rig, int count)
    {
        var items = Math.Min(count, MaxItemsOfCall);
        yield return Define("one-way call", count / items, tally => tally.SendCalls(items));
        yield return Define("stream item", count / items, tally => tally.SendItems(items));
        yield return Define("reminder", count / items, tally => tally.SetReminders(items));
        yield return Define("outbox request", count, static tally => tally.SendRequest());

        Work Define(string name, int calls, Func<ITally, Task> send) =>
            new($"{name} among {count:N0}", count) { Net = () => SendAsync(rig, calls, send, total: count) };
    }

    private static Work ListFailed(Rig rig) =>
        new("failed call in a list of 32", 32)
        {
            Data = new(() => SendAsync(rig, calls: 1, static tally => tally.SendFailingCalls(32), total: 1)),
            Http = () => rig.GetAsync("/v1/failed-work"),
            Console = () => rig.Console.RunAsync("grains failed list --limit 32"),
        };

    /// <summary>Makes calls to a new grain, and waits until it has counted the work that they cause.</summary>
    private static async Task SendAsync(Rig rig, int calls, Func<ITally, Task> send, int total)
    {
        var tally = rig.Client.GetGrain<ITally>(rig.NewName());
        await RepeatAsync(calls, 64, _ => send(tally));
        using var timeout = new CancellationTokenSource(TimeSpan.FromMinutes(1));
        do
        {
            await Task.Delay(50, timeout.Token);
        } while (await tally.Total() < total);
        Expect(total, await tally.Total());
    }
}
