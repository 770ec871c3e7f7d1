using OrleansPbft.ClientConsole.Bench;

namespace OrleansPbft.ClientConsole.Tests.Bench;

public sealed class OperationSourceTests
{
    [Fact]
    public void The_seed_and_the_client_determine_which_operations_are_drawn()
    {
        var options = new BenchOptions { Bundle = 20, Reads = 50 };

        Assert.Equal(Draw(options, 3), Draw(options, 3));
        Assert.NotEqual(Draw(options, 3), Draw(options, 4));
        Assert.NotEqual(Draw(options, 3), Draw(options with { Seed = 2 }, 3));
    }

    [Theory]
    [InlineData(0, 0, 0)]
    [InlineData(100, 1000, 1000)]
    [InlineData(30, 250, 350)]
    public void The_share_of_reads_is_as_configured_and_reads_are_counted(int percent, int least, int most)
    {
        var source = new OperationSource(
            new()
            {
                Bundle = 1000,
                Reads = percent,
                Ordered = true,
            },
            0
        );

        var bundle = source.Next();

        Assert.InRange(source.ReadsInBundle, least, most);
        Assert.Equal(
            source.ReadsInBundle,
            bundle.Count(static operation => operation.Span[0] == KeyValueOperation.Get("k")[0])
        );
    }

    [Fact]
    public void Unordered_reads_are_sent_in_separate_bundles()
    {
        var source = new OperationSource(new() { Bundle = 10, Reads = 30 }, 0);
        var readBundles = 0;

        for (var i = 0; i < 1000; i++)
        {
            source.Next();
            Assert.True(source.ReadsInBundle is 0 or 10);
            Assert.Equal(source.ReadsInBundle == 10, source.IsQuery);
            if (source.IsQuery)
                readBundles++;
        }

        Assert.InRange(readBundles, 250, 350);
    }

    [Fact]
    public void Every_key_is_drawn_and_no_operation_exceeds_the_stated_size()
    {
        var source = new OperationSource(
            new()
            {
                Bundle = 1000,
                Keys = 3,
                Payload = 100,
            },
            0
        );

        var bundle = source.Next();

        Assert.Equal(3, bundle.Select(static operation => Convert.ToHexString(operation.Span)).Distinct().Count());
        Assert.All(bundle, static operation =>
            Assert.InRange(operation.Length, 1, OperationSource.MaxOperationBytes(100))
        );
    }

    private static string[] Draw(BenchOptions options, int client)
    {
        var source = new OperationSource(options, client);
        source.Next();
        return [.. source.Next().Select(static operation => Convert.ToHexString(operation.Span))];
    }
}
