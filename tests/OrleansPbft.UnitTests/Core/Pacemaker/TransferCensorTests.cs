namespace OrleansPbft.Core.Tests;

/// <summary>
/// A faulty primary orders nothing, and makes two of its backups fetch the state in turn. A backup does not blame the
/// primary for that time.
/// </summary>
[Trait("Category", "Long")]
public sealed class TransferCensorTests
{
    private const int Interval = 128; // the default checkpoint interval
    private static readonly TimeSpan Step = TimeSpan.FromMilliseconds(5);

    /// <summary>
    /// A correct client's request is executed under the next primary, within a time that the primary can not stretch at
    /// will.
    /// </summary>
    /// <param name="leavesOut">
    /// True if the primary withholds its proposals from backups 1 and 2 in turn. In the control case, it ignores
    /// clients but sends its backups everything.
    /// </param>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_primary_cannot_censor_a_client_by_making_backups_fetch_the_state_in_turn(bool leavesOut)
    {
        var cluster = new ClusterUnderTest(configure: static o =>
            o with
            {
                CheckpointInterval = Interval,
                LogWindow = 2 * Interval,
            }
        )
        {
            Latency = Step,
        };
        var leftOut = leavesOut ? 1 : -1;
        cluster.Loses = (from, to, input) =>
            (to == 0 && input.Kind == InputKind.Request)
            || (from == 0 && to == leftOut && input.Kind != InputKind.Chunks);
        var made = new List<PrePrepare>();
        var transfers = 0;
        var asked = Make.Ping(client: 1);
        for (var to = 1; to < 4; to++)
            cluster.Submit(asked, to);
        var began = cluster.Now;

        var isOver = cluster.Pass(
            TimeSpan.FromSeconds(7),
            () =>
            {
                Propose();
                if (leavesOut && cluster.Events(leftOut, ProtocolEventKind.TransferCompleted).Any())
                {
                    transfers++;
                    leftOut = 3 - leftOut;
                    for (var to = 1; to <= 2; to++) // a backup that is back gets what it missed
                    {
                        foreach (
                            var proposal in made.Where(earlier => earlier.Sequence > cluster[to].Replica.LastExecuted)
                        )
                            cluster.Send(0, to, proposal);
                    }
                }

                cluster.ForgetAll(); // no restarts here
                return cluster[1].State.Sessions > 0;
            },
            Step
        );

        Assert.True(
            isOver,
            $"After {cluster.Now.Since(began)} and {transfers} transfers nothing was executed, and the primary leads on: {cluster}"
        );
        Assert.Equal(new View(1), cluster[1].Replica.View);

        // Proposes four batches without requests in each step, 800 a second, as far as the window allows.
        void Propose()
        {
            for (
                var i = 0;
                i < 4
                    && cluster[0].Replica.View == View.Initial
                    && made.Count < cluster[0].Replica.StableCheckpoint.Value + (2 * Interval);
                i++
            )
                ProposeOne();
        }

        void ProposeOne()
        {
            var proposal = Make.PrePrepare(
                made.Count + 1,
                Make.Batch(cluster.Now.Plus(TimeSpan.FromMicroseconds(made.Count)))
            );
            made.Add(proposal);
            for (var to = 0; to < 4; to++)
                cluster.Send(0, to, proposal);
        }
    }
}
