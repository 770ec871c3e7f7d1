namespace OrleansPbft.Core.Tests;

/// <summary>
/// A faulty primary censors a client while it keeps the log window full with other batches. It leaves one backup out,
/// so that this backup depends on its peers.
/// </summary>
public sealed class FullWindowCensorTests
{
    private static readonly TimeSpan Step = TimeSpan.FromMilliseconds(5);

    /// <summary>
    /// A correct client's request is executed under the next primary, within a time that the primary can not stretch at
    /// will.
    /// </summary>
    /// <param name="isNothing">True if the primary proposes only batches without requests.</param>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_primary_cannot_censor_a_client_by_keeping_its_window_full(bool isNothing)
    {
        var cluster = new ClusterUnderTest(configure: static o => o with { CheckpointInterval = 128, LogWindow = 256 })
        {
            Latency = Step,
        };
        // Replica 0 is the faulty primary, whose messages the test makes itself.
        cluster.Drop(from: 0);
        cluster.Allow(MessageKind.PrePrepare);
        cluster.Allow(MessageKind.Prepare);
        cluster.Allow(MessageKind.Commit);
        cluster.Drop(to: 0);
        var asked = Make.Ping(client: 1);
        var proposed = 0L;
        var held = 0;
        var made = new Dictionary<long, PrePrepare>();
        var fed = cluster.Now;
        Propose();
        cluster.Pass(TimeSpan.FromSeconds(0.1), step: Step);
        cluster.Submit(asked);
        var began = cluster.Now;

        var isOver = cluster.Pass(
            TimeSpan.FromSeconds(8),
            () =>
            {
                if (cluster[1].Replica.View == View.Initial)
                {
                    Propose();
                    Feed();
                }

                cluster.Forget();
                if (cluster[1].Replica.LastExecuted.Value >= cluster[1].Replica.StableCheckpoint.Value + 256)
                    held++;
                return cluster[1].State.Answer(asked, default, default) is not null;
            },
            Step
        );

        Assert.True(
            isOver,
            $"After {cluster.Now.Since(began)}, {held * Step} of them with a full window, the request still waits: {cluster}"
        );
        Assert.Equal(new View(1), cluster[1].Replica.View);

        // Sends replica 3 just enough that it makes progress, and does not notice how far it is behind.
        void Feed()
        {
            if (
                cluster.Now < fed.Plus(TimeSpan.FromMilliseconds(100))
                || !made.TryGetValue(cluster[3].Replica.LastExecuted.Value + 1, out var next)
            )
                return;
            fed = cluster.Now;
            cluster.Send(0, 3, next);
        }

        // Proposes everything up to two windows ahead of the stable checkpoint, to replicas 1 and 2 only.
        void Propose()
        {
            for (
                ;
                proposed < cluster[1].Replica.StableCheckpoint.Value + 512
                    && proposed < cluster[2].Replica.StableCheckpoint.Value + 512;

            )
            {
                var n = ++proposed;
                var request = n == 1 ? Make.Ping(client: 2) : Make.Request(n - 1, session: 1, client: 2);
                var proposal = Make.PrePrepare(
                    n,
                    Make.Batch(cluster.Now.Plus(TimeSpan.FromMicroseconds(n)), isNothing ? [] : [request])
                );
                made.Add(n, proposal);
                for (var to = 1; to <= 2; to++)
                {
                    cluster.Send(0, to, proposal);
                    cluster.Send(0, to, Make.Commit(proposal, 0));
                }
            }
        }
    }
}
