using System.Text;
using OrleansPbft.Core;
using OrleansPbft.Simulator;
using OrleansPbft.Tests;

namespace OrleansPbft.Services.Tests;

/// <summary>A service restored from another's state equals the other. If that fails, it is unchanged.</summary>
public sealed class RestoreTests
{
    /// <summary>
    /// Random writes, deletions and rollbacks. Whatever the copy had before, it gets the same content, order and
    /// versions, and continues alike.
    /// </summary>
    [Fact]
    public void A_restored_store_behaves_like_the_original()
    {
        for (var seed = 0; seed < 200; seed++)
        {
            var random = new Random(seed);
            var (store, copy) = (new OrderedStore(), new OrderedStore());
            Change(store, random, 100);
            Change(copy, random, random.Next(50));
            if (seed % 2 == 0)
                _ = copy.State.Root;

            Assert.True(copy.Restore(store.State.Copy()));

            Assert.Equal((store.State.Root, store.Revision, store.Count), (copy.State.Root, copy.Revision, copy.Count));
            Assert.Equal(Content(store), Content(copy));
            Change(store, new(seed), 60);
            Change(copy, new(seed), 60);
            Assert.Equal(Content(store), Content(copy));
            Assert.Equal(store.State.Root, copy.State.Root);
        }
    }

    [Fact]
    public void An_invalid_state_is_refused_and_changes_nothing()
    {
        var store = new OrderedStore();
        Change(store, new(1), 50);
        var (root, content) = (store.State.Root, Content(store));

        Assert.False(store.Restore(new())); // there is no revision

        Assert.Equal(root, store.State.Root);
        Assert.Equal(content, Content(store));
        Assert.True(store.Restore(Table(revision: 5, version: 5)));
        Assert.Equal((5, 1), (store.Revision, store.Count));
    }

    [Fact]
    public void A_counter_is_restored_from_its_number_alone()
    {
        var (counter, copy) = (new ServiceUnderTest(new Counter()), new ServiceUnderTest(new Counter()));
        counter.Apply(Counter.Add(42));
        copy.Apply(Counter.Add(7));

        Assert.False(copy.Service.Restore(new()));
        Assert.False(copy.Service.Restore(Table(revision: 1, version: 1))); // has a number, but entries too
        Assert.True(Counter.TryRead(copy.Query(Counter.Add(0)), out var value) && value == 7);
        Assert.True(copy.Service.Restore(counter.Service.State.Copy()));

        Assert.Equal(counter.Service.State.Root, copy.Service.State.Root);
        Assert.True(Counter.TryRead(copy.Apply(Counter.Add(1)), out value) && value == 43);

        Assert.NotEqual(counter.Service.State.Root, copy.Service.State.Root);
    }

    private static StateTable Table(long revision, long version)
    {
        var table = new StateTable();
        table.SetHeader(BitConverter.GetBytes(revision));
        table.Apply(new([1], version, [2]));
        return table;
    }

    private static void Change(OrderedStore store, Random random, int steps)
    {
        for (var i = 0; i < steps; i++)
        {
            var isTaken = random.Next(10) == 0;
            var savepoint = store.Save();
            var key = Encoding.UTF8.GetBytes($"{random.Next(80)}");
            if (random.Next(4) == 0)
                store.Delete(key);
            else
                store.Put(key, new byte[random.Next(700)]);
            if (isTaken)
                store.RollbackTo(savepoint);
        }
    }

    private static string[] Content(OrderedStore store) =>
        [
            .. store
                .Scan(Core.KeyRange.All)
                .Select(static e =>
                    $"{Convert.ToHexString(e.Key.Span)}={e.Version}:{Convert.ToHexString(e.Value.Span)}"
                ),
        ];
}
