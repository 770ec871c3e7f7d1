namespace OrleansPbft.Core.Tests;

/// <summary>The hash table of the state's layers, and the order in which a checkpoint puts their rows.</summary>
public sealed class KeyIndexTests
{
    /// <summary>The hash codes lie around the table's end, so runs wrap around, and many are equal.</summary>
    [Theory]
    [InlineData(3)]
    [InlineData(40)]
    [InlineData(100_000)]
    public void Each_place_is_found_until_it_is_removed(int codes)
    {
        var (random, index) = (new Random(codes), new KeyIndex());
        List<(int Hash, long Place)> expected = [];
        for (var place = 0; place < 1000; place++)
        {
            expected.Add((random.Next(codes) - (codes / 2), place));
            index.Add(expected[^1].Hash, place);
            if (random.Next(5) < 3 && expected[random.Next(expected.Count)] is var removed)
            {
                index.RemoveAt(SlotsOf(removed.Hash).Single(slot => index[slot] == removed.Place));
                expected.Remove(removed);
            }
        }

        Assert.Equal(expected.Count, index.Count);
        Assert.All(expected.GroupBy(static entry => entry.Hash), same =>
            Assert.Equal(
                same.Select(static entry => entry.Place),
                SlotsOf(same.Key).Select(slot => index[slot]).Order()
            )
        );

        IEnumerable<int> SlotsOf(int hash)
        {
            for (var slot = index.Find(hash); slot >= 0; slot = index.Find(hash, after: slot))
                yield return slot;
        }
    }

    [Theory]
    [InlineData(0)]
    [InlineData(7)]
    [InlineData(100)]
    public void A_checkpoint_sorts_keys_that_have_a_common_prefix_and_differ_in_trailing_zeroes(int prefixBytes)
    {
        var random = new Random(prefixBytes);
        var buffer = new StateBuffer(StateSnapshot.Empty([""], new MemoryStateStorage()));
        SortedSet<Row> rows = new(Row.ByKey);
        for (var i = 0; i < 2000; i++)
        {
            Row row = new(
                [.. new byte[prefixBytes], .. random.GetItems<byte>([0, 0, 0, 0, 255], random.Next(20))],
                1,
                []
            );
            rows.Add(row);
            buffer.Tables[0].Apply(row);
        }

        var checkpoint = buffer.TakeSnapshot(new(1), default, default, ProtocolOptions.DefaultRangeBytes);

        Assert.Equal(Row.EncodeAll([.. rows]), Row.EncodeAll(checkpoint.Unsaved!.Value.Changes.Tables[0].Rows));
    }
}
