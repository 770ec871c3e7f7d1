namespace OrleansPbft.Core.Tests;

/// <summary>C-9: what a request leaves behind when it is replaced or refused harms nobody.</summary>
public sealed class LeftoverTests
{
    private static readonly TimeSpan Ms = TimeSpan.FromMilliseconds(1);

    /// <summary>Openings that backups passed on and then replaced stayed at the primary. Each was refused when its turn came, and so they took all turns.</summary>
    [Fact]
    public void Replaced_openings_that_will_be_refused_depose_nobody()
    {
        var (cluster, others) = Busy(openings: 864); // 150 places are left
        var (bits, began) = (100_000, cluster.Now);
        for (var i = 0; i < 150; i++) cluster.Submit(Opening(began, 0, ++bits), to: 0);

        for (var round = 0; round < 2; round++)
        {
            for (var minutes = 11; minutes >= 1; minutes--)
            {
                for (var to = 1; to <= 3; to++) cluster.Submit(Opening(began, minutes, ++bits), to);
                Assert.False(IsDeposed(cluster, others, 100));
            }

            Assert.False(IsDeposed(cluster, others, 1100));
        }

        Assert.True(cluster.Pass(TimeSpan.FromSeconds(10), () => others.AskAgain() || cluster[1].Replica.Sessions == 1024, Ms));
        cluster.SubmitToBackups(Opening(began, 0, ++bits));

        Assert.False(IsDeposed(cluster, others, 5000));
    }

    /// <summary>A request that was never passed on started its client's wait for a turn, and left without ending it.</summary>
    [Fact]
    public void The_wait_of_a_request_that_was_never_passed_on_is_not_inherited()
    {
        var (cluster, others) = Busy(openings: 1100);
        for (var k = 0; k < 12; k++)
        {
            var early = Make.Request(1, session: 1111 + (2 * k));
            cluster.SubmitToBackups(early); // for the next session: held, and not passed on
            Assert.False(IsDeposed(cluster, others, 100));
            cluster.Submit(Make.Open(1, 871 + (10 * k)), to: 0); // opens it, as the next one to end
            Assert.False(IsDeposed(cluster, others, 750 + (10 * k)));
            cluster.Submit(Make.Open(1, 1_000_000 + k), to: 0); // ends it
            cluster.Submit(early, to: 0);
            Assert.False(IsDeposed(cluster, others, 75));
            cluster.SubmitToBackups(Opening(cluster.Now, 60, k));
            Assert.False(IsDeposed(cluster, others, 600), $"attempt {k}: {cluster}");
        }
    }

    /// <summary>A client can replace an opening that would be refused without end, each time just before its turn.</summary>
    [Fact]
    [Trait("Category", "Nightly")]
    public void Openings_that_are_replaced_for_a_minute_depose_nobody()
    {
        var (cluster, others) = Busy(openings: 1100);
        var (began, next, lowest) = (cluster.Now, 1100, 1);
        Request Opening(int bits) => Make.Open(1, SessionNonce.Draw(began, bits));
        for (var i = 0; i < 190; i++) cluster.Submit(Opening(10 * ++next), to: 0);

        for (var t = 0; t < 80_000; t += 5)
        {
            if (t % 10 == 0 && t > 0 && cluster[0].Replica.Pending < 200) cluster.Submit(Opening(10 * ++next), to: 0);
            if (t == 0 || (t > 5 && t % 2000 == 5))
            {
                while (!cluster[1].State.WouldOpen(Opening((10 * lowest) + 5).Id)) lowest++; // the client knows that from its replies
                cluster.SubmitToBackups(Opening((10 * (lowest + 10)) + 5)); // finds room now, but not ten openings later
            }

            cluster.Pass(5 * Ms, step: 5 * Ms);
            Assert.Empty(cluster.Events(1, ProtocolEventKind.Suspected));
            others.AskAgain();
        }
    }

    /// <summary>A primary takes any number of openings from clients, and only a few from each backup. So a former primary must not keep them.</summary>
    [Theory]
    [InlineData(1)]
    [InlineData(400)]
    public void Openings_at_former_primaries_depose_nobody(int clients)
    {
        var cluster = new ClusterUnderTest(configure: Usual) { Latency = 5 * Ms };
        var session = cluster.Open(2, 5 * Ms);
        var bits = 1000;
        for (var primary = 0; primary < 2; primary++) // two short outages, ten seconds apart
        {
            cluster.Cut.Add(primary);
            for (var i = 0; i < 400; i++) cluster.Give(primary, Input.Of(Make.Open(3 + (i % clients), SessionNonce.Draw(cluster.Now, ++bits))));
            cluster.Submit(Make.Request(1 + primary, session, 2));
            Assert.True(cluster.Pass(TimeSpan.FromSeconds(10), () => cluster[3].Replica.View.Number == primary + 1 && cluster[3].Replica.IsActive, 5 * Ms));
            cluster.Cut.Clear();
            if (primary == 1) break;
            cluster.PassUnrecorded(10, 5 * Ms);
            Assert.Equal(new View(1), cluster[3].Replica.View);
        }

        cluster.PassUnrecorded(30, 5 * Ms); // all are healthy, and the client sends nothing more

        Assert.True(cluster[3].Replica.View.Number == 2, cluster.ToString());
    }

    private static ProtocolOptions Usual(ProtocolOptions options) => options with { CheckpointInterval = 128, LogWindow = 256 };

    private static (ClusterUnderTest Cluster, HonestClients Others) Busy(int openings)
    {
        var cluster = new ClusterUnderTest(configure: Usual) { Latency = Ms };
        for (var client = 2; client <= 11; client++) cluster.Open(client, Ms);
        var others = new HonestClients(cluster, first: 2, 10);
        for (var i = 1; i <= openings; i++) cluster.Submit(Make.Open(1, 10 * i), to: 0);
        cluster.PassUnrecorded(0.5, Ms);
        cluster.Latency = 10 * Ms;
        others.Ask();
        cluster.Pass(1000 * Ms, others.AskAgain, Ms);
        return (cluster, others);
    }

    private static bool IsDeposed(ClusterUnderTest cluster, HonestClients others, int milliseconds) =>
        cluster.Pass(milliseconds * Ms, () => others.AskAgain() || cluster[1].Replica.View != View.Initial, Ms);

    private static Request Opening(Instant now, int minutesAhead, int bits) => Make.Open(1, SessionNonce.Draw(now.Plus(TimeSpan.FromMinutes(minutesAhead)), bits));
}
