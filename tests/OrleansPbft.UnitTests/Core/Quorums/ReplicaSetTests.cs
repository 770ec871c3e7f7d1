using FsCheck.Fluent;
using OrleansPbft.Tests;

namespace OrleansPbft.Core.Tests;

/// <summary>Compares the set that counts votes with a set that is known to work.</summary>
public sealed class ReplicaSetTests
{
    [Fact]
    public void A_replica_set_behaves_like_a_hash_set()
    {
        var step =
            from replica in Gen.Choose(0, ClusterSize.MaxReplicas - 1)
            from adds in Gen.Elements(true, true, false)
            select (Replica: new ReplicaId(replica), adds);

        PropertyCheck.HoldsForSteps(step, steps =>
        {
            var set = ReplicaSet.Empty;
            var model = new HashSet<int>();
            foreach (var (replica, adds) in steps)
            {
                set = adds ? set.With(replica) : set.Without(replica);
                if (adds)
                    model.Add(replica.Index);
                else
                    model.Remove(replica.Index);

                Assert.Equal((model.Count, adds), (set.Count, set.Contains(replica)));
            }

            Assert.Equal(model.Order(), set.ToIndexes());
            Assert.Equal(
                model,
                Enumerable.Range(0, ClusterSize.MaxReplicas).Where(i => set.Contains(new(i))).ToHashSet()
            );
            Assert.Equal($"{{{string.Join(",", model.Order())}}}", set.ToString());
        });
    }

    [Fact]
    public void The_order_of_additions_to_a_set_does_not_matter()
    {
        var input =
            from members in Gen.ArrayOf(Gen.Choose(0, ClusterSize.MaxReplicas - 1))
            from shuffled in Gen.Shuffle(members)
            select (members, shuffled);

        PropertyCheck.Holds(input, i => Assert.Equal(Of(i.members), Of(i.shuffled)));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(63)]
    [InlineData(64)]
    public void FirstN_contains_the_first_n_replicas(int n) =>
        Assert.Equal(Enumerable.Range(0, n), ReplicaSet.FirstN(n).ToIndexes());

    private static ReplicaSet Of(IEnumerable<int> members) =>
        members.Aggregate(ReplicaSet.Empty, static (set, i) => set.With(new(i)));
}
