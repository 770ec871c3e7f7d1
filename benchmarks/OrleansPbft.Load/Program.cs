// Calls a key-value store as an application would: many callers share one client object.
//
// OrleansPbft.Benchmarks starts this process with one argument: a client's folder, the address of a silo, or the
// comma-separated endpoints of etcd. Each line of input is a Workload in JSON, and is answered by a line with its
// Measurement. A failed call ends the process.
using System.Text.Json;
using dotnet_etcd;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using OrleansPbft;
using OrleansPbft.Benchmarks;

var target = args[0].Contains(',') ? ConnectToEtcd(args[0]) : await ConnectAsync(args[0]);
await target.Put("connected", []); // opens the connections before anything is measured
while (await Console.In.ReadLineAsync() is { } line)
    Console.WriteLine(JsonSerializer.Serialize(await RunAsync(target, JsonSerializer.Deserialize<Workload>(line)!)));

static async Task<Measurement> RunAsync(Store store, Workload workload)
{
    if (workload.Kind is WorkloadKind.Put or WorkloadKind.Get)
        return await LoadGenerator.RunForAsync(
            workload.Callers,
            workload.Duration,
            _ => CallAsync(Random.Shared.NextInt64(workload.Keys), count: 1),
            workload.WarmUp
        );

    var keysPerCall = workload.Kind == WorkloadKind.BulkFill ? 1000 : 1;
    var calls = (workload.Keys - workload.FirstKey + keysPerCall - 1) / keysPerCall;
    var measured = await LoadGenerator.RepeatAsync(workload.Callers, calls, index =>
    {
        var first = workload.FirstKey + (index * keysPerCall);
        return CallAsync(first, (int)Math.Min(keysPerCall, workload.Keys - first));
    });
    return measured with { Rate = measured.Rate * keysPerCall };

    async Task CallAsync(long first, int count)
    {
        var call = workload.Kind switch
        {
            WorkloadKind.Get => store.Get(KeyOf(first)),
            WorkloadKind.BulkFill => store.PutAll(Enumerable.Range(0, count).Select(offset => KeyOf(first + offset))),
            _ => store.Put(KeyOf(first), RandomValue()),
        };
        if (!await call)
            throw new InvalidOperationException($"{KeyOf(first)} is missing.");
    }

    // Multiplying by 2^64 divided by the golden ratio scatters the numbers without collisions (Fibonacci hashing).
    string KeyOf(long number) =>
        $"k/{(workload.HasOrderedKeys ? (ulong)number : unchecked((ulong)number * 0x9E3779B97F4A7C15)):x16}";
}

static byte[] RandomValue()
{
    var value = new byte[100];
    Random.Shared.NextBytes(value);
    return value;
}

static async Task<Store> ConnectAsync(string where)
{
    var client = await LoadClient.ConnectAsync(where);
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

/// <summary>The operations of the store under load. Each returns whether its key has a value afterwards.</summary>
internal sealed record Store(
    Func<string, byte[], Task<bool>> Put,
    Func<string, Task<bool>> Get,
    Func<IEnumerable<string>, Task<bool>> PutAll
);
