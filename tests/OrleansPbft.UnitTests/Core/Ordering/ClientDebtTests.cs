namespace OrleansPbft.Core.Tests;

/// <summary>
/// A client in debt (deficit round robin) may wait long for its turn. The correct primary must not be replaced for
/// that.
/// </summary>
public sealed class ClientDebtTests
{
    private const int Others = 900; // the number of correct clients, each with one request at a time

    /// <param name="bytes">The size of the first of one client's two requests.</param>
    /// <param name="ofOthers">The size of the other clients' requests.</param>
    /// <param name="maxBatchSize">The most requests in a batch; 512 is the default.</param>
    [Theory]
    [Trait("Category", "Nightly")]
    [Trait("Category", "Sweep")]
    [InlineData(100, 100, 64)] // control
    [InlineData(256 << 10, 100, 64)] // MaxRequestBytes
    [InlineData(100, 16 << 10, 512)] // control; all options that matter have their defaults
    [InlineData(256 << 10, 16 << 10, 512)]
    public void A_large_request_before_a_small_request_does_not_get_the_primary_suspected(
        int bytes,
        int ofOthers,
        int maxBatchSize
    )
    {
        var step = TimeSpan.FromMilliseconds(10);
        var cluster = new ClusterUnderTest(configure: o =>
            o with
            {
                CheckpointInterval = 128,
                LogWindow = 256,
                MaxBatchSize = maxBatchSize,
            }
        )
        {
            Latency = step,
        };
        cluster.WarmUp(1, step);
        var others = new HonestClients(cluster, first: 2, Others) { Makes = id => Of(id, ofOthers) };
        cluster.Forget();
        others.Ask();
        cluster.Pass(TimeSpan.FromSeconds(0.5), others.AskAgain, step); // now the primary is busy
        Assert.Equal(View.Initial, cluster[1].Replica.View);

        foreach (var request in new[] { Of(Make.Id(1), bytes), Of(Make.Id(2), bytes: 100) })
        {
            for (var to = 0; to < 4; to++)
                cluster.Submit(request, to);
        }

        var began = cluster.Now;
        var isSuspected = cluster.Pass(
            TimeSpan.FromSeconds(3),
            () => others.AskAgain() || cluster[1].Replica.View != View.Initial,
            step
        );
        Assert.False(isSuspected, $"after {cluster.Now.Since(began)}: {cluster}");

        static Request Of(RequestId id, int bytes) => new(id, [new byte[1]], new byte[bytes]);
    }
}
