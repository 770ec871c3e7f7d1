using static OrleansPbft.Core.Tests.Claims;
using static OrleansPbft.Core.Tests.TransferTests;

namespace OrleansPbft.Core.Tests;

/// <summary>Whole clusters that lose a primary, messages or connections, and then continue.</summary>
public sealed class CatchUpTests
{
    /// <summary>Ten requests wait when their primary dies. The next view executes each of them once.</summary>
    [Theory]
    [InlineData(4)]
    [InlineData(5)]
    [InlineData(6)]
    [InlineData(7)]
    public void Requests_that_waited_at_a_dead_primary_run_exactly_once(int replicas)
    {
        var cluster = new ClusterUnderTest(replicas);
        cluster.Submit(Make.Ping());
        cluster.Cut.Add(0);
        cluster.Submit([.. Enumerable.Range(1, 10).Select(static i => Make.Request(i))]);
        var living = Enumerable.Range(1, replicas - 1).ToArray();

        Assert.True(
            cluster.Pass(TimeSpan.FromSeconds(5), () => living.All(i => cluster[i].Service.Applied.Count == 10))
        );

        Assert.All(living, i => Assert.Equal(new View(1), cluster[i].Replica.View));
        Assert.All(living, i =>
            Assert.Equal(
                Enumerable.Range(1, 10).Select(static o => $"op 1/1/{o}").Order(),
                cluster[i].Service.Applied.Order()
            )
        );
        Assert.All(living, i => Assert.Equal(11, cluster.RepliesOf(i).DistinctBy(static r => r.Request).Count()));
        cluster.Cut.Clear();
        Assert.True(cluster.Pass(TimeSpan.FromSeconds(5), () => cluster[0].Service.Applied.Count == 10));
        Assert.Equal(new View(1), cluster[0].Replica.View);
    }

    /// <summary>f dead primaries in a row cost f view changes, not more.</summary>
    [Fact]
    public void F_dead_primaries_in_a_row_cost_f_view_changes()
    {
        var cluster = new ClusterUnderTest(7);
        cluster.Cut.UnionWith([0, 1]);
        cluster.Submit(Make.Ping());

        Assert.True(
            cluster.Pass(TimeSpan.FromSeconds(10), () =>
                Enumerable.Range(2, 5).All(i => cluster[i].Replica.LastExecuted == new SequenceNumber(1))
            )
        );

        Assert.All(Enumerable.Range(2, 5), i => Assert.Equal(new View(2), cluster[i].Replica.View));
    }

    /// <summary>All messages of a view change are lost. When the network works again, they are sent again.</summary>
    [Fact]
    public void A_view_change_completes_after_all_its_messages_were_lost()
    {
        var cluster = new ClusterUnderTest();
        cluster.Submit(Make.Ping());
        cluster.Cut.Add(0);
        cluster.Submit(Make.Request(1));
        cluster.Drop(MessageKind.ViewChange);
        cluster.Drop(MessageKind.NewView);
        cluster.Drop(MessageKind.Status);
        Assert.False(cluster.Pass(TimeSpan.FromSeconds(5), () => cluster[1].Service.Applied.Count > 0));
        cluster.AllowAll();

        Assert.True(
            cluster.Pass(TimeSpan.FromSeconds(4), () =>
                Enumerable.Range(1, 3).All(i => cluster[i].Service.Applied.Count == 1)
            )
        );
    }

    /// <summary>A lost SUSPECT is sent again, so f + 1 of them count at the same time.</summary>
    [Fact]
    public void Lost_suspicions_are_sent_again()
    {
        var cluster = new ClusterUnderTest();
        cluster.Submit(Make.Ping());
        cluster.Cut.Add(0);
        cluster.Drop(MessageKind.Suspect);
        cluster.Submit(Make.Request(1));
        cluster.Pass(TimeSpan.FromSeconds(3));
        Assert.All(Enumerable.Range(1, 3), i => Assert.Equal(View.Initial, cluster[i].Replica.View));
        cluster.AllowAll();

        Assert.True(cluster.Pass(TimeSpan.FromSeconds(3), () => cluster[1].Service.Applied.Count == 1));
    }

    /// <summary>A replica that missed several views and checkpoints catches up, even if the cluster is idle.</summary>
    [Fact]
    public void A_replica_that_missed_views_and_checkpoints_catches_up()
    {
        var cluster = new ClusterUnderTest();
        cluster.Submit(Make.Ping());
        cluster.Cut.Add(3);
        var number = 0;
        for (var view = 0; view < 3; view++)
        {
            for (var i = 0; i < 5; i++)
                cluster.Submit(Make.Request(++number));
            Depose(cluster, view);
        }

        Depose(cluster, 3); // the primary of view 3 is the replica that is cut off
        cluster.Submit(Make.Request(++number));
        Assert.True(cluster.Pass(TimeSpan.FromSeconds(5), () => cluster[1].Service.Applied.Count == number));
        Assert.Equal((new View(4), true), (cluster[1].Replica.View, cluster[1].Replica.IsActive));
        cluster.Pass(TimeSpan.FromSeconds(1));
        cluster.Cut.Clear();

        Assert.True(
            cluster.Pass(TimeSpan.FromSeconds(4), () =>
                cluster[3].Replica.LastExecuted == cluster[1].Replica.LastExecuted
            )
        );
        cluster.AssertAllAt(cluster[1].Replica.LastExecuted.Value, 0, 1, 2, 3);
        Assert.Equal((new View(4), true), (cluster[3].Replica.View, cluster[3].Replica.IsActive));
        cluster.Cut.Add(2); // now replica 3 is needed for a quorum
        cluster.Submit(Make.Request(++number));
        Assert.True(cluster.Pass(TimeSpan.FromSeconds(1), () => cluster[1].Service.Applied.Count == number));
    }

    /// <summary>
    /// A replica missed a view change, and fetches states faster than it sends STATUS. The others' votes show it the
    /// view, but it gets the NEW-VIEW only after a STATUS.
    /// </summary>
    [Fact]
    public void A_replica_that_missed_a_view_change_and_fetches_states_still_sends_its_status()
    {
        var donors = Donors(last: 4, operations: 1);
        var behind = new ReplicaUnderTest(self: 3);
        var said = 0;
        for (var at = 24; at <= 240; at += 24)
        {
            foreach (var donor in donors)
                Run(donor, (int)donor.Replica.LastExecuted.Value + 1, at, operations: 1);
            for (var i = 1; i < 3; i++)
                behind.Step(new Vote(VotePhase.Commit, new(1), new(at), D("x"), new(i)));
            Announce(behind, donors, at);
            Serve(behind, donors);
            Assert.Equal(
                (at, 1L, false),
                (behind.Replica.LastExecuted.Value, behind.Replica.View.Number, behind.Replica.IsActive)
            );
            behind.Tick(behind.Options.StatusInterval * 0.8);
            said += behind.Broadcast<Status>().Count();
        }

        Assert.InRange(said, 5, 10);
    }

    /// <summary>
    /// A batch that committed at only one replica is executed by all others at the same sequence number, in any later
    /// view.
    /// </summary>
    [Fact]
    public void A_batch_that_committed_at_one_replica_is_carried_over_to_the_next_view()
    {
        var cluster = new ClusterUnderTest();
        cluster.Drop(MessageKind.Commit);
        cluster.Allow(MessageKind.Commit, to: 2);
        cluster.Submit(Make.Ping());
        Assert.Equal([0, 0, 1, 0], cluster.Members.Select(static m => m.Replica.LastExecuted.Value));
        cluster.Cut.Add(2); // replica 2 can tell nobody
        cluster.AllowAll();
        Depose(cluster, 0);
        Assert.True(
            cluster.Pass(TimeSpan.FromSeconds(2), () => cluster[0].Replica.LastExecuted == new SequenceNumber(1))
        );
        cluster.Cut.Clear();
        cluster.Pass(TimeSpan.FromSeconds(2));

        cluster.AssertAllAt(1, 0, 1, 2, 3);
        Assert.Single(cluster.RepliesOf(2).DistinctBy(static r => r.Request));
    }

    /// <summary>With one replica down, one view change is enough.</summary>
    [Fact]
    public void One_dead_backup_does_not_keep_views_changing()
    {
        var cluster = new ClusterUnderTest(configure: static o => o with { PrimaryTerm = TimeSpan.FromDays(1) });
        cluster.Cut.Add(3);
        cluster.Submit(Make.Ping());
        Depose(cluster, 0);
        for (var i = 1; i <= 20; i++)
        {
            cluster.Submit(Make.Request(i));
            cluster.Pass(TimeSpan.FromSeconds(1));
        }

        Assert.All(Enumerable.Range(0, 3), i =>
            Assert.Equal((new View(1), 20), (cluster[i].Replica.View, cluster[i].Service.Applied.Count))
        );
    }

    /// <summary>
    /// After a long outage of more than f replicas, the first commit comes within two maximal time-outs after the
    /// network works again.
    /// </summary>
    [Fact]
    public void Requests_commit_within_two_maximal_time_outs_after_a_long_outage()
    {
        var cluster = new ClusterUnderTest(configure: static o =>
            o with
            {
                MaxViewChangeTimeout = TimeSpan.FromSeconds(8),
            }
        );
        cluster.Submit(Make.Ping());
        cluster.Cut.UnionWith([0, 1]);
        cluster.Submit(Make.Request(1));
        Assert.False(
            cluster.Pass(
                TimeSpan.FromMinutes(5),
                () => cluster[2].Service.Applied.Count > 0,
                TimeSpan.FromMilliseconds(250)
            )
        );
        cluster.Cut.Clear();

        Assert.True(
            cluster.Pass(TimeSpan.FromSeconds(16), () => cluster.Members.All(static m => m.Service.Applied.Count == 1))
        );
    }

    /// <summary>
    /// A peer in an earlier view, or one that waits for ours to begin, gets the NEW-VIEW as its primary signed it. A
    /// peer in a later view gets our status.
    /// </summary>
    [Fact]
    public void A_peer_in_an_earlier_view_is_sent_the_new_view()
    {
        var backup = new ReplicaUnderTest(self: 3);
        var newView = ViewChangeTests.NewView(backup, 2, Of(0, view: 2), Of(1, view: 2), Of(2, view: 2));
        backup.Step(newView);

        backup.Step(new Status(new(1), true, new(0), new(0), new(0)));
        Assert.Same(newView, Assert.Single(backup.Effects, static e => e.Kind == EffectKind.Relay).Message);
        backup.Step(new Status(new(2), false, new(0), new(0), new(1)));
        Assert.Same(newView, Assert.Single(backup.Effects, static e => e.Kind == EffectKind.Relay).Message);
        Assert.Single(backup.Events(ProtocolEventKind.Resent));

        backup.Now = backup.Now.Plus(TimeSpan.FromMilliseconds(125));
        backup.Step(new Status(new(2), true, new(0), new(0), new(0)));
        backup.Step(new Status(new(2), false, new(0), new(0), new(2))); // this NEW-VIEW is the peer's own
        Assert.DoesNotContain(backup.Effects, static e => e.Kind is EffectKind.Relay or EffectKind.Send);
        backup.Step(new Status(new(5), true, new(0), new(0), new(1)));
        Assert.Equal(new(2), Assert.Single(backup.Sent<Status>(1)).View);
    }

    /// <summary>The primary sends its own NEW-VIEW again, with a new tag.</summary>
    [Fact]
    public void The_primary_sends_its_new_view_again()
    {
        var primary = new ReplicaUnderTest(self: 1);
        ViewChangeTests.Leave(primary);
        primary.StepAll(Of(2, view: 1), Of(3, view: 1));

        primary.Step(new Status(View.Initial, true, new(0), new(0), new(0)));

        Assert.Equal(new(1), Assert.Single(primary.Sent<NewView>(0)).View);
    }

    /// <summary>
    /// While no view is active, a replica sends its VIEW-CHANGE to peers in earlier views, and to all with each status.
    /// </summary>
    [Fact]
    public void A_view_change_is_sent_again_until_the_view_begins()
    {
        var backup = new ReplicaUnderTest(self: 3);
        ViewChangeTests.Leave(backup, 0, 2);
        var said = Assert.Single(backup.Broadcast<ViewChange>());

        Assert.Same(
            said,
            Assert
                .Single(backup.Tick(backup.Options.StatusInterval), static e =>
                    e is { Kind: EffectKind.Broadcast, IsVote: false, Message: ViewChange }
                )
                .Message
        );
        backup.Step(new Status(View.Initial, true, new(0), new(0), new(1)));
        Assert.Same(said, Assert.Single(backup.Sent<ViewChange>(1)));

        backup.Step(ViewChangeTests.NewView(backup, 1, Of(0, view: 1), Of(1, view: 1), Of(2, view: 1)));
        backup.Tick(backup.Options.HeartbeatInterval);
        Assert.Empty(backup.Broadcast<ViewChange>());
    }

    /// <summary>
    /// A replica answers one status of each peer in half an interval, and sends only what the peer lacks.
    /// </summary>
    [Fact]
    public void A_status_is_answered_with_the_messages_that_its_sender_lacks()
    {
        var backup = new ReplicaUnderTest().WithFirstBatch();
        for (var n = 2; n <= 3; n++)
            backup.Execute(Make.PrePrepare(n, Make.Request(n - 1)));

        backup.Step(new Status(View.Initial, true, new(0), new(2), new(2)));
        Assert.Equal(
            [3, 3],
            backup
                .Effects.Where(static e => e is { Kind: EffectKind.Send, IsVote: true })
                .Select(static e => e.Vote.Sequence.Value)
        );
        // The peer must ask for the proposal if it lacks that too.
        Assert.DoesNotContain(backup.Effects, static e => e.Kind == EffectKind.Relay);
        backup.Step(new Status(View.Initial, true, new(0), new(2), new(2)));
        Assert.Equal([IgnoreReason.TooSoon], backup.Ignored);
        backup.Step(new Status(View.Initial, true, new(0), new(3), new(3)));
        Assert.DoesNotContain(backup.Effects, static e => e.Kind is EffectKind.Relay or EffectKind.Send);
        // The peer is in another view, so our votes do not help it.
        backup.Step(new Status(new(4), true, new(0), new(1), new(0)));
        Assert.DoesNotContain(backup.Effects, static e => e.IsVote);
    }

    /// <summary>
    /// A peer executes nothing during its state transfer, so its last executed number does not show which votes it
    /// lacks. The other replicas may still need its next votes.
    /// </summary>
    [Fact]
    public void A_peer_that_fetches_the_state_is_sent_votes_only_where_it_has_not_committed()
    {
        var backup = new ReplicaUnderTest().WithFirstBatch();
        Run(backup, 2, 6);
        backup.Step(Make.PrePrepare(7, Make.Ping()));

        backup.Step(new Status(View.Initial, true, new(4), new(0), new(2)));

        var sent = Assert.Single(backup.Effects, static e => e is { Kind: EffectKind.Send, IsVote: true });
        Assert.Equal(new(7), sent.Vote.Sequence);
    }

    /// <summary>
    /// A Byzantine primary sends its NEW-VIEW to one replica, and falls silent. Only that replica has the certificate
    /// of the starting checkpoint. Its next VIEW-CHANGE carries it to the others.
    /// </summary>
    [Fact]
    public void A_certificate_that_only_one_correct_replica_has_starts_the_next_view()
    {
        var cluster = new ClusterUnderTest(); // a checkpoint every 4 batches; replica 3 is Byzantine
        cluster.Cut.Add(3);
        cluster.Drop(MessageKind.Commit, to: 2);
        for (var i = 1; i <= 4; i++)
            cluster.Submit(Make.Request(i));
        Assert.Equal([4, 4, 0], cluster.Members[..3].Select(static m => m.Replica.LastExecuted.Value));
        cluster.AllowAll();
        cluster.Drop(MessageKind.StableCheckpoint);
        for (var view = 0; view < 3; view++)
        {
            for (var i = 0; i < 3; i++)
                cluster[i].StepAll(GivesUp(3, view), GivesUp((i + 1) % 3, view));
        }

        var secret = Of(3, view: 3, held: new(new(4), cluster[0].State.ComputeDigest()));
        cluster[1]
            .Step(
                NewView(
                    cluster[0].Options.Cluster,
                    cluster[0].Broadcast<ViewChange>().Last(),
                    cluster[1].Broadcast<ViewChange>().Last(),
                    secret
                )
            );
        Assert.Equal(
            (new View(3), true, new SequenceNumber(4)),
            (cluster[1].Replica.View, cluster[1].Replica.IsActive, cluster[1].Replica.StableCheckpoint)
        );
        foreach (var i in new[] { 0, 2 })
            cluster[i].StepAll(GivesUp(3, view: 3), GivesUp(2 - i, view: 3));

        Assert.True(
            cluster.Pass(TimeSpan.FromSeconds(20), () =>
                cluster.Members[..3].All(static m => m.Replica is { IsActive: true, LastExecuted.Value: >= 4 })
            )
        );
        Assert.Equal(new(4), Assert.Single(cluster.BroadcastBy<NewView>(0)).Decision.Start.Sequence);
        cluster.Submit(Make.Request(5));
        Assert.True(
            cluster.Pass(TimeSpan.FromSeconds(10), () =>
                cluster.Members[..3].All(static m => m.Service.Applied.Count == 5)
            )
        );
    }

    /// <summary>Ends <paramref name="view"/>: all replicas that are not cut off suspect it.</summary>
    private static void Depose(ClusterUnderTest cluster, long view)
    {
        cluster.Suspect(new(view), [.. Enumerable.Range(0, cluster.Members.Length)]);
        cluster.Settle();
    }

    /// <summary>If each fetched state postponed the STATUS, the replica would never ask for a lost NEW-VIEW.</summary>
    [Fact]
    public void A_replica_that_keeps_fetching_states_still_asks_for_the_new_view()
    {
        var donors = Donors();
        var behind = new ReplicaUnderTest(self: 3);
        ViewChangeTests.Leave(behind, 0, 1);
        var said = 0;
        for (var last = 20; last <= 100; last += 20)
        {
            if (last > 20)
                foreach (var donor in donors)
                    Run(donor, last - 19, last);
            Announce(behind, donors, last);
            Assert.NotEmpty(Fetches(behind));
            Serve(behind, donors);
            Assert.Equal(last, behind.Replica.LastExecuted.Value);
            behind.Tick(TimeSpan.FromMilliseconds(200));
            said += behind.Broadcast<Status>().Count();
        }

        Assert.True(said > 0, "In a second it never said that it is in no view.");
    }

    /// <summary>
    /// A large proposal may still be on its way, so a STATUS that shows a peer to be behind brings it no copies.
    /// </summary>
    [Fact]
    public void Proposals_are_sent_again_only_to_a_peer_that_asks_for_them()
    {
        var backup = new ReplicaUnderTest().WithFirstBatch();
        for (var n = 2; n <= 5; n++)
            backup.Step(Make.PrePrepare(n, Make.Request(n - 1)));
        for (var i = 0; i < 8; i++)
        {
            backup.Remember([
                .. backup.Tick(backup.Options.StatusInterval),
                .. backup.Step(new Status(View.Initial, true, SequenceNumber.Zero, new(1), new(2))),
            ]);
            Assert.DoesNotContain(backup.Effects, static e =>
                e is { Kind: EffectKind.Relay or EffectKind.Send, IsVote: false, Message: PrePrepare or FetchedBatch }
            );
        }

        backup.Step(new FetchBatch(new(2), FetchBatch.AnyProposal, new(2)));

        Assert.Single(backup.Effects, static e =>
            e is { Kind: EffectKind.Relay, Message: PrePrepare { Sequence.Value: 2 } }
        );
    }

    /// <summary>
    /// At each new checkpoint, a Byzantine donor claims that it no longer has the requested state. The replica must not
    /// restart its transfer for that, and discard what correct donors are sending.
    /// </summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_donor_that_claims_to_have_nothing_does_not_starve_a_transfer(bool lies)
    {
        // There is a checkpoint every 500 ms, and an answer with chunks takes 200 ms. At each checkpoint replica 2 says
        // at once that it has nothing.
        var donors = Donors();
        var behind = Behind(donors);
        var under = new PriorityQueue<Chunks, long>();
        var last = 20;
        var asked = new int[3];
        for (var ms = 0; ms < 60_000; ms += 10)
        {
            behind.Now = Make.Noon.Plus(TimeSpan.FromMilliseconds(ms));
            List<(int To, FetchChunks Fetch)> fetches = ms == 0 ? [.. Fetches(behind)] : [];
            if (ms > 0)
                Step(Input.Tick);
            if (ms % 500 == 100)
            {
                foreach (var donor in donors)
                    Run(donor, last + 1, last + 4);
                last += 4;
                var digest = donors[0].State.ComputeDigest();
                foreach (var i in new[] { 0, 1, 2 })
                    Step(Input.Of(new Checkpoint(new(last), digest, new(i))));
                if (lies)
                    for (var n = last - 80; n < last; n += 4)
                        if (n > 0)
                            Step(Input.Of(new Chunks(new(n), [], new(2))));
            }

            while (under.TryPeek(out _, out var at) && at <= ms)
                Step(Input.Of(under.Dequeue()));
            for (var i = 0; i < fetches.Count && i < 1000; i++)
            {
                var (to, fetch) = fetches[i];
                asked[to]++;
                if (lies && to == 2)
                    Step(Input.Of(new Chunks(fetch.Sequence, [], new(2))));
                else
                    under.Enqueue(Answer(donors[to], fetch), ms + 200);
            }

            if (behind.Replica.LastExecuted.Value >= 20)
                return;

            void Step(Input input)
            {
                behind.Step(input);
                fetches.AddRange(Fetches(behind));
            }
        }

        Assert.Fail(
            $"A minute, {last / 4} checkpoints, and it has executed {behind.Replica.LastExecuted}; asked {string.Join(", ", asked)} times."
        );
    }
}
