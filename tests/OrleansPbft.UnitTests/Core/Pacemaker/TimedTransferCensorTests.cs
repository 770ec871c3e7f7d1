namespace OrleansPbft.Core.Tests;

/// <summary>
/// A faulty primary censors a client, and forces a backup into a state transfer just before the backup's request timer
/// expires. A backup does not suspect the primary during a transfer, and restarts the timer afterwards.
/// </summary>
public sealed class TimedTransferCensorTests
{
    private const int Interval = 128;
    private static readonly TimeSpan Step = TimeSpan.FromMilliseconds(5);

    /// <summary>
    /// A correct client's request is executed under the next primary, within a time that the primary can not stretch at
    /// will.
    /// </summary>
    /// <param name="leavesOut">
    /// True if the primary forces transfers on backups 1 and 2. In the control case, it ignores clients but sends its
    /// backups everything.
    /// </param>
    [Theory]
    [Trait("Category", "Long")]
    [InlineData(false)]
    [InlineData(true, Traits = ["Category", "Nightly", "Category", "Sweep"])]
    public void A_primary_cannot_censor_a_client_by_making_backups_fetch_when_timers_expire(bool leavesOut)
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
        var options = cluster[1].Options;
        var lead = TimeSpan.FromMilliseconds(400) + options.StatusInterval;
        var leftOut = -1;
        // Parts of the state that arrive late, as if the link were slow just then.
        var held = new List<(int To, Chunks Answer, Instant At)>();
        var released = new HashSet<Chunks>();
        cluster.Loses = (from, to, input) =>
        {
            if (to == 0 && input.Kind == InputKind.Request)
                return true;
            if (to != leftOut || (from != 0 && input.Kind != InputKind.Chunks))
                return false;
            if (input.Kind != InputKind.Chunks)
                return true;
            if (released.Contains(input.Chunks))
                return false;
            held.Add((to, input.Chunks, cluster.Now));
            return true;
        };
        var made = new List<PrePrepare>();
        var log = new List<string>();
        var asked = Make.Ping(client: 1);
        for (var to = 1; to < 4; to++)
            cluster.Submit(asked, to);
        var began = cluster.Now;
        Instant[] due = [default, began.Plus(options.RequestTimeout), began.Plus(options.RequestTimeout)];
        var fetched = new bool[3];
        var (isPassed, isApart) = (true, false);

        var isOver = cluster.Pass(
            TimeSpan.FromSeconds(7),
            () =>
            {
                for (
                    var i = 0;
                    i < 4
                        && cluster[0].Replica.View == View.Initial
                        && made.Count < cluster[0].Replica.StableCheckpoint.Value + (2 * Interval);
                    i++
                )
                    ProposeOne();
                for (var i = 1; leavesOut && i <= 2; i++)
                {
                    if (cluster.Now >= due[i])
                    {
                        due[i] = cluster.Now.Plus(options.RequestTimeout);
                        isPassed |= i == leftOut;
                        log.Add(
                            $"{cluster.Now.Since(began).TotalSeconds:0.00} {i} overdue, {cluster[i].Replica.Condition}"
                        );
                    }

                    if (!cluster.Events(i, ProtocolEventKind.TransferCompleted).Any())
                        continue;
                    log.Add($"{cluster.Now.Since(began).TotalSeconds:0.00} {i} fetched");
                    if (!fetched[i])
                        due[i] = cluster.Now.Plus(options.RequestTimeout);
                    fetched[i] = true;
                    if (i != leftOut || !isPassed)
                        continue;
                    leftOut = -1;
                    foreach (var proposal in made.Where(earlier => earlier.Sequence > cluster[i].Replica.LastExecuted))
                        cluster.Send(0, i, proposal);
                }

                // Start early with backup 1, so that the two backups' timers expire at different times.
                if (leavesOut && !isApart && cluster.Now >= began.Plus(TimeSpan.FromSeconds(0.75)))
                    (leftOut, isApart) = (1, true);
                var next = due[1] < due[2] ? 1 : 2;
                if (leavesOut && leftOut < 0 && cluster.Now >= due[next].Plus(-lead))
                    (leftOut, isPassed) = (next, false);
                foreach (var delayed in held.ToArray())
                {
                    if (!isPassed && cluster.Now < delayed.At.Plus(3.5 * options.StatusInterval))
                        continue;
                    held.Remove(delayed);
                    released.Add(delayed.Answer);
                    cluster.Send(delayed.Answer.Sender.Index, delayed.To, delayed.Answer);
                }

                cluster.ForgetAll(); // no restarts here
                return cluster[1].State.Sessions > 0;
            },
            Step
        );

        Assert.True(
            isOver,
            $"After {cluster.Now.Since(began)} nothing was executed, and the primary leads on: {cluster}\n{string.Join("\n", log.Take(30))}"
        );
        Assert.Equal(new View(1), cluster[1].Replica.View);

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

    /// <summary>
    /// The backup only fetches states, and executes no batch itself. Each transfer restarts its request timer, but must
    /// not restart the primary's term.
    /// </summary>
    [Fact]
    public void Transfers_do_not_prolong_the_term()
    {
        var cluster = new ClusterUnderTest { Latency = Step };
        cluster.WarmUp(2, Step);
        var (isSlow, number) = (false, 0);
        cluster.Loses = (from, to, input) =>
            to == 1
                ? input.Kind is InputKind.PrePrepare or InputKind.Vote || (isSlow && input.Kind == InputKind.Chunks)
                : from == 1 && input.Kind == InputKind.Request;
        cluster.Submit(Make.Ping(client: 1), to: 1);
        GoAhead();
        AwaitTransfer();

        isSlow = true;
        GoAhead();
        cluster.Pass(cluster[1].Options.RequestTimeout, step: Step);
        Assert.Empty(cluster.Events(1, ProtocolEventKind.Suspected));
        isSlow = false;
        AwaitTransfer();

        while (cluster.Now < Make.Noon.Plus(cluster[1].Options.PrimaryTerm) && cluster[0].Replica.View == View.Initial)
        {
            GoAhead();
            cluster.Pass(TimeSpan.FromSeconds(0.5), step: Step);
        }

        Assert.True(
            cluster.Pass(
                TimeSpan.FromSeconds(0.5),
                () => cluster[1].Replica.View > View.Initial || cluster.Events(1, ProtocolEventKind.Suspected).Any(),
                Step
            )
        );

        void GoAhead()
        {
            for (var i = 0; i < 12; i++)
            {
                cluster.Submit(Make.Request(++number, session: 1, client: 2), to: 0);
                cluster.Pass(5 * Step, step: Step);
            }
        }

        void AwaitTransfer() =>
            Assert.True(
                cluster.Pass(
                    TimeSpan.FromSeconds(1.5),
                    () => cluster[1].Replica.LastExecuted == cluster[0].Replica.StableCheckpoint,
                    Step
                ),
                cluster.ToString()
            );
    }
}
