using System.Collections.Immutable;
using OrleansPbft.Services;
using OrleansPbft.Tests;

namespace OrleansPbft.Core.Tests;

/// <summary>A state that was written chunk by chunk is rebuilt from these chunks, and only from them.</summary>
public sealed class StateReaderTests
{
    [Theory]
    [InlineData(0, 2048)]
    [InlineData(3000, 2048)]
    [InlineData(40, 100)] // every entry is larger than a range
    public void A_snapshot_is_rebuilt_from_its_chunks(int keys, int rangeBytes)
    {
        var snapshot = Snapshot(keys, rangeBytes);
        Chunk[] chunks = [.. snapshot.ReadAll()];

        var built = Build(chunks, snapshot)!;

        Assert.Equal(
            (snapshot.Sequence, snapshot.Digest, snapshot.Header.Bytes),
            (built.Sequence, built.Digest, built.Header.Bytes)
        );
        Assert.Equal(chunks.Select(Describe), built.ReadAll().Select(Describe));
        var again = new StateUnderTest();
        Assert.True(again.State.Restore(built));
        Assert.Equal((snapshot.Digest, snapshot.Sequence), (again.Digest, again.State.LastExecuted));
    }

    [Fact]
    public void A_snapshot_is_not_built_from_missing_changed_or_repeated_chunks()
    {
        var snapshot = Snapshot(80);
        var chunks = snapshot.ReadAll().ToImmutableArray();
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
                // The header has changed, which only the digest covers.
                Assert.False(new StateUnderTest().State.Restore(built));
            }
        }

        Assert.Null(Build([.. chunks, chunks[0]], snapshot));
        Assert.Null(Build([.. chunks, chunks[^1]], snapshot));
        Assert.Null(Build([.. chunks[..^2], chunks[^1], chunks[^2]], snapshot));
        Assert.Null(Build([], snapshot));
    }

    [Fact]
    public void Rows_are_returned_before_the_later_chunks_are_read()
    {
        var read = 0;
        using var reader = new StateReader(
            Snapshot(200)
                .ReadAll()
                .Select(chunk =>
                {
                    read++;
                    return chunk;
                })
        );

        int[] readAtRow = [.. reader.ReadEntries().Where(static row => row.Table == 1).Select(_ => read)];

        Assert.Equal(200, readAtRow.Length);
        Assert.All(readAtRow.CountBy(static chunks => chunks), static group => Assert.InRange(group.Value, 1, 9));
    }

    [Fact]
    public void A_state_of_another_cluster_is_not_restored()
    {
        var snapshot = Snapshot(20);
        var another = new ReplicatedState(StateUnderTest.Options, new(43), new KeyValueStore());

        Assert.False(another.Restore(Build([.. snapshot.ReadAll()], snapshot)!));
        Assert.Equal(SequenceNumber.Zero, another.LastExecuted);
    }

    [Fact]
    public void A_state_of_another_service_is_not_restored()
    {
        var snapshot = Snapshot(20);
        var another = new ReplicatedState(StateUnderTest.Options, new(42), new Renamed());

        Assert.False(another.Restore(Build([.. snapshot.ReadAll()], snapshot)!));
        Assert.Equal(SequenceNumber.Zero, another.LastExecuted);
    }

    [Fact]
    public void The_entries_of_each_table_are_read_in_the_order_of_their_keys()
    {
        using var reader = new StateReader(Snapshot(200, rangeBytes: 2000).ReadAll());

        var entries = reader.ReadEntries().ToLookup(static row => row.Table, static row => row.Entry.Key);

        Assert.Equal(3, entries[0].Count()); // one reply for each request
        Assert.Equal(
            Enumerable.Range(0, 200).Select(StateUnderTest.Key).Order(StringComparer.Ordinal),
            entries[1].Select(static key => System.Text.Encoding.UTF8.GetString(key.Span))
        );
    }

    private static StateSnapshot Snapshot(int keys, int rangeBytes = 2048)
    {
        var state = new StateUnderTest(rangeBytes: rangeBytes);
        state.Execute(StateUnderTest.Fill(keys, valueBytes: 200));
        return state.State.TakeSnapshot();
    }

    private static StateSnapshot? Build(IEnumerable<Chunk> chunks, StateSnapshot of)
    {
        try
        {
            using var reader = new StateReader(chunks);
            return reader.CopyTo(new MemoryStateStorage(), new(of.Sequence, of.Digest));
        }
        catch (InvalidDataException)
        {
            return null;
        }
    }

    /// <summary>A service with the same states as the key-value store.</summary>
    private sealed class Renamed : IStateMachine
    {
        private readonly KeyValueStore _store = new();

        public string Name => "KeyValueStore/2";

        public StateTable State => _store.State;

        public void Apply(
            ReadOnlySpan<byte> operation,
            in OperationContext context,
            System.Buffers.IBufferWriter<byte> result
        ) => _store.Apply(operation, context, result);

        public void Query(ReadOnlySpan<byte> operation, System.Buffers.IBufferWriter<byte> result) =>
            _store.Query(operation, result);

        public bool Restore(StateTable state) => _store.Restore(state);
    }

    private static string Describe(Chunk chunk) => $"{chunk.Id} {Convert.ToHexString(chunk.Bytes.Span)}";
}
