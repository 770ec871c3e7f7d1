using static OrleansPbft.Core.Tests.Claims;

namespace OrleansPbft.Core.Tests;

/// <summary>
/// A view change takes one correct replica's pre-prepared entry as proof that a batch's timestamp was plausible. So no
/// correct replica may accept a far-off timestamp for a batch that has not committed.
/// </summary>
/// <remarks>
/// The attacks first offer <c>Bait</c>, a batch with almost the largest timestamp, and then <c>Poison</c>, which is one
/// microsecond later and would leave no valid time for later batches.
/// </remarks>
public sealed class FarFutureTimestampTests
{
    private static readonly Batch Bait = Make.Batch(new(WireLimits.MaxTimestamp - 1), Make.Ping());
    private static readonly Batch Poison = Make.Batch(new(WireLimits.MaxTimestamp), Make.Ping());

    /// <summary>
    /// Replica 0 of four is Byzantine. No message between correct replicas is lost or late, and all clocks are right.
    /// </summary>
    [Theory]
    [InlineData(4, false)]
    [InlineData(4, true)]
    [InlineData(128, true)]
    public void A_restart_before_a_fetched_state_is_saved_does_not_let_a_far_future_timestamp_commit(int k, bool baits)
    {
        var cluster = new ClusterUnderTest(configure: o => o with { CheckpointInterval = k, LogWindow = 2 * k });

        // Replica 0 sends replica 3 nothing up to the checkpoint, so replica 3 fetches the state from replicas 1 and 2.
        cluster[3].KeepsStates = false;
        cluster.Drop(from: 0, to: 3);
        for (var n = 1; n <= k; n++)
        {
            cluster.Submit(n == 1 ? Make.Ping() : Make.Request(n - 1), to: 0);
            cluster.Settle();
        }

        Assert.True(
            cluster.Pass(TimeSpan.FromSeconds(2), () => cluster[3].Replica.LastExecuted.Value == k),
            $"{cluster}"
        );
        Assert.Equal(k, cluster[3].Replica.StableCheckpoint.Value);
        cluster.Cut.Add(0);

        // Replica 3 is offered the bait at a sequence number that its fetched state covers. It restarts before that
        // state is saved.
        if (baits)
            cluster.Give(3, Input.Of(Make.PrePrepare(k, Bait)));
        cluster[3].Journal.RemoveAll(static record => record.Kind == JournalRecordKind.StateFetched);
        cluster.Restart(3);

        // The next proposal is dated a microsecond later. Then replica 0 resigns, and claims to have prepared that
        // proposal.
        cluster.Give(3, Input.Of(Make.PrePrepare(k + 1, Poison)));
        Claim(cluster, faulty: [0], view: 1, new(new(k + 1), Poison.Digest, View.Initial), StateOf(cluster, 1));

        AssertGoesOn(cluster, Make.Request(k), correct: [1, 2, 3]);
    }

    /// <summary>
    /// Replicas 0 and 1 of seven are Byzantine. No replica restarts, and all clocks are right. Messages to replicas 5
    /// and 6 are lost or late for a while.
    /// </summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_late_new_view_does_not_let_a_far_future_timestamp_commit(bool baits)
    {
        // View 1 does not begin. Replicas 0 to 4 execute four batches in view 2. Replica 5 stays in view 0, and fetches
        // their state.
        var cluster = new ClusterUnderTest(7);
        cluster.Drop(to: 5);
        cluster.Allow(MessageKind.StableCheckpoint, to: 5);
        cluster.Allow(MessageKind.Chunks, to: 5);
        cluster.Drop(from: 0, to: 5);
        cluster.Drop(from: 1, to: 5);
        cluster.Drop(to: 6);
        cluster.Drop(MessageKind.ViewChange, to: 1);
        cluster.Drop(MessageKind.Request, to: 0);
        cluster.Submit(Make.Ping());
        Assert.True(
            cluster.Pass(TimeSpan.FromSeconds(20), () =>
                cluster[2].Replica is { View.Number: 2, LastExecuted.Value: 1 }
            ),
            $"{cluster}"
        );
        for (var n = 2; n <= 4; n++)
            cluster.Submit(Make.Request(n - 1));
        Assert.True(
            cluster.Pass(TimeSpan.FromSeconds(16), () =>
                cluster[5].Replica is { View.Number: 0, LastExecuted.Value: 4 }
            ),
            $"{cluster}"
        );
        cluster.Cut.UnionWith([0, 1]);

        // Replica 5 is offered the bait at sequence number 4, and then leaves view 0. Replica 1 uses that VIEW-CHANGE
        // for a valid NEW-VIEW, in which it tries to re-propose the bait.
        if (baits)
            cluster.Give(5, Input.Of(Make.PrePrepare(4, Bait)));
        ViewChange Said(int i) =>
            cluster.BroadcastBy<ViewChange>(i).First(static viewChange => viewChange.View.Number == 1);
        for (var i = 2; i <= 4; i++)
            cluster.Give(5, Input.Of(Said(i)));
        LogEntry bait = new(new(4), Bait.Digest, View.Initial);
        ViewChange OfByzantine(int i) => baits ? Lie(i, 1, bait, Held(0)) : Of(i, view: 1);
        cluster.Give(6, Input.Of(Claims.NewView(new(7), OfByzantine(0), OfByzantine(1), Said(2), Said(3), Said(5))));

        // Replica 6 is offered the bait too. The next proposal is dated a microsecond later.
        cluster.Give(6, Input.Of(Make.PrePrepare(4, Bait, sender: 1, view: 1)));
        cluster.Give(6, Input.Of(Make.PrePrepare(5, Poison, sender: 1, view: 1)));

        // All correct replicas reach view 2. One of them suspects the primary because a request is not executed, and
        // the Byzantine replicas join the suspicion.
        cluster.AllowAll();
        cluster.Drop(MessageKind.Request, to: 2);
        cluster.Pass(TimeSpan.FromSeconds(3));
        Claim(cluster, faulty: [0, 1], view: 3, new(new(5), Poison.Digest, new(1)), StateOf(cluster, 2));
        cluster.Submit(Make.Request(4), to: 4);
        Assert.True(
            cluster.Pass(TimeSpan.FromSeconds(10), () => cluster[3].Replica is { View.Number: 3, IsActive: true }),
            $"{cluster}"
        );

        AssertGoesOn(cluster, Make.Request(5), correct: [2, 3, 4, 5, 6]);
    }

    /// <summary>
    /// Replicas 0 and 6 of seven are Byzantine, and the primary of the delayed view is correct. That primary must not
    /// derive its timestamp from the re-proposal's, because its pre-prepared entry would give the Byzantine replicas
    /// the one correct witness that they need.
    /// </summary>
    [Fact]
    public void A_correct_primary_does_not_build_on_an_invented_timestamp()
    {
        var cluster = new ClusterUnderTest(7);
        cluster.Cut.UnionWith([0, 2, 3, 4, 5, 6]);
        LogEntry bait = new(new(1), Bait.Digest, View.Initial);
        foreach (var i in new[] { 0, 5, 6 })
            cluster.Give(1, Input.Of(Lie(i, view: 1, bait, Held(0))));
        foreach (var i in new[] { 2, 3 })
            cluster.Give(1, Input.Of(Of(i, view: 1)));
        cluster.Give(1, Input.Of(new FetchedBatch(new(1), Bait, new(5))));
        Assert.True(cluster[1].Replica is { IsActive: true, View.Number: 1 }, $"{cluster}");

        cluster.Submit(Make.Ping(client: 2), to: 1);
        cluster.Settle();

        Assert.Equal(cluster.Now, Assert.Single(cluster.BroadcastBy<PrePrepare>(1)).Batch.Timestamp);
    }

    /// <summary>
    /// The clock of replica 0 of four is a year ahead for one proposal. After the clock is corrected, replica 3 becomes
    /// Byzantine. The threat model counts replica 0 as faulty until a stable checkpoint has passed that proposal. The
    /// first test case shows why.
    /// </summary>
    [Theory]
    [InlineData(false, 365)]
    [InlineData(true, 0)]
    public void A_wrong_clock_helps_a_later_Byzantine_replica_only_until_the_next_stable_checkpoint(
        bool isPassed,
        int daysAhead
    )
    {
        var cluster = new ClusterUnderTest();
        cluster.LeaderOf(0).Step(cluster.Now, LeaderInput.WallClock(cluster.Now.Plus(TimeSpan.FromDays(365))), new());
        cluster.Submit(Make.Ping());
        var refused = Assert.Single(cluster.BroadcastBy<PrePrepare>(0));
        cluster.LeaderOf(0).Step(cluster.Now, LeaderInput.WallClock(cluster.Now), new());
        if (isPassed)
        {
            Assert.True(cluster.Pass(TimeSpan.FromSeconds(20), () => cluster[1].Replica.LastExecuted.Value > 0));
            for (var n = 1; cluster[0].Replica.StableCheckpoint.Value == 0; n++)
                cluster.Submit(Make.Request(n));
        }

        var (view, executed) = (cluster[1].Replica.View.Next, cluster[1].Replica.LastExecuted);
        cluster.Cut.Add(3);
        Claim(cluster, faulty: [3], view.Number, new(new(1), refused.Digest, View.Initial), Held(0));
        if (isPassed)
            cluster.Give(1, Input.Resign);
        cluster.Submit(Make.Ping(client: 2));
        Assert.True(cluster.Pass(TimeSpan.FromSeconds(20), () => cluster[1].Replica.LastExecuted > executed));

        Assert.Equal(view, cluster[1].Replica.View);
        Assert.Equal(daysAhead, Math.Round(cluster[1].State.LastTimestamp.Since(cluster.Now).TotalDays));
    }

    private static CheckpointId StateOf(ClusterUnderTest cluster, int replica) =>
        new(cluster[replica].Replica.LastExecuted, cluster[replica].State.ComputeDigest());

    private static ViewChange Lie(int byzantine, long view, LogEntry entry, CheckpointId held) =>
        new(new(view), Certificate(held), [entry], [entry], new(byzantine), Make.Bytes($"lie {byzantine} {view}"));

    private static void Claim(ClusterUnderTest cluster, int[] faulty, long view, LogEntry entry, CheckpointId held)
    {
        foreach (var to in Enumerable.Range(0, cluster.Members.Length).Except(faulty))
        {
            foreach (var byzantine in faulty)
                cluster.Give(to, Input.Of(Lie(byzantine, view, entry, held)));
        }
    }

    /// <summary>
    /// Asserts that the cluster keeps working while the Byzantine replicas are silent. Only messages that the real
    /// decoder would reject are lost. After half an hour, all correct replicas restart.
    /// </summary>
    private static void AssertGoesOn(ClusterUnderTest cluster, Request request, int[] correct)
    {
        var limits = new WireLimits(cluster[0].Options);
        cluster.Loses = (_, _, input) =>
            input.Kind == InputKind.PrePrepare
            && BatchEncoding.TryRead(input.PrePrepare.Batch.Encoding, limits, out _, out _) != RejectReason.None;
        cluster.Pass(TimeSpan.FromSeconds(5));
        for (var round = 0; round < 360; round++)
        {
            foreach (var i in round == 180 ? correct : [])
                cluster.Restart(i);
            cluster.Forget();
            cluster.Submit(request);
            cluster.Pass(TimeSpan.FromSeconds(10), step: TimeSpan.FromMilliseconds(250));
            if (
                correct.All(i =>
                    cluster
                        .RepliesOf(i)
                        .Any(reply => reply.Request == request.Id && reply.Status == ReplyStatus.Executed)
                )
            )
                return;
        }

        Assert.Fail(
            $"Nothing for an hour. The agreed time is {cluster[correct[0]].State.LastTimestamp.Microseconds}: {cluster}"
        );
    }
}
