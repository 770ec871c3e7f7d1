namespace OrleansPbft.Core.Tests;

/// <summary>
/// A state transfer over a slow link, without faults or message loss. Together the donors need more than a second for
/// their answers. If each donor were asked again before it has answered, its send queue would grow faster than it
/// drains.
/// </summary>
public sealed class NarrowLinkTests
{
    private const int Last = 400; // 64 MB of state
    private const int MaxQueueBytes = 16 << 20; // as in ReplicaLinkOptions; a fuller link drops its oldest frames

    /// <param name="replicas">How many replicas there are.</param>
    /// <param name="megabits">How much the last of them can receive in a second.</param>
    /// <param name="pause">
    /// How many seconds pass from one batch to the next; 0 if nothing is ordered. With 6, the donors keep a state for
    /// 96 s, as with 5 batches a second and the default options.
    /// </param>
    [Theory]
    [Trait("Category", "Nightly")]
    [Trait("Category", "Sweep")]
    [InlineData(4, 5, 0)]
    [InlineData(16, 25, 0)]
    [InlineData(4, 5, 6)]
    public void A_transfer_takes_at_most_three_times_the_transmission_time_of_the_state(
        int replicas,
        int megabits,
        int pause
    )
    {
        var self = replicas - 1;
        // One replica stands for all donors, because their states are equal.
        var donor = new ReplicaUnderTest(0, replicas).WithFirstBatch();
        var links = Enumerable.Range(0, self).Select(static _ => new LinkedList<Chunks>()).ToArray();
        var (next, credit) = (0, 0.0);
        var n = 1;
        while (n < Last)
            Order(operations: 16);

        var size = donor.State.TakeSnapshot().Header.Bytes;
        var ideal = TimeSpan.FromSeconds(size * 8.0 / 1e6 / megabits);
        var behind = new ReplicaUnderTest(self, replicas);
        Announce();
        var start = behind.Now;
        var step = TimeSpan.FromMilliseconds(10);
        while (behind.Replica.LastExecuted.Value < Last && behind.Now.Since(start) < 10 * ideal)
        {
            if (pause > 0 && behind.Now.Since(start) >= pause * TimeSpan.FromSeconds(n + 1 - Last))
            {
                Order(operations: 1);
                if (n % 4 == 0)
                    Announce();
            }

            behind.Tick(step);
            Ask();
            credit = Math.Min(credit, 0) + (megabits * 1e6 / 8 * step.TotalSeconds);
            // The links share the receiving replica's bandwidth.
            for (var idle = 0; credit > 0 && idle < self; next = (next + 1) % self)
            {
                if (links[next].First is not { Value: var answer })
                {
                    idle++;
                    continue;
                }

                idle = 0;
                links[next].RemoveFirst();
                credit -= BytesOf(answer);
                behind.Step(answer);
                Ask();
            }
        }

        Assert.True(
            behind.Replica.LastExecuted.Value >= Last && behind.Now.Since(start) < 3 * ideal,
            $"{behind.Now.Since(start)}, ideally {ideal}"
        );

        void Order(int operations)
        {
            donor.Execute(TransferTests.Big(++n, operations));
            if (n % 4 == 0)
                donor.StepAll(
                    Enumerable
                        .Range(1, replicas - 1)
                        .Select(i => new Checkpoint(new(n), donor.State.ComputeDigest(), new(i)))
                        .ToArray()
                );
            donor.Journal.Clear();
        }

        void Announce()
        {
            foreach (
                var checkpoint in Enumerable
                    .Range(0, self)
                    .Select(i => new Checkpoint(new(n), donor.State.ComputeDigest(), new(i)))
                    .ToArray()
            )
            {
                behind.Step(checkpoint);
                Ask();
            }
        }

        void Ask()
        {
            foreach (var (to, fetch) in TransferTests.Fetches(behind))
            {
                donor.Now = donor.Now.Plus(donor.Options.StatusInterval);
                donor.Step(fetch);
                links[to].AddLast(donor.Sent<Chunks>(self).Single() with { Sender = new(to) });
                for (; links[to].Sum(BytesOf) > MaxQueueBytes; )
                    links[to].RemoveFirst();
            }
        }
    }

    private static long BytesOf(Chunks answer) => 100 + answer.Items.Sum(static item => (long)item.Bytes.Length);
}
