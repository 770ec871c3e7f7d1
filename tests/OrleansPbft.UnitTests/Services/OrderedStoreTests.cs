using System.Text;
using OrleansPbft.Core;
using OrleansPbft.Tests;

namespace OrleansPbft.Services.Tests;

/// <summary>Tests a store's content and its root digest through writes, transactions and restores.</summary>
public sealed class OrderedStoreTests
{
    private readonly OrderedStore _store = new();

    [Fact]
    public void A_root_asked_for_twice_is_the_same()
    {
        Put(_store, "a", "1");

        Assert.Equal(_store.State.Root, _store.State.Root);
    }

    [Fact]
    public void Every_write_changes_the_root()
    {
        var roots = new HashSet<Digest> { _store.State.Root };

        Put(_store, "a", "1");
        Assert.True(roots.Add(_store.State.Root));
        Put(_store, "a", "2");
        Assert.True(roots.Add(_store.State.Root));
        Put(_store, "a", "2"); // the same value, but another version
        Assert.True(roots.Add(_store.State.Root));
        Delete(_store, "a");
        Assert.True(roots.Add(_store.State.Root));
        Put(_store, "a", "2");
        Assert.True(roots.Add(_store.State.Root));
    }

    /// <summary>
    /// A root may be computed after the write, after the deletion, after both or never. What follows must be the same.
    /// </summary>
    [Theory]
    [InlineData(false, false)]
    [InlineData(false, true)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public void An_entry_deleted_and_written_again_is_there_once(bool rootBefore, bool rootBetween)
    {
        Put(_store, "a", "1");
        if (rootBefore)
            _ = _store.State.Root;
        Assert.Equal(1, Delete(_store, "a"));
        Assert.Null(_store.Find("a"u8));
        Assert.Null(Delete(_store, "a"));
        Assert.Empty(_store.Scan(KeyRange.All));
        if (rootBetween)
            _ = _store.State.Root;
        Put(_store, "a", "2");

        var twin = new OrderedStore();
        Put(twin, "b", "1");
        Delete(twin, "b");
        Put(twin, "a", "2");
        Assert.Equal(("2", 3), (Text(_store.Find("a"u8)), _store.Find("a"u8)!.Value.Version));
        Assert.Equal(1, _store.Count);
        Assert.Equal(twin.State.Root, _store.State.Root);
        Assert.Single(_store.Scan(KeyRange.All));
    }

    /// <summary>
    /// After everything is deleted, nothing is left. The store equals one that never had those keys, at the same
    /// revision.
    /// </summary>
    [Fact]
    public void Equal_content_at_equal_revisions_has_equal_roots_whatever_the_history()
    {
        var twin = new OrderedStore();
        for (var i = 0; i < 300; i++)
        {
            Put(_store, $"old {i}", "x");
            Put(twin, $"other {i}", "y");
        }

        _ = _store.State.Root;
        for (var i = 0; i < 300; i++)
        {
            Delete(_store, $"old {i}");
            Delete(twin, $"other {i}");
        }

        Assert.Equal((0, 600), (_store.Count, _store.Revision));
        Assert.Equal(twin.State.Root, _store.State.Root);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_rollback_undoes_the_whole_transaction(bool rootWithin)
    {
        Put(_store, "kept", "1");
        Put(_store, "gone", "1");
        var root = _store.State.Root;

        var savepoint = _store.Save();
        Put(_store, "kept", "2");
        Delete(_store, "gone");
        Put(_store, "gone", "3");
        Delete(_store, "gone");
        Put(_store, "new", "1");
        if (rootWithin)
            Assert.NotEqual(root, _store.State.Root);
        Put(_store, "kept", "4");
        Delete(_store, "new");
        Delete(_store, "kept");
        _store.RollbackTo(savepoint);

        Assert.Equal(root, _store.State.Root);
        Assert.Equal(["gone 1 2", "kept 1 1"], Content(_store));
        Put(_store, "new", "1");
        Assert.Equal(3, _store.Find("new"u8)!.Value.Version);
    }

    /// <summary>
    /// A root within a transaction must not forget a deleted entry, because a rollback brings the entry back.
    /// </summary>
    [Fact]
    public void A_deletion_can_be_rolled_back_after_a_root_included_it()
    {
        Put(_store, "a", "1");
        var root = _store.State.Root;
        var savepoint = _store.Save();
        Delete(_store, "a");
        _ = _store.State.Root;
        _store.RollbackTo(savepoint);
        Assert.Equal(root, _store.State.Root);

        Delete(_store, "a");
        Put(_store, "a", "2");

        Assert.Equal(["a 2 3"], Content(_store));
    }

    /// <summary>
    /// One store computes its root at random moments, the other only at the end. The histories have transactions, with
    /// 100 seeds.
    /// </summary>
    [Fact]
    public void Computing_a_root_does_not_change_later_roots()
    {
        var rolledBack = 0;
        for (var seed = 0; seed < 100; seed++)
        {
            var random = new Random(seed);
            var eager = new OrderedStore();
            var lazy = new OrderedStore();
            var model = new SortedDictionary<string, string>(StringComparer.Ordinal);
            for (var transaction = 0; transaction < 60; transaction++)
            {
                var eagerStart = eager.Save();
                var lazyStart = lazy.Save();
                var next = new SortedDictionary<string, string>(model, StringComparer.Ordinal);
                for (var step = random.Next(6); step > 0; step--)
                {
                    var key = $"k{random.Next(12)}";
                    if (random.Next(3) == 0)
                    {
                        Assert.Equal(Delete(eager, key), Delete(lazy, key));
                        next.Remove(key);
                    }
                    else
                    {
                        next[key] = random.Next(3).ToString();
                        Put(eager, key, next[key]);
                        Put(lazy, key, next[key]);
                    }

                    if (random.Next(3) == 0)
                        _ = eager.State.Root;
                }

                if (random.Next(3) == 0)
                {
                    eager.RollbackTo(eagerStart);
                    lazy.RollbackTo(lazyStart);
                    rolledBack++;
                }
                else
                {
                    model = next;
                }

                if (random.Next(3) == 0)
                    _ = eager.State.Root;
            }

            Assert.Equal(Content(lazy), Content(eager));
            Assert.Equal(
                model.Select(e => $"{e.Key} {e.Value}"),
                Content(eager).Select(line => line[..line.LastIndexOf(' ')])
            );
            Assert.Equal(model.Count, eager.Count);
            Assert.Equal(lazy.State.Root, eager.State.Root);
        }

        Assert.True(rolledBack > 1000);
    }

    /// <summary>Keys of odd and even lengths, prefixes of each other, and keys of zeroes are all different.</summary>
    [Fact]
    public void Keys_are_compared_byte_by_byte()
    {
        byte[][] keys =
        [
            [0],
            [0, 0],
            [0, 0, 0],
            [1],
            [1, 0],
            [0, 1],
            [255],
            [255, 255, 255],
        ];
        foreach (var key in keys)
            _store.Put(key, key);

        Assert.Equal(keys.Length, _store.Count);
        foreach (var key in keys)
            Assert.Equal(key, _store.Find(key)!.Value.Value.ToArray());
        Assert.Null(_store.Find([1, 1]));
        Assert.Equal(
            ["00", "0000", "000000", "0001", "01", "0100", "FF", "FFFFFF"],
            _store.Scan(KeyRange.All).Select(e => Convert.ToHexString(e.Key.Span))
        );
    }

    [Fact]
    public void A_prefix_is_hidden_at_once_and_deleted_in_bounded_steps()
    {
        for (var i = 0; i < 2000; i++)
            Put(_store, $"queue/{i}", "v");
        Put(_store, "queue", "before");
        Put(_store, "queue0", "after");
        _store.DeletePrefix("queue/1"u8);
        _store.BytesVisited = 0;

        _store.DeletePrefix("queue/"u8);

        Assert.Equal(["queue before 2001", "queue0 after 2002"], Content(_store));
        Assert.Equal(
            ["after", "before"],
            _store.Scan(KeyRange.All, isDescending: true).Select(static row => Text(row))
        );
        Assert.Equal((null, null), (_store.Find("queue/2"u8), Delete(_store, "queue/15")));
        Assert.InRange(_store.BytesVisited, 1, 20 * Work.SeekBytes);
        Assert.Throws<InvalidOperationException>(() => Put(_store, "queue/new", "v"));
        var restored = new OrderedStore();
        Assert.True(restored.Restore(_store.State.Copy()));
        for (var steps = 0; restored.Count > 2; steps++)
        {
            var before = restored.Count;
            Assert.Equal(Content(_store), Content(restored));
            restored.Purge();
            Assert.InRange(before - restored.Count, 1, 1000);
        }

        Put(restored, "queue/new", "v");
        Assert.Equal(3, Content(restored).Length);
    }

    [Fact]
    public void Exactly_the_keys_with_a_hidden_prefix_are_hidden_whatever_was_looked_up_before()
    {
        var random = new Random(1);
        string[] keys = [.. Enumerable.Range(0, 64).Select(static number => $"{number:b6}")];
        Array.ForEach(keys, key => Put(_store, key, "v"));

        for (var round = 0; round < 50; round++)
        {
            var visible = keys.ToHashSet();
            var savepoint = _store.Save();
            for (var step = 0; step < 6; step++)
            {
                random.Shuffle(keys);
                var prefix = keys[0][..random.Next(1, 7)];
                _store.DeletePrefix(Encoding.UTF8.GetBytes(prefix));
                visible.RemoveWhere(key => key.StartsWith(prefix, StringComparison.Ordinal));
                Assert.Equal(
                    keys.Where(visible.Contains),
                    keys.Where(key => _store.Find(Encoding.UTF8.GetBytes(key)) is not null)
                );
            }

            _store.RollbackTo(savepoint);
        }
    }

    [Fact]
    public void Hiding_a_prefix_is_rolled_back_with_its_transaction()
    {
        Put(_store, "a/1", "v");
        var before = _store.State.Root;

        var savepoint = _store.Save();
        _store.DeletePrefix("a/"u8);
        _store.RollbackTo(savepoint);
        _store.Purge();

        Assert.Equal(before, _store.State.Root);
        Assert.NotNull(_store.Find("a/1"u8));
    }

    private static void Put(OrderedStore store, string key, string value) =>
        store.Put(Encoding.UTF8.GetBytes(key), Encoding.UTF8.GetBytes(value));

    private static long? Delete(OrderedStore store, string key) => store.Delete(Encoding.UTF8.GetBytes(key));

    private static string Text(Row? entry) => Encoding.UTF8.GetString(entry!.Value.Value.Span);

    private static string[] Content(OrderedStore store) =>
        [.. store.Scan(KeyRange.All).Select(e => $"{Encoding.UTF8.GetString(e.Key.Span)} {Text(e)} {e.Version}")];
}
