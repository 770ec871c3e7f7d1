using OrleansPbft.Server;

namespace OrleansPbft.ReplicatedGrains.Tests;

public sealed class ProgramIdentityTests
{
    [Fact]
    public void The_journal_of_a_local_cluster_names_the_runtime_that_has_run_its_application()
    {
        var identity = new ProgramIdentity([("Shop", "00")]).WithLimits(new() { Cluster = new(4) });
        var earlier = $"{identity}".Replace($".NET-{Environment.Version.Major}", ".NET-9", StringComparison.Ordinal);

        Assert.Equal("runtime has changed", identity.DescribeChangeFrom(earlier));
    }
}
