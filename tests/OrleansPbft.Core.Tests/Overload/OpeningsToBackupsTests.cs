namespace OrleansPbft.Core.Tests;

/// <summary>A faulty client asks only the backups to open many sessions. They pass openings on, but the primary accepts only some of them.</summary>
public sealed class OpeningsToBackupsTests
{
    [Fact]
    public void A_correct_primary_is_not_replaced()
    {
        var step = TimeSpan.FromMilliseconds(5);
        var cluster = new ClusterUnderTest(configure: static o => o with { CheckpointInterval = 128, LogWindow = 256 }) { Latency = step };
        cluster.Submit(Make.Open(client: 999));
        cluster.Pass(TimeSpan.FromSeconds(1), step: step);
        Assert.Equal(1, cluster[0].Replica.LastExecuted.Value);

        for (var i = 0; i < 100; i++) cluster.SubmitToBackups(Make.Open(client: 1, nonce: 100 + i));
        cluster.Pass(TimeSpan.FromSeconds(10), step: step);

        Assert.All(cluster.Members, static member => Assert.Equal(View.Initial, member.Replica.View));
    }

    [Fact]
    public void A_backup_holds_only_the_newest_opening_of_a_client()
    {
        var backup = new ReplicaUnderTest();
        var (older, newer) = (Make.Open(1, SessionNonce.Draw(backup.Now.Plus(TimeSpan.FromMinutes(-2)), 1)), Make.Open(1, SessionNonce.Draw(backup.Now, 2)));
        backup.Step(older);
        Assert.Empty(backup.Replies);

        backup.Step(newer);

        Assert.Equal([(older.Id, ReplyStatus.Busy)], backup.Replies.Select(static reply => (reply.Request, reply.Status)));
    }

    /// <summary>The client does the same again and again for ten minutes.</summary>
    [Fact]
    public void A_correct_primary_is_not_replaced_within_ten_minutes()
    {
        var step = TimeSpan.FromMilliseconds(25);
        var cluster = new ClusterUnderTest(configure: static o => o with { CheckpointInterval = 128, LogWindow = 256 }) { Latency = step };
        var views = new List<string>();
        var last = View.Initial;
        for (var second = 0; second < 600; second++)
        {
            var primary = (int)(cluster[1].Replica.View.Number % 4);
            for (var i = 0; i < 40; i++)
            {
                var open = Make.Open(1, SessionNonce.Draw(cluster.Now, (second * 40) + i));
                foreach (var to in Enumerable.Range(0, 4).Where(to => to != primary)) cluster.Submit(open, to);
            }

            cluster.Pass(TimeSpan.FromSeconds(1), step: step);
            cluster.ForgetAll();
            if (cluster[1].Replica.View == last) continue;
            last = cluster[1].Replica.View;
            views.Add($"{last} at {second}");
        }

        Assert.True(views.Count == 0, string.Join(", ", views));
    }
}
