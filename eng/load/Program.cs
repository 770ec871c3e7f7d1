// Calls a key-value store as an application would: one client object, many callers, values of 100 bytes.
//
//   Load FOLDER|SILO|ETCD_ENDPOINT,ETCD_ENDPOINT... random|ordered
//
// Each line of its input is one measurement:
//
//   CALLERS fill FROM TO
//   CALLERS bulk FROM TO        the same in bundles, which costs the client less. Not for etcd
//   CALLERS put|get KEYS SECONDS [SECONDS BEFORE THAT, WHICH DO NOT COUNT]
//
// For each it prints the calls a second, and then in seconds the median call, the 99th percentile and the slowest one.
// Any call that fails ends it.
using System.Diagnostics;
using System.Globalization;
using dotnet_etcd;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using OrleansPbft;

const int BundleSize = 1000;
var (put, get, putAll) = args[0].Contains(',') ? ConnectToEtcd(args[0]) : await ConnectAsync(args[0]);
await put("connected", []);
while (await Console.In.ReadLineAsync() is { } line)
{
    var words = line.Split(' ');
    var (callers, work, isFill) = ((int)Number(0), words[1], words[1] is "fill" or "bulk");
    var size = work == "bulk" ? BundleSize : 1;
    var (next, keys) = isFill ? (Number(2), Number(3)) : (0, Number(2));
    var (from, until) = isFill ? (0, long.MaxValue) : (Number(4), Number(4) + Number(3));

    var clock = Stopwatch.StartNew();
    var all = await Task.WhenAll(Enumerable.Range(0, callers).Select(_ => Task.Run(CallAsync)));
    var seconds = clock.Elapsed.TotalSeconds - from;
    float[] times = [.. all.SelectMany(static own => own)];
    Array.Sort(times);
    Console.WriteLine(FormattableString.Invariant($"{times.Length / seconds * size} {At(0.5)} {At(0.99)} {At(1)}"));

    long Number(int index) => index < words.Length ? long.Parse(words[index], CultureInfo.InvariantCulture) : 0;

    float At(double quantile) => times[(int)(quantile * (times.Length - 1))];

    async Task<List<float>> CallAsync()
    {
        List<float> own = [];
        while (clock.Elapsed.TotalSeconds < until)
        {
            var began = clock.Elapsed.TotalSeconds;
            var number = isFill ? Interlocked.Add(ref next, size) - size : Random.Shared.NextInt64(keys);
            if (number >= keys)
                break;
            var call = work switch
            {
                "get" => get(KeyOf(number)),
                "bulk" => putAll(
                    Enumerable.Range(0, (int)Math.Min(size, keys - number)).Select(i => KeyOf(number + i))
                ),
                _ => put(KeyOf(number), RandomValue()),
            };
            if (!await call)
                throw new InvalidOperationException($"{KeyOf(number)} is missing.");
            var ended = clock.Elapsed.TotalSeconds;
            if (ended >= from)
                own.Add((float)(ended - began));
        }

        return own;
    }
}

string KeyOf(long number) =>
    $"k/{(args[1] == "ordered" ? (ulong)number : unchecked((ulong)number * 0x9E3779B97F4A7C15)):x16}";

static byte[] RandomValue()
{
    var value = new byte[100];
    Random.Shared.NextBytes(value);
    return value;
}

static async Task<Store> ConnectAsync(string where)
{
    var client = await PbftClient.ConnectAsync(where, new() { RequestTimeout = TimeSpan.FromMinutes(2) });
    var store = new KeyValueClient(client);
    return new(
        async (key, value) => (await store.PutAsync(key, value)).Result.Version > 0,
        async key => (await store.GetAsync(key)).Result.Version > 0,
        async keys =>
        {
            var outcome = await client.SubmitAsync([.. keys.Select(key => KeyValueOperation.Put(key, RandomValue()))]);
            return KeyValueAnswer.Of(outcome, outcome.Results.Length - 1).Result.Version > 0;
        }
    );
}

static Store ConnectToEtcd(string endpoints)
{
    var etcd = new EtcdClient(endpoints, configureChannelOptions: static channel =>
        channel.Credentials = ChannelCredentials.Insecure
    );
    return new(
        async (key, value) =>
        {
            var request = new PutRequest { Key = ByteString.CopyFromUtf8(key), Value = ByteString.CopyFrom(value) };
            return (await etcd.PutAsync(request)).Header.Revision > 0;
        },
        async key => (await etcd.GetAsync(key)).Count > 0,
        static _ => throw new NotSupportedException("etcd has no bundles of this size.")
    );
}

/// <summary>Each call says whether the key has a value. Reads are linearizable.</summary>
internal sealed record Store(
    Func<string, byte[], Task<bool>> Put,
    Func<string, Task<bool>> Get,
    Func<IEnumerable<string>, Task<bool>> PutAll
);
