namespace OrleansPbft.Core.Tests;

/// <summary>One backup is faulty. It passes openings of the last ten minutes on to another backup. If that one passed them on in turn, the primary would
/// ignore some of them, and be blamed for it.</summary>
public sealed class RefusedOpeningsTests
{
    private const int Liar = 3;

    [Theory]
    [InlineData(16, 0)] // control: within the limit
    [InlineData(16, 16)]
    public void The_primary_is_not_blamed_for_openings_that_it_may_ignore(int before, int after)
    {
        var step = TimeSpan.FromMilliseconds(1);
        var second = TimeSpan.FromSeconds(1);
        var cluster = new ClusterUnderTest(configure: static o => o with { CheckpointInterval = 128, LogWindow = 256 }) { Latency = step };

        // 1. A busy hour: more clients come and go than there is room for.
        var openings = Enumerable.Range(1, cluster[0].Options.SessionsMax + 800).Select(client => Make.Open(client, SessionNonce.Draw(cluster.Now, client))).ToArray();
        foreach (var some in openings.Chunk(100))
        {
            cluster.ForgetAll();
            foreach (var open in some) cluster.Submit(open, to: 0);
            cluster.Pass(second / 5, step: step);
            foreach (var reply in cluster.RepliesOf(0).ToArray()) cluster.Submit(Make.Request(1, reply.Session.Value, (int)reply.Request.Client.Value), to: 0);
            cluster.Pass(second / 5, step: step);
        }

        cluster.Pass(second, step: step);
        var next = 0;
        var report = new List<string>();
        for (var round = 1; round <= 4; round++)
        {
            cluster.ForgetAll();
            var view = cluster[1].Replica.View;
            var began = cluster.Now;
            var primary = (int)(view.Number % 4);
            if (primary == Liar)
            {
                cluster.Suspect(view, 0, 1, 2); // it gives way at once
                cluster.Pass(second, step: step);
                continue;
            }

            var victim = (primary + 1) % 3;

            // 2. The faulty backup has an interval of the other backup begin now, and one of the primary 100 ms later.
            Fetch(victim);
            cluster.Pass(step * 100, step: step);
            Fetch(primary);
            cluster.Pass(step * 140, step: step);
            for (var i = 0; i < before - 1; i++) cluster.PassOn(NextOld(), Liar, victim);
            cluster.Pass(step * 15, step: step);
            for (var i = 0; i < after; i++) cluster.PassOn(NextOld(), Liar, victim);

            // 3. It says that it suspects the primary, all the time. Alone it achieves nothing.
            for (var i = 0; i < 240 && cluster[victim].Replica.View == view; i++)
            {
                cluster.Suspect(view, Liar);
                cluster.Pass(second / 4, step: step);
            }

            report.Add($"{view} of a correct primary {(cluster[victim].Replica.View == view ? "goes on" : $"ended after {cluster.Now.Since(began).TotalSeconds:0.0} s")}");
        }

        Assert.True(report.TrueForAll(static line => line.EndsWith("goes on", StringComparison.Ordinal)), string.Join("; ", report));

        void Fetch(int from) => cluster.Send(Liar, from, new FetchChunks(new(128), [default(ChunkId)], new(Liar)));

        Request NextOld()
        {
            while (!cluster[Liar].State.WouldOpen(openings[next % openings.Length].Id)) next++;
            return openings[next++ % openings.Length];
        }
    }
}
