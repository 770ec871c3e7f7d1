using System.Text;

namespace OrleansPbft.Core.Tests;

/// <summary>Four replicas of a key-value store with tiny pages, whose disks a test can see and damage. K = 4.</summary>
internal sealed class StoreCluster
{
    private long _number;

    /// <param name="createStore">Makes a replica's store.</param>
    /// <param name="cacheBytes">The size of each cache. Without one, every page but a root is read from the disk.</param>
    /// <param name="logWindow">L.</param>
    public StoreCluster(Func<IStateMachine>? createStore = null, long cacheBytes = 0, int logWindow = 8) =>
        Replicas = new(
            configure: options =>
                options with
                {
                    LeafBytes = 128,
                    LogWindow = logWindow,
                    SessionWindow = 4,
                    PrimaryTerm = TimeSpan.FromDays(1),
                },
            createSecond: _ => createStore?.Invoke() ?? new KeyValueStore(),
            createPages: i => new(Disks[i], cacheBytes)
        );

    public TestStorage[] Disks { get; } = [new(), new(), new(), new()];

    public ClusterUnderTest Replicas { get; }

    /// <summary>True if the journals save every stable checkpoint.</summary>
    public bool Saves { get; set; } = true;

    public static string Key(int number) => $"key/{number:d4}";

    public static byte[] Put(int key, int valueBytes = 20) => KeyValueOperation.Put(Key(key), new byte[valueBytes]);

    public static ReadOnlyMemory<byte> ForStore(byte[] operation) =>
        ServiceAddress.Add(operation, service: 1, services: 2);

    /// <summary>The pages from the root of the store down to the leaf of a key.</summary>
    public static Page[] PathTo(StateSnapshot state, int key)
    {
        var pages = new PageStore(state.Storage);
        List<Page> path = [pages.Load(state.Header.Trees[^1].Root.Id)];
        while (!path[^1].IsLeaf)
            path.Add(path[^1].ChildAt(path[^1].Locate(Encoding.UTF8.GetBytes(Key(key))), pages));

        return [.. path];
    }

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
        return Replicas.Events(replica, ProtocolEventKind.StateRepaired).Sum(static repair => repair.FetchedPages);
    }

    public void AssertAllEqual() => Replicas.AssertAllAt(Replicas[0].Replica.LastExecuted.Value, 0, 1, 2, 3);
}
