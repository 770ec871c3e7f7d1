namespace OrleansPbft.Core.Tests;

/// <summary>
/// ADR 0014: a new cluster begins as soon as q replicas have heard of each other, also if there were some view changes
/// before.
/// </summary>
/// <remarks>n = 7, f = 2. 5 and 6 lie. Nobody loses a disk, and all start at the same time.</remarks>
public sealed class AheadWithOthersTests
{
    [Fact]
    public void A_new_cluster_begins_though_two_replicas_hear_each_other_only_after_some_view_changes()
    {
        var cluster = new ClusterUnderTest(7, hasIncarnations: true, down: [.. Enumerable.Range(0, 7)]);
        cluster.Cut.Clear();

        // 1. 3 and 4 cannot hear each other yet. The Byzantine replicas vouch for 0, 1 and 2, which take part, but not
        // for 3 and 4. They never vote. They send their VIEW-CHANGEs to all that are in that view, except to its
        // primary.
        cluster.Loses = (from, to, input) =>
            (from, to) is (3, 4) or (4, 3)
            || (
                from >= 5
                && input.Kind switch
                {
                    InputKind.Status => to is 3 or 4,
                    InputKind.Suspect => false,
                    InputKind.ViewChange => to == input.ViewChange.View.Number % 7
                        || cluster[to].Replica.View < input.ViewChange.View,
                    _ => true,
                }
            );
        Assert.True(
            cluster.Pass(TimeSpan.FromSeconds(2), () =>
                cluster.Members.Take(3).All(static member => !member.Replica.IsRecovering)
            ),
            cluster.ToString()
        );
        foreach (var byzantine in new[] { 5, 6 })
        {
            foreach (var late in new[] { 3, 4 })
            {
                cluster.Give(
                    late,
                    Input.Of(
                        new Status(View.Initial, true, SequenceNumber.Zero, SequenceNumber.Zero, new(byzantine))
                        {
                            Echo = late + 1,
                        }
                    )
                );
            }
        }

        cluster.Pass(TimeSpan.FromSeconds(1));
        Assert.All([3, 4], late => Assert.True(cluster[late].Replica.IsRecovering));

        // 2. A client asks. Nothing can commit, so 0, 1 and 2 leave one view after another, and 3 and 4 go with them.
        cluster.Submit(Make.Ping());
        Assert.True(
            cluster.Pass(TimeSpan.FromMinutes(2), () =>
                cluster.Members.Take(5).All(static member => member.Replica.View.Number == 4)
            ),
            cluster.ToString()
        );

        // 3. From now on all correct replicas hear each other, and the Byzantine replicas are silent. 0 to 4 are q.
        cluster.Loses = static (from, _, _) => from >= 5;
        var works = cluster.Pass(
            TimeSpan.FromHours(1),
            () =>
            {
                cluster.ForgetAll();
                return cluster.Members.Take(5).All(static member => member.Replica.LastExecuted.Value >= 1);
            },
            step: TimeSpan.FromMilliseconds(250)
        );
        Assert.True(works, $"nothing for an hour: {cluster}");
    }
}
