namespace OrleansPbft.Core.Tests;

/// <summary>A faulty client asks only the backups to open many sessions. They pass openings on, but the primary accepts only some of them.</summary>
public sealed class OpeningsToBackupsTests
{
    private static readonly TimeSpan Step = TimeSpan.FromMilliseconds(5);

    [Fact]
    public void A_correct_primary_is_not_replaced()
    {
        var cluster = new ClusterUnderTest(configure: static o => o with { CheckpointInterval = 128, LogWindow = 256 }) { Latency = Step };
        cluster.Submit(Make.Open(client: 999));
        cluster.Pass(TimeSpan.FromSeconds(1), step: Step);
        Assert.Equal(1, cluster[0].Replica.LastExecuted.Value);

        for (var i = 0; i < 100; i++) cluster.SubmitToBackups(Make.Open(client: 1, nonce: 100 + i));
        cluster.Pass(TimeSpan.FromSeconds(10), step: Step);

        Assert.All(cluster.Members, static member => Assert.Equal(View.Initial, member.Replica.View));
    }

    /// <summary>The backup gives one correct backup more openings than the primary takes from it, and adds its own SUSPECT.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_backup_with_openings_of_many_clients_deposes_nobody(bool isPrimaryNew)
    {
        var cluster = new ClusterUnderTest(configure: static o => o with { CheckpointInterval = 128, LogWindow = 256 }) { Latency = Step };
        if (isPrimaryNew) cluster.Loses = static (_, to, input) => to == 0 && input.Kind == InputKind.Request; // so the backup waits for many when the view ends
        for (var client = 1; client <= 200; client++) cluster.Submit(Make.Open(client), to: 2);
        cluster.Pass(TimeSpan.FromSeconds(1.5), step: Step);
        if (isPrimaryNew) cluster.Give(0, Input.Resign);

        cluster.Pass(TimeSpan.FromSeconds(15), step: Step);

        Assert.All(cluster.Events(2, ProtocolEventKind.Suspected), static one => Assert.Equal((long)SuspicionCause.PrimaryResigned, one.Amount));
        Assert.Equal(200, cluster[2].Replica.Sessions);
    }

    [Fact]
    public void The_next_opening_of_a_client_is_passed_on_as_soon_as_the_last_one_is_executed()
    {
        var cluster = new ClusterUnderTest { Latency = Step };

        for (var nonce = 1; nonce <= 2; nonce++) cluster.Submit(Make.Open(client: 1, nonce), to: 2);

        Assert.True(cluster.Pass(20 * Step, () => cluster[2].Replica.Sessions == 2, Step));
    }

    [Fact]
    public void A_client_behind_many_others_in_the_line_exposes_its_censor()
    {
        var cluster = new ClusterUnderTest(configure: static o => o with { CheckpointInterval = 128, LogWindow = 256 }) { Latency = Step };
        cluster.Loses = static (_, to, input) => to == 0 && input.Kind == InputKind.Request && input.Request.Id.Client == Make.Client(1);

        for (var round = 1; round <= 100 && cluster[1].Replica.View == View.Initial; round++)
        {
            for (var client = 2; client <= 50; client++) cluster.SubmitToBackups(Make.Open(client, nonce: round));
            if (round == 10) cluster.SubmitToBackups(Make.Open(client: 1));
            cluster.Pass(20 * Step, step: Step);
        }

        Assert.Equal(new View(1), cluster[1].Replica.View);
    }

    [Fact]
    public void A_backup_keeps_only_the_newest_opening_of_a_client_in_line()
    {
        var backup = new ReplicaUnderTest();
        var (older, newer) = (Opening(minutesAgo: 2), Opening(minutesAgo: 0));
        for (var client = 2; client < 2 + Round.OpeningsMax; client++) backup.Step(Make.Open(client));
        backup.Step(older);
        Assert.Empty(backup.Replies);

        backup.Step(newer);

        Assert.Equal([(older.Id, ReplyStatus.Busy)], backup.Replies.Select(static reply => (reply.Request, reply.Status)));
        Assert.Equal(Round.OpeningsMax + 1, backup.Replica.Pending);

        Request Opening(int minutesAgo) => Make.Open(1, SessionNonce.Draw(backup.Now.Plus(TimeSpan.FromMinutes(-minutesAgo)), 1));
    }

    /// <summary>To ask again would not help a client whose clock is wrong.</summary>
    [Fact]
    public void An_opening_that_finds_no_place_and_would_be_refused_is_told_the_agreed_time()
    {
        var cluster = new ClusterUnderTest(configure: static o => o with { SessionsMax = 2 });
        for (var client = 2; client <= 3; client++) cluster.Open(client, Step); // unused, so only a timely opening may end them
        cluster.Forget();
        var ahead = Enumerable.Range(1, Round.OpeningsMax + 2).Select(bits => Make.Open(1, SessionNonce.Draw(cluster.Now.Plus(TimeSpan.FromHours(1)), bits))).ToArray();
        cluster.Cut.Add(0);

        foreach (var opening in ahead) cluster.Give(2, Input.Of(opening));

        var reply = Assert.Single(cluster.RepliesOf(2));
        Assert.Equal((ahead[^1].Id, ReplyStatus.SessionUnknown), (reply.Request, reply.Status));
        Assert.NotNull(SessionNonce.DecodeTime(reply.Results.Span));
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
