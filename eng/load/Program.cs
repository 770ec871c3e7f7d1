// Calls the key-value store as an application would: one client, many callers, values of 100 bytes.
//
//   Load FOLDER random|ordered CALLERS fill FROM TO
//   Load FOLDER random|ordered CALLERS put|get KEYS SECONDS
//
// It prints the calls a second, and the slowest call in seconds. Any call that fails ends it.
using System.Diagnostics;
using System.Globalization;
using OrleansPbft.Client;

var (isOrdered, callers, work) = (args[1] == "ordered", (int)Number(2), args[3]);
var (next, keys) = work == "fill" ? (Number(4) - 1, Number(5)) : (0, Number(4));
var duration = work == "fill" ? TimeSpan.MaxValue : TimeSpan.FromSeconds(Number(5));
await using var client = await PbftClient.ConnectAsync(args[0], new() { RequestTimeout = TimeSpan.FromMinutes(2) });
var store = new KeyValueClient(client);
await store.GetAsync("connected", ordered: true);

var clock = Stopwatch.StartNew();
var results = await Task.WhenAll(Enumerable.Range(0, callers).Select(_ => Task.Run(CallAsync)));
Console.WriteLine(
    FormattableString.Invariant(
        $"{results.Sum(static one => one.Calls) / clock.Elapsed.TotalSeconds} {results.Max(static one => one.Slowest).TotalSeconds}"
    )
);

long Number(int index) => long.Parse(args[index], CultureInfo.InvariantCulture);

async Task<(long Calls, TimeSpan Slowest)> CallAsync()
{
    var (calls, slowest) = (0L, TimeSpan.Zero);
    for (; clock.Elapsed < duration; calls++)
    {
        var number = work == "fill" ? Interlocked.Increment(ref next) : Random.Shared.NextInt64(keys);
        if (number >= keys)
            break;
        var key = $"k/{(isOrdered ? (ulong)number : unchecked((ulong)number * 0x9E3779B97F4A7C15)):x16}";
        var value = new byte[100];
        Random.Shared.NextBytes(value);
        var began = clock.Elapsed;
        var answer = await (work == "get" ? store.GetAsync(key) : store.PutAsync(key, value));
        if (answer.Result.Version < 1)
            throw new InvalidOperationException($"{key}: {answer.Result}");
        slowest = TimeSpan.FromTicks(Math.Max(slowest.Ticks, (clock.Elapsed - began).Ticks));
    }

    return (calls, slowest);
}
