namespace OrleansPbft.Core.Tests;

/// <summary>A replica missed more than the log holds, and the others are never all at the same checkpoint.</summary>
public sealed class FarCheckpointTests
{
    /// <summary>
    /// Replicas 4 and 5 of seven are Byzantine. Replica 6 returns after missing more than the log holds, and the
    /// Byzantine replicas send it nothing. They delay their COMMITs to replicas 0 to 3 differently, so no three of
    /// these are ever at the same checkpoint. Replica 6 gets every CHECKPOINT of the four, but at different times.
    /// </summary>
    [Theory]
    [Trait("Category", "Long")]
    [InlineData(false)]
    [InlineData(true)]
    public void A_replica_catches_up_although_its_peers_reach_checkpoints_at_different_times(bool isStaggered)
    {
        int[] lags = isStaggered ? [0, 1, 5, 9] : [0, 0, 0, 0]; // in batches, with a checkpoint every 4
        var cluster = new ClusterUnderTest(7, static o => o with { PrimaryTerm = TimeSpan.FromDays(1) });
        var held = new List<(int To, Input Input)>();
        var ordered = 1L;
        bool IsEarly(int to, in Vote vote) =>
            to < 4 && vote.Sequence.Value > Math.Max(1, ordered - Math.Min(lags[to], ordered * lags[to] / 20));
        cluster.Loses = (from, to, input) =>
        {
            if (from is not (4 or 5))
                return false;
            if (to == 6)
                return true;
            if (input.Kind != InputKind.Vote || input.Vote.Phase != VotePhase.Commit || !IsEarly(to, input.Vote))
                return false;
            held.Add((to, input));
            return true;
        };
        cluster.Submit(Make.Ping());
        cluster.Cut.Add(6);
        for (var i = 1; i <= 1200; i++)
        {
            if (i == 60)
                cluster.Cut.Clear();
            ordered++;
            cluster.Submit(Make.Request(i));
            foreach (var delayed in held.Where(message => !IsEarly(message.To, message.Input.Vote)).ToArray())
            {
                held.Remove(delayed);
                cluster.Give(delayed.To, delayed.Input);
            }

            cluster.Settle();
            cluster.Pass(TimeSpan.FromMilliseconds(50));
            cluster.Forget();
            if (cluster[6].Replica.LastExecuted.Value > 60)
                return;
        }

        Assert.Fail($"It was back for a minute: {cluster}");
    }

    /// <summary>
    /// In a cluster of four, replica 2 sends nothing to the lagging replica 3, and messages from replica 1 to replica 3
    /// are delayed by two and a half checkpoint intervals.
    /// </summary>
    [Theory]
    [InlineData(0)]
    [InlineData(500)]
    public void A_replica_catches_up_although_one_link_is_slow(int milliseconds)
    {
        var cluster = new ClusterUnderTest(configure: static o => o with { PrimaryTerm = TimeSpan.FromDays(1) });
        cluster.Delay = (from, to) => TimeSpan.FromMilliseconds((from, to) == (1, 3) ? milliseconds : 0);
        cluster.Drop(from: 2, to: 3);
        cluster.Submit(Make.Ping());
        cluster.Cut.Add(3);
        for (var i = 1; i <= 1200; i++)
        {
            if (i == 60)
                cluster.Cut.Clear();
            cluster.Submit(Make.Request(i));
            cluster.Pass(TimeSpan.FromMilliseconds(50));
            cluster.Forget();
            if (cluster[3].Replica.LastExecuted.Value > 60)
                return;
        }

        Assert.Fail($"It was back for a minute: {cluster}");
    }

    /// <summary>
    /// Peers send a replica that is this far behind neither proposals nor votes that it could not keep. They would use
    /// the bandwidth that its state transfer needs.
    /// </summary>
    [Fact]
    public void A_replica_that_missed_more_than_its_log_holds_is_sent_only_the_certificate()
    {
        var donor = VotesTests.Donor(1, replicas: 4, last: 16);
        var open = Make.PrePrepare(17, Make.Request(16));
        donor.Step(open);

        donor.Step(new Status(View.Initial, true, new(8), new(8), new(2)));
        Assert.Equal(Make.Prepare(open, 1), Assert.Single(donor.Effects, static e => e.IsVote).Vote);
        donor.Step(new Status(View.Initial, true, new(0), new(0), new(3)));
        Assert.IsType<StableCheckpoint>(
            Assert.Single(donor.Effects, static e => e.Kind is EffectKind.Send or EffectKind.Relay).Message
        );
    }
}
