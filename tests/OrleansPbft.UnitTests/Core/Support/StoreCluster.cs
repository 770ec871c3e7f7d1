using System.Text;
using OrleansPbft.Services;

namespace OrleansPbft.Core.Tests;

/// <summary>
/// Four replicas of a key-value store with tiny ranges and a checkpoint interval of 4. A test can inspect and damage
/// their disks.
/// </summary>
internal sealed class StoreCluster
{
    /// <summary>The table of the store.</summary>
    public const byte Table = 2;

    private long _number;

    /// <param name="createStore">Makes a replica's store.</param>
    /// <param name="cacheBytes">The size of each cache. Without one, every row is read from the disk.</param>
    public StoreCluster(
        Func<IReplicatedService>? createStore = null,
        long cacheBytes = 0,
        int logWindow = 8,
        int rangeBytes = 2048
    ) =>
        Replicas = new(
            configure: options =>
                options with
                {
                    RangeBytes = rangeBytes,
                    ChunkBytes = 8192,
                    LogWindow = logWindow,
                    SessionWindow = 4,
                    PrimaryTerm = TimeSpan.FromDays(1),
                },
            createSecond: _ => createStore?.Invoke() ?? new KeyValueStore(),
            createStorage: i => (Disks[i], cacheBytes)
        );

    public TestStorage[] Disks { get; } = [new(), new(), new(), new()];

    public ClusterUnderTest Replicas { get; }

    /// <summary>True if the journals save every stable checkpoint.</summary>
    public bool Saves { get; set; } = true;

    public static string Key(int number) => $"key/{number:d4}";

    public static byte[] Put(int key, int valueBytes = 20) => KeyValueOperation.Put(Key(key), new byte[valueBytes]);

    public static ReadOnlyMemory<byte> ForStore(byte[] operation) =>
        ServiceAddress.Add(operation, service: 1, services: 2);

    /// <summary>Makes reads of a key fail at a replica.</summary>
    public void MakeUnreadable(int replica, int key) =>
        Disks[replica].MakeUnreadable(Table, Encoding.UTF8.GetBytes(Key(key)));

    public StateSnapshot StableAt(int replica) => Replicas[replica].Replica.StableState!;

    /// <summary>Has one request ordered. No time passes.</summary>
    public Request Submit(params byte[][] operations)
    {
        var request = new Request(
            Make.Id(++_number),
            [.. operations.Select(ForStore)],
            Make.Bytes($"request {_number}")
        );
        Replicas.Submit(request);
        for (var i = 0; i < Disks.Length && Saves; i++)
        {
            if (Replicas[i].Replica.StableState is { } state)
                Replicas.Give(i, Input.StateSaved(state.Sequence));
        }

        return request;
    }

    /// <summary>Writes the keys from 0 on, in a multiple of four batches.</summary>
    public StoreCluster Fill(int keys, int valueBytes = 20)
    {
        foreach (var batch in Enumerable.Range(0, keys).Chunk(Math.Min(50, keys / 4)))
            Submit([.. batch.Select(key => Put(key, valueBytes))]);

        Assert.Equal(Replicas[0].Replica.LastExecuted, StableAt(0).Sequence);
        return this;
    }

    /// <summary>Writes one of the first keys every 10 ms.</summary>
    public void Overwrite(int times, int keys)
    {
        for (var i = 0; i < times; i++)
        {
            Submit(Put((int)(_number * 7 % keys)));
            Replicas.Pass(TimeSpan.FromMilliseconds(10), step: TimeSpan.FromMilliseconds(10));
        }
    }

    /// <summary>Lets time pass until a replica has repaired its state. Returns how many chunks it has fetched for that.</summary>
    public long AwaitRepair(int replica)
    {
        Assert.True(
            Replicas.Pass(TimeSpan.FromSeconds(30), () =>
                Replicas.Events(replica, ProtocolEventKind.StateRepaired).Any()
            ),
            Replicas.ToString()
        );
        return Replicas.Events(replica, ProtocolEventKind.StateRepaired).Sum(static repair => repair.FetchedChunks);
    }

    public void AssertAllEqual() => Replicas.AssertAllAt(Replicas[0].Replica.LastExecuted.Value, 0, 1, 2, 3);
}
