using OrleansPbft.Core;

namespace OrleansPbft.Services.Tests.Ledger;

public sealed class BlockStreamTests
{
    private const int Block = 8;

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void The_stream_behaves_like_a_list_of_bytes_and_its_table_holds_only_retained_bytes(int seed)
    {
        var (random, table, model) = (new Random(seed), new StateTable(), new List<byte>());
        var stream = new BlockStream(table, id: 7, Block, start: 0, length: 0);
        var start = 0;

        for (var step = 0; step < 1000; step++)
        {
            var from = random.Next(start, model.Count + 1);
            var to = random.Next(from, model.Count + 1);
            switch (random.Next(6))
            {
                case 0:
                    var bytes = new byte[random.Next(3 * Block)];
                    random.NextBytes(bytes);
                    stream.Append(bytes);
                    model.AddRange(bytes);
                    break;
                case 1:
                    stream.Clear(from, to);
                    for (var i = from; i < to; i++)
                        model[i] = 0;
                    break;
                case 2 or 3:
                    Assert.Equal(start + Block <= to, stream.TryDropFirstBlock(to));
                    start += start + Block <= to ? Block : 0;
                    break;
                case 4:
                    stream.Flush();
                    Assert.Equal(model[start..], table.Rows.SelectMany(static row => row.Value.ToArray()));
                    stream = random.Next(2) == 0 ? stream : new(table, id: 7, Block, start, model.Count);
                    break;
                default:
                    Assert.Equal(model[from..to], stream.Read(from, new byte[to - from]).ToArray());
                    break;
            }

            Assert.Equal((start, model.Count), (stream.Start, stream.Length));
        }

        Assert.True(start > 100 * Block);
    }

    [Theory]
    [InlineData(Block - 1, 1)]
    [InlineData(2 * Block, 2)]
    public void The_stream_reads_neither_dropped_bytes_nor_bytes_past_its_end(int offset, int length)
    {
        var stream = new BlockStream(new(), id: 0, Block, start: 0, length: 0);
        stream.Append(new byte[(2 * Block) + 1]);
        Assert.True(stream.TryDropFirstBlock(Block));

        var failure = Assert.ThrowsAny<Exception>(() => stream.Read(offset, new byte[length]));

        Assert.Contains("only retained bytes", failure.Message, StringComparison.Ordinal);
    }
}
