using FsCheck.Fluent;
using OrleansPbft.Tests;

namespace OrleansPbft.Core.Tests;

/// <summary>Safety and liveness depend on these thresholds. They are checked for every possible n.</summary>
public sealed class ClusterSizeTests
{
    public static TheoryData<int> Sizes => [1, .. Enumerable.Range(4, ClusterSize.MaxReplicas - 3)];

    [Theory, MemberData(nameof(Sizes))]
    public void F_is_the_most_faults_that_n_replicas_survive(int n)
    {
        var cluster = new ClusterSize(n);

        Assert.True(n >= (3 * cluster.MaxFaulty) + 1);
        Assert.True(n < (3 * (cluster.MaxFaulty + 1)) + 1);
    }

    /// <summary>Checks the two quorums with the smallest overlap: the first replicas and the last replicas.</summary>
    [Theory, MemberData(nameof(Sizes))]
    public void Two_quorums_share_a_correct_replica(int n)
    {
        var cluster = new ClusterSize(n);
        var first = ReplicaSet.FirstN(cluster.Quorum);
        var last = ReplicaSet.Empty;
        for (var i = n - cluster.Quorum; i < n; i++)
            last = last.With(new(i));

        var shared = new ReplicaSet(first.Bits & last.Bits);

        Assert.True(shared.Count >= cluster.MaxFaulty + 1, $"{cluster}: {shared}");
    }

    [Theory, MemberData(nameof(Sizes))]
    public void A_quorum_exists_even_if_f_replicas_are_silent(int n)
    {
        var cluster = new ClusterSize(n);

        Assert.True(n - cluster.MaxFaulty >= cluster.Quorum, $"{cluster}");
    }

    [Theory, MemberData(nameof(Sizes))]
    public void The_quorum_size_is_the_smallest_at_which_two_quorums_share_a_correct_replica(int n)
    {
        var cluster = new ClusterSize(n);

        Assert.True((2 * (cluster.Quorum - 1)) - n < cluster.MaxFaulty + 1, $"{cluster}");
    }

    [Theory, MemberData(nameof(Sizes))]
    public void The_weak_quorum_is_the_smallest_size_that_includes_a_correct_replica(int n)
    {
        var cluster = new ClusterSize(n);

        Assert.Equal(cluster.MaxFaulty, cluster.WeakQuorum - 1);
        Assert.True(cluster.WeakQuorum <= cluster.Quorum);
    }

    [Theory, MemberData(nameof(Sizes))]
    public void At_3f_plus_1_replicas_a_quorum_is_2f_plus_1(int n)
    {
        var cluster = new ClusterSize(n);
        var f = cluster.MaxFaulty;

        Assert.Equal(n == (3 * f) + 1, cluster.Quorum == (2 * f) + 1 && n <= (3 * f) + 1);
        Assert.Equal(cluster.Quorum - 1, cluster.PreparesNeeded);
    }

    [Theory, MemberData(nameof(Sizes))]
    public void Every_replica_has_its_turn_as_primary(int n)
    {
        var cluster = new ClusterSize(n);
        var primaries = Enumerable.Range(0, n).Select(view => cluster.PrimaryOf(new(long.MaxValue - view))).ToHashSet();

        Assert.Equal(n, primaries.Count);
        Assert.All(primaries, primary => Assert.True(cluster.Contains(primary) && cluster.All.Contains(primary)));
        Assert.False(cluster.Contains(new(n)));
        Assert.False(cluster.Contains(new(-1)));
    }

    [Theory]
    [InlineData(int.MinValue)]
    [InlineData(-1)]
    [InlineData(0)]
    [InlineData(2)]
    [InlineData(3)]
    [InlineData(65)]
    [InlineData(100)]
    [InlineData(int.MaxValue)]
    public void Invalid_cluster_sizes_are_refused(int n) =>
        Assert.Throws<ArgumentOutOfRangeException>(() => new ClusterSize(n));

    /// <summary>Checks random pairs of quorums, not only the pair with the smallest overlap.</summary>
    [Fact]
    public void Any_two_quorums_share_a_correct_replica()
    {
        var input =
            from n in Gen.Choose(4, ClusterSize.MaxReplicas)
            from one in Gen.Shuffle(Enumerable.Range(0, n))
            from other in Gen.Shuffle(Enumerable.Range(0, n))
            select (Cluster: new ClusterSize(n), one, other);

        PropertyCheck.Holds(input, i =>
        {
            var shared = i.one.Take(i.Cluster.Quorum).Intersect(i.other.Take(i.Cluster.Quorum)).Count();
            Assert.True(shared > i.Cluster.MaxFaulty, $"{i.Cluster}: {shared} shared");
        });
    }
}
