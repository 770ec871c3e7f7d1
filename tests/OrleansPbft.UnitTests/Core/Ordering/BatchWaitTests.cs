namespace OrleansPbft.Core.Tests;

/// <summary>How long a batch waits, and how much of it one client may fill.</summary>
public sealed class BatchWaitTests : LeaderTestBase
{
    /// <summary>
    /// After a batch of several requests, the leader waits for as many again, in addition to those that wait already.
    /// </summary>
    [Fact]
    public void A_batch_waits_for_new_requests_of_clients_that_were_just_answered()
    {
        LeadWithBatchesOf(100);
        Order(Make.Request(9, client: 9)); // arrives while the five are in flight
        Later(TimeSpan.FromMilliseconds(2));
        Lead(executed: 2);
        Assert.Empty(Proposals);

        for (var client = 1; client <= 4; client++)
            Order(Make.Request(2, client: client));
        Assert.Empty(Proposals);
        Order(Make.Request(2, client: 5));

        Assert.Equal(6, Assert.Single(Proposals).Batch.Requests.Length);
    }

    [Theory]
    [InlineData(1, 3, 1)]
    [InlineData(1, 2, 0)]
    [InlineData(2, 3, 0)]
    public void The_wait_for_a_client_ends_once_its_callers_have_sent_new_requests(
        int client,
        int operations,
        int proposals
    )
    {
        Leader = new(new(0), Options with { MaxBatchSize = 100 });
        Lead();
        Order(Make.Request(1));
        Order(Make.Request(2, operations: ["a", "b"]));
        Later(TimeSpan.FromMilliseconds(2));
        Lead(executed: 1);
        Order(Make.Request(3));
        Assert.Equal(2, Assert.Single(Proposals).Batch.Requests.Length);
        Later(TimeSpan.FromMilliseconds(2));
        Lead(executed: 2);

        Order(Make.Request(4, session: 1, client, [.. Enumerable.Repeat("c", operations)]));

        Assert.Equal(proposals, Proposals.Count());
    }

    /// <summary>
    /// The leader waits for returning clients no longer than their last batch took. It then expects as many requests
    /// for the next batch as actually arrived.
    /// </summary>
    [Theory]
    [InlineData(2, 2)]
    [InlineData(9, 5)]
    public void The_leader_waits_only_once_for_clients_that_do_not_return(int took, int waited)
    {
        LeadWithBatchesOf(100);
        Later(TimeSpan.FromMilliseconds(took));
        Lead(executed: 2);
        Order(Make.Request(2, client: 1));
        Order(Make.Request(2, client: 2));

        Later(TimeSpan.FromMilliseconds(waited) - TimeSpan.FromMicroseconds(1));
        Step(LeaderInput.Tick);
        Assert.Empty(Proposals);
        Assert.Equal(Now.Plus(TimeSpan.FromMicroseconds(1)), WokenAt);
        Later(TimeSpan.FromMicroseconds(1));
        Step(LeaderInput.Tick);
        Assert.Equal(2, Assert.Single(Proposals).Batch.Requests.Length);

        Later(TimeSpan.FromMilliseconds(1));
        Lead(executed: 3);
        Order(Make.Request(3, client: 1));
        Assert.Empty(Proposals);
        Order(Make.Request(3, client: 2));
        Assert.Equal(2, Assert.Single(Proposals).Batch.Requests.Length);
    }

    /// <summary>The wait for returning clients begins when the first of their new requests arrives.</summary>
    [Fact]
    public void The_first_returning_request_waits_for_the_others_as_long_as_the_last_batch_took()
    {
        LeadWithBatchesOf(100);
        Later(TimeSpan.FromMilliseconds(2));
        Lead(executed: 2);
        Later(TimeSpan.FromMilliseconds(3.999));
        Order(Make.Request(2, client: 1));
        Assert.Empty(Proposals);

        Later(TimeSpan.FromMilliseconds(1.999));
        Step(LeaderInput.Tick);
        Assert.Empty(Proposals);
        Later(TimeSpan.FromMilliseconds(0.001));
        Step(LeaderInput.Tick);
        Assert.Single(Proposals);
    }

    /// <summary>A request is proposed at once if it arrives when no others are expected any more.</summary>
    [Fact]
    public void A_request_after_a_pause_is_proposed_at_once()
    {
        LeadWithBatchesOf(100);
        Later(TimeSpan.FromMilliseconds(2));
        Lead(executed: 2);
        Later(TimeSpan.FromMilliseconds(4));

        Order(Make.Request(2, client: 1));

        Assert.Single(Proposals);
    }

    /// <summary>A request waits no longer than the last batch took, even with a batch in flight.</summary>
    [Fact]
    public void A_batch_closes_after_waiting_as_long_as_the_last_batch_took()
    {
        Lead();
        Order(Make.Request(1));
        Later(TimeSpan.FromMilliseconds(1));
        Lead(executed: 1);
        Order(Make.Request(2));
        Order(Make.Request(3));
        Assert.Equal(Now.Plus(TimeSpan.FromMilliseconds(1)), WokenAt);

        Later(TimeSpan.FromMilliseconds(1));
        Step(LeaderInput.Tick);

        Assert.Equal(3, Assert.Single(Proposals).Batch.Requests.Single().Id.Number);
    }

    /// <summary>
    /// While the pipeline is busy, a flooding client gets no more of each batch than the others. Before and after that,
    /// it gets what is left.
    /// </summary>
    [Fact]
    public void A_flooding_client_does_not_fill_the_batches_of_others()
    {
        var leader = new Leader(
            new(0),
            Options with
            {
                MaxBatchSize = 1000,
                LogWindow = 1000,
                MaxBatchDelay = TimeSpan.Zero,
            }
        );
        var (executed, number) = (0, 0);
        StepOf(LeaderInput.Of(new LeaderUpdate(View.Initial, true, new(1), default, default)));
        var shares = new List<int>();
        for (var round = 1; round <= 100; round++)
        {
            for (var i = 0; i < 20; i++)
                StepOf(LeaderInput.Of(Make.Request(++number, client: 99)));
            for (var client = 1; client <= 16; client++)
                StepOf(LeaderInput.Of(Make.Request(round, client: client)));
            Output.Clear();
            Later(TimeSpan.FromMilliseconds(10));
            StepOf(
                LeaderInput.Of(
                    new LeaderUpdate(View.Initial, true, new(1), new(executed += leader.Outstanding), default)
                )
            );
            shares.Add(
                Proposals.Sum(static proposal =>
                    proposal.Batch.Requests.Count(static request => request.Id.Client == Make.Client(99))
                )
            );
        }

        Assert.True(shares[0] > 10, $"{shares[0]}"); // the leader does not know yet that the pipeline is busy
        Assert.All(shares[20..], static share => Assert.InRange(share, 0, 1));
        Assert.True(shares.Sum() >= 100, $"{shares.Sum()}"); // the flooding client still gets its turns

        void StepOf(in LeaderInput input) => leader.Step(Now, input, Output);
    }

    /// <summary>
    /// A flooding client has its next request ready when its last one is executed, so the leader does not wait for
    /// another one.
    /// </summary>
    [Fact]
    public void The_leader_does_not_wait_for_a_flooding_client()
    {
        Leader = new(new(0), Options with { MaxBatchSize = 1000, LogWindow = 1000 });
        Lead();
        var number = 0;
        for (var round = 1; round <= 100; round++)
        {
            while (number < 20 * round)
                Order(Make.Request(++number, client: 99));
            for (var client = 1; client <= 16; client++)
                Order(Make.Request(round, client: client));
            if (round > 50)
                Assert.Equal(17, Assert.Single(Proposals).Batch.Requests.Length);
            Later(Options.MaxBatchDelay);
            Step(LeaderInput.Tick);
            Later(Options.MaxBatchDelay);
            Lead(executed: round + 1);
        }
    }

    /// <summary>Leads with one batch in flight, proposed just now, with requests of five clients.</summary>
    private void LeadWithBatchesOf(int maxBatchSize)
    {
        Leader = new(new(0), Options with { MaxBatchSize = maxBatchSize });
        Lead();
        Order(Make.Request(1, client: 9));
        for (var client = 1; client <= 5; client++)
            Order(Make.Request(1, client: client));
        Later(Options.MaxBatchDelay - TimeSpan.FromMicroseconds(1));
        Lead(executed: 1);
        Assert.Empty(Proposals); // the first client might ask again
        Later(Options.MaxBatchDelay);
        Step(LeaderInput.Tick);
        Assert.Equal(5, Assert.Single(Proposals).Batch.Requests.Length);
    }

    private void Later(TimeSpan time) => Now = Now.Plus(time);
}
