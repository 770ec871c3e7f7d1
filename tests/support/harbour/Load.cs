using System.Collections.Concurrent;
using System.Globalization;
using OrleansPbft;

namespace Harbour;

/// <summary>Calls of each kind, of which none may fail, and each must count exactly once.</summary>
/// <remarks>
/// A load runs while its file NAME.running exists. It appends each acknowledged call to NAME.calls, as its token and its
/// result. A token begins with the kind of its call. A load without an observer leaves the file NAME.unobserved.
/// </remarks>
internal static class Load
{
    private const string Plain = "plain";
    private const string WithId = "id";
    private const string Signed = "signed";
    private const string Increment = "increment";

    public static async Task RunAsync(Callers callers)
    {
        var (name, clerk) = (callers.Name, callers.Clerk);
        await callers.Office.AskAll(name);
        if (callers.SkipsLogs)
        {
            await File.WriteAllTextAsync(callers.PathOf($"{name}.unobserved"), "");
            await CallUntilStoppedAsync(callers);
            return;
        }

        var observer = new Observer();
        await clerk
            .GetGrain<ITally>(name)
            .Subscribe(clerk.GetGrainFactory().CreateObjectReference<ITallyObserver>(observer));
        using var end = new CancellationTokenSource();
        ConcurrentQueue<string> events = [];
        var watching = WatchAsync(clerk, name, events, end.Token);

        await CallUntilStoppedAsync(callers);

        // The subscriptions have lived through all restarts.
        var tokens = ReadCounted(callers, name).Select(static call => call.Token).ToList();
        await Expect.EventuallyAsync($"The events of {name}", tokens.Count, async () =>
        {
            if (watching.IsCompleted)
                await watching;
            return events.Count;
        });
        await Expect.EventuallyAsync($"The observer of {name}", tokens.Count, () =>
            Task.FromResult(observer.Tokens.Count)
        );
        Expect.Equal($"The order of the events of {name}", true, tokens.SequenceEqual(events));
        Expect.Equal($"The order of the observer's calls of {name}", true, tokens.SequenceEqual(observer.Tokens));
        await end.CancelAsync();
    }

    /// <summary>Lists the loads that have run on this cluster.</summary>
    public static IEnumerable<string> ListNames(Callers callers) =>
        Directory.GetFiles(callers.PathOf(""), "*.calls").Select(static file => Path.GetFileNameWithoutExtension(file));

    /// <summary>Repeats the first and the last calls with ids of each load, and compares the grains with the acknowledged calls.</summary>
    public static async Task VerifyAllAsync(Callers callers)
    {
        var (clerk, signer) = (callers.Clerk, callers.CreateSigner());
        foreach (var name in ListNames(callers))
        {
            var counted = ReadCounted(callers, name);
            var repeatable = counted.Where(static call => KindOf(call.Token) != Plain).ToList();
            foreach (var (token, result) in repeatable.Take(10).Concat(repeatable.TakeLast(10)))
                Expect.Equal($"The repeated call {name}/{token}", result, await CallAsync(clerk, signer, name, token));

            Expect.Equal(
                $"The results of {name} count the calls",
                true,
                counted.Select(static call => call.Result).SequenceEqual(Enumerable.Sequence(1L, counted.Count, 1))
            );
            await ExpectCountedOnceAsync(clerk, name, [.. counted.Select(static call => call.Token)]);

            // The subscription of the observer has an entry too.
            var entries = counted.Count + (File.Exists(callers.PathOf($"{name}.unobserved")) ? 0 : 1);
            if (!callers.SkipsLogs)
                Expect.Equal($"The history of {name}", entries, (await clerk.GetHistoryAsync<ITally>(name)).Last);
            Expect.Equal(
                $"The increments of {name}",
                Read(callers, name).Count() - counted.Count,
                NumberIn(await new KeyValueClient(clerk).GetAsync(name))
            );
            Console.WriteLine($"Each of the {Read(callers, name).Count()} calls of the load {name} counts once.");
        }
    }

    /// <summary>Waits until a tally, its one-way calls and its stream items have counted each token once, and nothing else.</summary>
    public static async Task ExpectCountedOnceAsync(IPbftClient clerk, string tally, string[] tokens)
    {
        foreach (var key in (string[])[tally, $"{tally}/call", $"{tally}/item"])
        {
            await Expect.EventuallyAsync($"The tokens that {key} has not counted once", "", () =>
                FindMiscountedAsync(clerk, key, tokens)
            );
            var indexed = await clerk.FindKeysAsync(new IndexName<ITally>("Total"), ValueRange.Of((long)tokens.Length));
            Expect.Equal($"The index lists {key}", true, indexed.Keys.Contains(key));
        }
    }

    private static async Task CallUntilStoppedAsync(Callers callers)
    {
        var (name, clerk, signer) = (callers.Name, callers.Clerk, callers.CreateSigner());
        await using var file = TextWriter.Synchronized(
            new StreamWriter(callers.PathOf($"{name}.calls")) { AutoFlush = true }
        );
        var workers = ((string[])[Plain, WithId, Signed, Increment]).Select(async kind =>
        {
            for (var i = 0; File.Exists(callers.PathOf($"{name}.running")); i++)
            {
                var token = $"{kind}-{i}";
                file.WriteLine($"{token} {await CallAsync(clerk, signer, name, token)}");
                await Task.Delay(20); // leaves processor time for the silos that start
            }
        });
        await foreach (var worker in Task.WhenEach(workers))
            await worker;
    }

    private static async Task WatchAsync(
        IPbftClient clerk,
        string name,
        ConcurrentQueue<string> tokens,
        CancellationToken end
    )
    {
        await foreach (var published in clerk.WatchAsync<ITally>(name, after: null, end))
            tokens.Enqueue(published.TryGet<Counted>(out var counted) ? counted.Token : published.Name);
    }

    private static long NumberIn(KeyValueAnswer answer) =>
        long.Parse(answer.Result.Value.Span, CultureInfo.InvariantCulture);

    private static string KindOf(string token) => token.Split('-')[0];

    private static async Task<long> CallAsync(IPbftClient clerk, SigningClient signer, string name, string token) =>
        KindOf(token) switch
        {
            Plain => await clerk.GetGrain<ITally>(name).Count(token),
            WithId => await clerk.GetGrain<ITally>(name).WithCallId($"{name}/{token}").Count(token),
            Signed => await CallSignedAsync(signer, name, token),
            _ => NumberIn(await new KeyValueClient(clerk).IncrementAsync(name)),
        };

    /// <summary>Signs a call once more if it has expired, because all silos may restart for longer than its lifetime.</summary>
    private static async Task<long> CallSignedAsync(SigningClient signer, string name, string token)
    {
        var tally = signer.GetGrain<ITally>(name).WithCallId($"{name}/{token}");
        try
        {
            return await tally.Count(token);
        }
        catch (PbftCallExpiredException)
        {
            return await tally.Count(token);
        }
    }

    private static IEnumerable<(string Token, long Result)> Read(Callers callers, string name) =>
        from line in File.ReadLines(callers.PathOf($"{name}.calls"))
        let fields = line.Split(' ')
        select (fields[0], long.Parse(fields[1], CultureInfo.InvariantCulture));

    /// <summary>Reads the acknowledged calls of the grain, in the order in which it has counted them.</summary>
    private static List<(string Token, long Result)> ReadCounted(Callers callers, string name) =>
        [
            .. Read(callers, name)
                .Where(static call => KindOf(call.Token) != Increment)
                .OrderBy(static call => call.Result),
        ];

    private static async Task<string> FindMiscountedAsync(IPbftClient clerk, string key, IEnumerable<string> tokens)
    {
        var wrong = tokens.Select(static token => $"{token}=1").ToHashSet();
        string? after = null;
        do
        {
            var page = await clerk.ReadEntriesAsync(key, ITally.Counts, after: after, limit: 1000);
            wrong.SymmetricExceptWith(page.Entries.Select(static entry => $"{entry.Key}={entry.Value}"));
            after = page.Next;
        } while (after is not null);
        return string.Join(' ', wrong.Take(10));
    }

    private sealed class Observer : ITallyObserver
    {
        public ConcurrentQueue<string> Tokens { get; } = [];

        public Task OnCounted(string token)
        {
            Tokens.Enqueue(token);
            return Task.CompletedTask;
        }
    }
}
