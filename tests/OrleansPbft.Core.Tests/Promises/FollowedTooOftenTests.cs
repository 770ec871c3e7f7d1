namespace OrleansPbft.Core.Tests;

/// <summary>ADR 0022: a faulty replica can end f + 2 views after 30 s, as many after another minute, and so on, up to once in 64 minutes.</summary>
public sealed class FollowedTooOftenTests
{
    /// <summary>The last replica says that it waits in a far view.</summary>
    [Fact]
    public void A_liar_that_waits_in_a_far_view_is_followed_less_and_less_often()
    {
        var cluster = new ClusterUnderTest();
        cluster.Submit(Make.Open());
        cluster.Loses = static (from, _, input) => from == 3 && input.Kind == InputKind.Status && input.Status.View.Number < 1000;
        for (var to = 0; to < 3; to++) cluster.Send(3, to, Claims.Of(3, view: 1000));
        cluster.Settle();
        var number = 0;
        for (var second = 0; second < 3900; second++)
        {
            for (var to = 0; to < 3; to++) cluster.Send(3, to, new Status(new(1000), false, SequenceNumber.Zero, SequenceNumber.Zero, new(3)));
            if (second % 20 == 0) cluster.Submit(Make.Request(++number));
            cluster.Pass(TimeSpan.FromSeconds(1), step: TimeSpan.FromMilliseconds(500));
            cluster.Forget();
        }

        Assert.InRange(cluster[0].Replica.View.Number, 1, 7 * (1 + 2 + 1)); // the liar has also resigned from each view of its own
    }

    /// <summary>n = 7; 5 and 6 lie. 5 waits in a far view, and tells only replica 1, which suspects the view for that. Then 5 is silent until 1 has no cause any more. Only
    /// then do both liars join in, while the SUSPECT of 1 is still recent. So 1 would not count that it followed, and would follow after 30 s again, for ever.</summary>
    [Fact]
    public void Liars_that_join_in_late_are_followed_less_and_less_often_too()
    {
        var cluster = new ClusterUnderTest(7);
        int[] correct = [0, 1, 2, 3, 4];
        cluster.Submit(Make.Open());
        cluster.Loses = static (from, _, input) => from >= 5 && input.Kind == InputKind.Status && input.Status.View.Number < 1000;
        cluster.Send(5, 1, Claims.Of(5, view: 1000));
        cluster.Settle();
        var (number, began) = (0, cluster.Now);
        List<string> changes = [];
        for (var second = 0; second < 3900; second++)
        {
            cluster.Forget();
            cluster.Send(5, 1, new Status(new(1000), false, SequenceNumber.Zero, SequenceNumber.Zero, new(5)));
            if (second % 20 == 0) cluster.Submit(Make.Request(++number));
            cluster.Pass(TimeSpan.FromSeconds(1), step: TimeSpan.FromMilliseconds(250));
            if (cluster.BroadcastBy<Suspect>(1).LastOrDefault() is not { } said) continue;

            var view = cluster[0].Replica.View;
            Assert.Equal(view, said.View);
            cluster.Pass(TimeSpan.FromSeconds(4), step: TimeSpan.FromMilliseconds(250));
            Assert.All(correct, i => Assert.Equal((view, true), (cluster[i].Replica.View, cluster[i].Replica.IsActive)));
            foreach (var to in new[] { 0, 2, 3, 4 })
            {
                cluster.Send(5, to, said);
                foreach (var liar in new[] { 5, 6 }) cluster.Send(liar, to, new Suspect(view, new(liar)) { At = cluster.Now });
            }

            cluster.Pass(TimeSpan.FromSeconds(1), step: TimeSpan.FromMilliseconds(250));
            Assert.All(correct, i => Assert.Equal((view.Next, true), (cluster[i].Replica.View, cluster[i].Replica.IsActive)));
            changes.Add($"{cluster.Now.Since(began).TotalSeconds:0}");
            if (cluster.Now > began.Plus(TimeSpan.FromMinutes(65))) break;
        }

        Assert.True(changes.Count <= 7 * (2 + 2), $"{changes.Count} views ended in 65 minutes, after {string.Join(", ", changes)} s");
    }
}
