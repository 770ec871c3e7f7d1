using OrleansPbft.Client;

namespace OrleansPbft.ReplicatedGrains.Tests;

public sealed class GrainPagesTests
{
    [Theory]
    [InlineData("Grains", GrainPages.MinResultBytes, false)]
    [InlineData("KeyValueStore,Grains", GrainPages.MinResultBytes - 1, true)]
    [InlineData("KeyValueStore", 8192, false)]
    public void A_cluster_with_grains_needs_results_that_hold_a_page(string services, int bytes, bool isRefused) =>
        Assert.Equal(
            isRefused,
            GrainPages.FindProblem(services, new() { Cluster = new(4), MaxResultBytes = bytes }) is not null
        );
}
