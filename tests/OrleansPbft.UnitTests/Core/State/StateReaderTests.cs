using System.Collections.Immutable;
using OrleansPbft.Cryptography;
using OrleansPbft.Tests;

namespace OrleansPbft.Core.Tests;

/// <summary>A state that was written chunk by chunk is rebuilt from these chunks, and only from them.</summary>
public sealed class StateReaderTests
{
    [Theory]
    [InlineData(0, 1)]
    [InlineData(7, 64)]
    [InlineData(3000, 2000)]
    [InlineData(3000, 64 << 10)]
    [InlineData(40, 100)] // every entry is larger than a chunk
    public void A_snapshot_is_rebuilt_from_its_chunks(int keys, int maxBytes)
    {
        var snapshot = Snapshot(keys);

        Chunk[] chunks = [.. snapshot.ReadAll(maxBytes)];
        var built = Build(chunks, snapshot)!;

        Assert.Equal((snapshot.Sequence, snapshot.Digest, snapshot.Bytes), (built.Sequence, built.Digest, built.Bytes));
        Assert.All(chunks, chunk =>
            Assert.True(chunk.Bytes.Length <= maxBytes || chunk.Id.IsHeader || chunk.Id.Depth == PageId.EntryDepth)
        );
        Assert.Equal(chunks.Select(Describe), built.ReadAll(maxBytes).Select(Describe));
        var again = new StateUnderTest();
        Assert.True(again.State.RestoreSnapshot(built));
        Assert.Equal((snapshot.Digest, snapshot.Sequence), (again.Digest, again.State.LastExecuted));
    }

    [Fact]
    public void A_snapshot_is_not_built_from_missing_changed_or_repeated_chunks()
    {
        var snapshot = Snapshot(200);
        var chunks = snapshot.ReadAll(1000).ToImmutableArray();
        Assert.True(chunks.Length > 10);
        for (var i = 0; i < chunks.Length; i++)
        {
            Assert.Null(Build(chunks.RemoveAt(i), snapshot));
            foreach (
                var at in PropertyCheck.Cases(
                    Enumerable.Range(0, chunks[i].Bytes.Length / 37).Select(static k => 37 * k)
                )
            )
            {
                var bytes = chunks[i].Bytes.ToArray();
                bytes[at] ^= 0x10;
                if (Build(chunks.SetItem(i, new(chunks[i].Id, bytes)), snapshot) is not { } built)
                    continue;
                // Agreed time changed, which only the digest covers.
                Assert.False(new StateUnderTest().State.RestoreSnapshot(built));
            }
        }

        Assert.Null(Build([.. chunks, chunks[0]], snapshot));
        Assert.Null(Build([.. chunks, chunks[^1]], snapshot));
        Assert.Null(Build([.. chunks[..^2], chunks[^1], chunks[^2]], snapshot));
        Assert.Null(Build([], snapshot));
    }

    [Fact]
    public void Leaves_are_returned_before_the_later_chunks_are_read()
    {
        var read = 0;
        using var reader = new StateReader(
            Snapshot(200)
                .ReadAll(1000)
                .Select(chunk =>
                {
                    read++;
                    return chunk;
                })
        );

        int[] readAtLeaf = [.. reader.ReadLeaves().Where(static one => one.Tree == 1).Select(_ => read)];

        Assert.Equal(200, readAtLeaf.Length);
        Assert.All(readAtLeaf.CountBy(static chunks => chunks), static one => Assert.InRange(one.Value, 1, 5));
    }

    [Fact]
    public void A_state_of_another_cluster_is_not_restored()
    {
        var snapshot = Snapshot(20);
        var another = new ReplicatedState(StateUnderTest.Options, new(43), new Services.KeyValueStore());

        Assert.False(another.RestoreSnapshot(Build([.. snapshot.ReadAll()], snapshot)!));
        Assert.Equal(SequenceNumber.Zero, another.LastExecuted);
    }

    [Fact]
    public void A_state_of_another_service_is_not_restored()
    {
        var snapshot = Snapshot(20);
        var another = new ReplicatedState(StateUnderTest.Options, new(42), new Renamed());

        Assert.False(another.RestoreSnapshot(Build([.. snapshot.ReadAll()], snapshot)!));
        Assert.Equal(SequenceNumber.Zero, another.LastExecuted);
    }

    [Fact]
    public void The_trees_of_several_services_are_built_again()
    {
        StateTree[] trees = [new(), new(), new()];
        for (var i = 1; i < trees.Length; i++)
        {
            trees[i].SetHeader([(byte)i]);
            for (var key = 0; key < 100; key++)
                trees[i].Set(BitConverter.GetBytes(key), [(byte)i]);
        }

        var header = new StateHeader(
            new(7),
            [.. trees.Select(static (tree, i) => StateHeader.Tree.Of(i == 0 ? "" : $"Service{i}/1", tree))]
        );
        var snapshot = new StateSnapshot(
            new(8),
            header.ComputeDigest(Make.Digest("configuration"), new(8)),
            header,
            trees
        );

        var built = Build([.. snapshot.ReadAll(1000)], snapshot)!;

        Assert.Equal(["", "Service1/1", "Service2/1"], built.Header.Trees.Select(static tree => tree.Name));
        Assert.Equal(snapshot.Digest, built.Header.ComputeDigest(Make.Digest("configuration"), new(8)));
        Assert.Equal([0, 1, 2], built.Trees.Select(static tree => tree.Find(BitConverter.GetBytes(99))?.Value[0] ?? 0));
    }

    private static StateSnapshot Snapshot(int keys)
    {
        var state = new StateUnderTest();
        state.Execute(StateUnderTest.Fill(keys, valueBytes: 200));
        return state.State.TakeSnapshot();
    }

    private static StateSnapshot? Build(IEnumerable<Chunk> chunks, StateSnapshot of)
    {
        try
        {
            using var reader = new StateReader(chunks);
            return reader.ToSnapshot(new(of.Sequence, of.Digest));
        }
        catch (InvalidDataException)
        {
            return null;
        }
    }

    /// <summary>A service with the same states as the key-value store.</summary>
    private sealed class Renamed : IStateMachine
    {
        private readonly Services.KeyValueStore _store = new();

        public string Name => "KeyValueStore/2";

        public StateTree State => _store.State;

        public void Apply(
            ReadOnlySpan<byte> operation,
            in OperationContext context,
            System.Buffers.IBufferWriter<byte> result
        ) => _store.Apply(operation, context, result);

        public void Query(ReadOnlySpan<byte> operation, System.Buffers.IBufferWriter<byte> result) =>
            _store.Query(operation, result);

        public bool Restore(StateTree state) => _store.Restore(state);
    }

    private static string Describe(Chunk chunk) => $"{chunk.Id} {Convert.ToHexString(chunk.Bytes.Span)}";
}
