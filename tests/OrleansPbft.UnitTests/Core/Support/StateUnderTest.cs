using System.Collections.Immutable;
using OrleansPbft.Services;

namespace OrleansPbft.Core.Tests;

/// <summary>
/// A replicated key-value store that executes requests without a protocol around it. It has room for few sessions and
/// few of their results.
/// </summary>
internal sealed class StateUnderTest
{
    public static readonly ProtocolOptions Options = new()
    {
        Cluster = new(4),
        CheckpointInterval = 1,
        MaxSessions = 12,
        SessionWindow = 4,
        MaxResultBytes = 16 << 10,
        MaxSessionReplyBytes = 24 << 10,
        MaxOperationsPerRequest = 100,
    };

    private readonly EffectBuffer _output = new();

    public StateUnderTest(
        IReplicatedService? service = null,
        int rangeBytes = ProtocolOptions.DefaultRangeBytes,
        long cacheBytes = ReplicatedState.DefaultCacheBytes,
        TestStorage? storage = null,
        int checkpointInterval = 1,
        int minHistoryBytes = ProtocolOptions.DefaultMinHistoryBytes
    )
    {
        Storage = storage ?? new();
        State = new(
            Options with
            {
                RangeBytes = rangeBytes,
                CheckpointInterval = checkpointInterval,
                MinHistoryBytes = minHistoryBytes,
            },
            new(42),
            Storage,
            cacheBytes,
            service ?? new KeyValueStore()
        );
    }

    public TestStorage Storage { get; }

    public ReplicatedState State { get; }

    /// <summary>True if each checkpoint is saved, as if it had been certified.</summary>
    public bool Saves { get; set; } = true;

    public Digest Digest => State.ComputeDigest();

    /// <summary>Executes a batch and returns what was replied, as text.</summary>
    public IReadOnlyList<string> Execute(Batch batch)
    {
        _output.Clear();
        State.Execute(State.LastExecuted.Next, batch, View.Initial, new(0), _output);
        if (Saves && !State.IsLost && State.Checkpoint.Sequence == State.LastExecuted)
            Assert.True(State.Store.Save(State.Checkpoint));
        return [.. _output.Effects.ToArray().Select(static effect => Describe(effect.ReplyMessage))];
    }

    public void Execute(IEnumerable<Batch> batches)
    {
        foreach (var batch in batches)
            Execute(batch);
    }

    /// <summary>
    /// Batches of every kind of request: sessions that begin, expire and find no room, windows that move, repeats,
    /// entries written and deleted.
    /// </summary>
    /// <param name="random">Draws them.</param>
    /// <param name="batches">How many.</param>
    /// <param name="keys">How many keys they use.</param>
    /// <param name="from">How many batches of a load there were before. This one goes on with their sessions.</param>
    public static IReadOnlyList<Batch> Load(Random random, int batches, int keys, int from = 0)
    {
        return
        [
            .. Enumerable
                .Range(from, batches)
                .Select(i =>
                    Make.Batch(
                        TimeOf(i),
                        [.. Enumerable.Range(0, random.Next(4)).Select(_ => Request(random, keys, i))]
                    )
                ),
        ];
    }

    /// <summary>One session, and <paramref name="keys"/> entries written through it.</summary>
    public static IReadOnlyList<Batch> Fill(int keys, int valueBytes = 16) =>
        [
            Make.Batch(Make.Noon, Make.Ping()),
            .. Enumerable
                .Range(0, keys)
                .Chunk(100)
                .Select(
                    (chunk, i) =>
                        Make.Batch(
                            Make.Noon,
                            Write(
                                i + 1,
                                [.. chunk.Select(key => KeyValueOperation.Put(Key(key), new byte[valueBytes]))]
                            )
                        )
                ),
        ];

    /// <summary>
    /// A batch with one request in the session of <see cref="Fill"/>, which increments the given keys.
    /// </summary>
    public static Batch Count(long number, params int[] keys) =>
        Make.Batch(
            Make.Noon,
            Write(number, [.. keys.Select(static key => KeyValueOperation.Increment("counter/" + Key(key)))])
        );

    /// <summary>A request in the session of <see cref="Fill"/>.</summary>
    public static Request Write(long number, params byte[][] operations) =>
        new(Make.Id(number), [.. operations.Select(static o => (ReadOnlyMemory<byte>)o)], default);

    public static string Key(int number) => $"key/{number}";

    private static Instant TimeOf(int batch) => Make.Noon.Plus(TimeSpan.FromSeconds(batch));

    private static Request Request(Random random, int keys, int batch)
    {
        var session = SessionId.Create(TimeOf((batch / 32 * 32) + (random.Next(3) * 32)), random.Next(2));
        var operations = Enumerable
            .Range(0, 1 + random.Next(12))
            .Select(_ => Operation(random, keys))
            .ToImmutableArray();
        return new(
            new(Make.Client(1 + random.Next(2)), session, 1 + (batch % 32 / 8) + random.Next(5)),
            operations,
            default
        );
    }

    private static ReadOnlyMemory<byte> Operation(Random random, int keys)
    {
        var key = Key(random.Next(keys));
        var value = new byte[random.Next(8) == 0 ? random.Next(3000) : random.Next(20)];
        random.NextBytes(value);
        return random.Next(8) switch
        {
            0 => KeyValueOperation.Delete(key),
            1 => KeyValueOperation.Get(key),
            2 => KeyValueOperation.Increment(key),
            3 => KeyValueOperation.Range("key/1", limit: 20),
            _ => KeyValueOperation.Put(key, value),
        };
    }

    private static string Describe(Reply reply) =>
        $"{reply.Request} {reply.Sequence} {reply.Status} {Convert.ToHexString(reply.Results.Span)}";
}
