using System.Text;
using OrleansPbft.Core;
using OrleansPbft.Core.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>A table that knows where its groups of keys end reads fewer rows, and never overlooks a row.</summary>
public sealed class KeyUpperBoundsTests
{
    private readonly TestStorage _storage = new();
    private readonly StateStore _store;
    private readonly StateBuffer _buffer;

    public KeyUpperBoundsTests()
    {
        _store = new(_storage);
        _buffer = new(StateSnapshot.Empty([""], _storage), cacheBytes: 0);
        Complete(Seal());
    }

    private TableBuffer Table => _buffer.Tables[0];

    [Fact]
    public void Only_the_first_appends_to_a_group_read_from_storage()
    {
        _storage.Reads = 0;

        for (var i = 0; i < 100; i++)
        {
            Table.Apply(new(Encoding.ASCII.GetBytes($"list/{i:000}"), 1, []));
            if (i % 10 == 0)
                Complete(Seal());
        }

        Assert.Equal(KeyUpperBounds.MissesBeforeScan, _storage.Reads);
    }

    [Fact]
    public void Many_small_groups_do_not_displace_a_busy_one()
    {
        const int SmallGroups = 5000;
        _storage.Reads = 0;

        for (var i = 0; i < SmallGroups; i++)
        {
            Table.Apply(new(Encoding.ASCII.GetBytes($"list/{i:0000}"), 1, []));
            Table.Apply(new(Encoding.ASCII.GetBytes($"history/{i}/1"), 1, []));
        }

        Assert.Equal(SmallGroups + KeyUpperBounds.MissesBeforeScan, _storage.Reads);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void Any_writes_near_the_end_of_a_group_are_found_again(int seed)
    {
        string[] groups = ["", "a/", "a/0100/", "a0/", "b//"];
        var random = new Random(seed);
        Dictionary<string, long?> versions = [];
        for (var step = 1; step <= 20_000; step++)
        {
            var name = $"{groups[random.Next(groups.Length)]}{(step / 100) + random.Next(8):0000}";
            var key = Encoding.ASCII.GetBytes(name);

            Assert.Equal(versions.GetValueOrDefault(name), Table.Get(key)?.Version);

            if (random.Next(4) == 0)
            {
                var change = random.Next(3) == 0 ? Row.Removal(key) : new(key, step, []);
                Table.Apply(change);
                versions[name] = change.Result?.Version;
            }

            if (random.Next(20) > 0)
                continue;
            if (_buffer.Sealed is { } builder)
                Complete(builder);
            else
                Seal();
        }

        Assert.True(_store.HasSoundRanges());
    }

    private CheckpointBuilder Seal() =>
        _buffer.Seal(_buffer.Checkpoint.Sequence.Next, default, default, rangeBytes: 1 << 20);

    private void Complete(CheckpointBuilder builder)
    {
        _buffer.MoveTo(builder.Build(_buffer.Checkpoint.Rows));
        Assert.True(_store.Save(_buffer.Checkpoint));
    }
}
