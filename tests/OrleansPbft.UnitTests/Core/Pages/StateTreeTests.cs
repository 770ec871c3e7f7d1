using System.Buffers;
using System.Text;
using OrleansPbft.Tests;

namespace OrleansPbft.Core.Tests;

/// <summary>A tree behaves like a sorted dictionary, stays a B+ tree, and depends only on its content after each batch.</summary>
public sealed class StateTreeTests
{
    private const int LeafBytes = 512;

    private readonly PageStore _pages = new(new MemoryPageStorage(), maxBytes: 4096);
    private readonly SortedDictionary<string, string> _model = new(StringComparer.Ordinal);
    private readonly StateTree _tree = new();
    private StateTree _committed;
    private SequenceNumber _sequence;

    public StateTreeTests() => _committed = new(_pages);

    /// <summary>It grows, shrinks and grows again. Some values are larger than a leaf.</summary>
    [Theory]
    [Trait("Category", "Long")]
    [InlineData(1, 8)]
    [InlineData(2, 60)]
    public void Random_batches_give_the_content_of_the_model(int seed, int batchSize)
    {
        var (random, levels) = (new Random(seed), new HashSet<int>());
        for (var step = 0; step < 4500; step++)
        {
            var key = $"{random.Next(400)}";
            if (random.Next(100) < (step / 1500 == 1 ? 97 : 20))
                Remove(key);
            else
                Set(key, new string('v', random.Next(20) == 0 ? 1000 : random.Next(200)));

            var from = $"{random.Next(400)}";
            Assert.Equal(
                _model.GetValueOrDefault(from),
                _tree.Get(Make.Bytes(from)) is { } found ? Text(found.Value) : null
            );
            if (random.Next(batchSize) > 0)
                continue;

            Assert.Equal(
                _model.SkipWhile(one => string.CompareOrdinal(one.Key, from) < 0).Take(20),
                Content(_tree, from).Take(20)
            );
            Commit();
            if (random.Next(16) < batchSize / 4)
                levels.Add(Check()[0].Level);
        }

        Assert.True(levels.Max() >= 2);
    }

    [Theory]
    [InlineData("ascending", 1)]
    [InlineData("descending", 1)]
    [InlineData("random", 1)]
    [InlineData("random", 200)]
    public void Deletions_in_any_order_leave_the_pages_filled(string order, int batchSize)
    {
        var keys = Enumerable.Range(0, 3000).Select(static i => $"{i:d4}").ToArray();
        Array.ForEach(keys, key => Set(key, "v"));
        Commit();
        var before = Check()[0].Level;
        if (order == "descending")
            Array.Reverse(keys);
        if (order == "random")
            new Random(1).Shuffle(keys);

        foreach (var batch in keys.Where(static key => !key.EndsWith("00", StringComparison.Ordinal)).Chunk(batchSize))
        {
            Array.ForEach(batch, Remove);
            Commit();
        }

        var pages = Check();
        Assert.InRange(pages.Count(static page => page.IsLeaf), 1, _tree.Size / (LeafBytes / 4));
        Assert.InRange(pages[0].Level, 0, before - 1);

        Array.ForEach(keys, Remove);
        Commit();
        Assert.Equal(default, _committed.Reference);
    }

    [Fact]
    public void The_longest_keys_and_the_largest_entries_fit_into_chunks_and_leave_the_tree_flat()
    {
        var options = new ProtocolOptions { Cluster = new(4) };
        for (var i = 0; i < 32; i++)
        {
            Set(
                $"{i:d2}".PadLeft(StateEntry.MaxKeyBytes),
                new('v', i % 8 == 0 ? StateEntry.MaxBytes - StateEntry.MaxKeyBytes : 0)
            );
            Commit();
        }

        var pages = Check();

        Assert.Equal(StateSnapshot.MaxChunkBytes(options), pages.Max(static page => page.Bytes.Length));
        Assert.InRange(pages[0].Level, 1, 5);
        Assert.Throws<ArgumentException>(() => _tree.Set(new byte[StateEntry.MaxKeyBytes + 1], []));
    }

    [Fact]
    public void Changes_that_are_taken_back_or_change_nothing_make_no_page()
    {
        for (var i = 0; i < 100; i++)
            Set($"{i}", "v");
        Commit();
        var root = _committed.Reference;

        Set("1", "v");
        Set("2", "other");
        Set("2", "v");
        Set("new", "v");
        Remove("new");
        Remove("3");
        Set("3", "v");
        Commit();

        Assert.Equal(root, _committed.Reference);
    }

    [Fact]
    public void A_fork_and_an_enumeration_do_not_see_later_changes()
    {
        for (var i = 0; i < 100; i++)
            Set($"{i}", "old");
        Commit();
        Set("uncommitted", "old");
        var (fork, entries, before) = (_tree.Fork(), Content(_tree), _model.ToArray());

        for (var i = 0; i < 100; i++)
            Set($"{i}", "new");
        Commit();

        Assert.Equal(before, Content(fork));
        Assert.Equal(before, entries);
        Assert.True(fork.Remove("5"u8));
        Check();
    }

    /// <summary>The promise of ADR 0053. The replies are equal too.</summary>
    [Fact]
    public void Digests_depend_neither_on_the_cache_nor_on_restarts_nor_on_how_a_service_keeps_its_tree()
    {
        for (var seed = 0; seed < PropertyCheck.Rounds(2); seed++)
        {
            var random = new Random(seed);
            var usual = new StateUnderTest(leafBytes: LeafBytes);
            StateUnderTest[] others =
            [
                new(leafBytes: LeafBytes), // restarts
                new(leafBytes: LeafBytes, cacheBytes: 0), // saves after each batch
                new(leafBytes: LeafBytes, cacheBytes: 20_000),
                new(new RefillingStore(), LeafBytes),
            ];
            foreach (var batch in StateUnderTest.Load(random, 100, keys: 200))
            {
                var replies = usual.Execute(batch);
                Assert.All(others, other => Assert.Equal(replies, other.Execute(batch)));
                if (random.Next(5) > 0)
                    continue;

                var saved = others[0].State.TakeSnapshot();
                others[0] = new(leafBytes: LeafBytes, storage: others[0].Storage);
                Assert.True(others[0].State.Restore(saved));
                Assert.All(others, other => Assert.Equal(usual.Digest, other.Digest));
            }

            Assert.Equal((0, true), (usual.State.Pages.Writes, others[2].State.Pages.Writes > 0));
        }
    }

    /// <summary>So the time to start does not depend on the size of the state.</summary>
    [Fact]
    public void A_restore_reads_only_the_sessions_and_the_roots()
    {
        var state = new StateUnderTest();
        state.Execute(StateUnderTest.Fill(5000));
        var (saved, again) = (state.State.TakeSnapshot(), new StateUnderTest(storage: state.Storage));
        state.Storage.Reads = 0;

        Assert.True(again.State.Restore(saved));

        Assert.InRange(state.Storage.Reads, 2, 8);
    }

    private static string Text(ReadOnlyMemory<byte> bytes) => Encoding.UTF8.GetString(bytes.Span);

    private static IEnumerable<KeyValuePair<string, string>> Content(StateTree tree, string from = "") =>
        tree.From(Make.Bytes(from)).Select(static one => KeyValuePair.Create(Text(one.Key), Text(one.Value)));

    private void Set(string key, string value) => _tree.Set(Make.Bytes(key), Make.Bytes(_model[key] = value));

    private void Remove(string key) => Assert.Equal(_model.Remove(key), _tree.Remove(Make.Bytes(key)));

    private void Commit() => _committed = _committed.Commit(_tree, new(_pages, LeafBytes), _sequence = _sequence.Next);

    /// <summary>Saves the tree, checks its content and its structure, and returns its pages, with the root first.</summary>
    private List<Page> Check()
    {
        _committed.Save();
        List<Page> pages = [];
        Assert.Equal(_model, Content(_tree));
        Assert.Equal((_tree.LongCount, _tree.Size), (_committed.Reference.Count, _committed.Reference.Size));
        Assert.Equal(_model.Sum(static one => PageEntry.HeadBytes + one.Key.Length + one.Value.Length), _tree.Size);
        Assert.True(Visit(_committed.Reference) is { IsLeaf: true } or { Length: > 1 });
        return pages;

        Page Visit(PageReference reference)
        {
            var page = _pages.Find(reference.Id)!;
            pages.Add(page);
            Assert.Equal(reference, page.Reference);
            Assert.True(
                page.IsLeaf
                    ? page.Size <= LeafBytes || page.Length == 1
                    : page.Bytes.Length <= 1 + (2 * LeafBytes) || page.Length < 4
            );
            foreach (var (index, child) in page.References.Select(Visit).Index())
            {
                Assert.Equal((page.Level - 1, Text(page[index].Key)), (child.Level, Text(child[0].Key)));
                Assert.True(child.Sequence <= page.Sequence);
            }

            return page;
        }
    }

    /// <summary>A store that fills a new tree, from the last key to the first, whenever it is asked for its state.</summary>
    private sealed class RefillingStore : IStateMachine
    {
        private readonly KeyValueStore _store = new();

        public string Name => _store.Name;

        public StateTree State
        {
            get
            {
                var tree = new StateTree();
                tree.SetHeader(_store.State.Header);
                foreach (var entry in _store.State.Entries.Reverse())
                    tree.Set(entry);
                return tree;
            }
        }

        public void Apply(ReadOnlySpan<byte> operation, in OperationContext context, IBufferWriter<byte> result) =>
            _store.Apply(operation, context, result);

        public void Query(ReadOnlySpan<byte> operation, IBufferWriter<byte> result) => _store.Query(operation, result);

        public bool Restore(StateTree state) => _store.Restore(state);
    }
}
