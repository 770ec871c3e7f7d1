using static OrleansPbft.Core.Tests.Claims;
using static OrleansPbft.Core.Tests.TransferTests;

namespace OrleansPbft.Core.Tests;

/// <summary>
/// f Byzantine replicas send something to some replicas, and then fall silent. Every correct replica is needed now, and
/// the view must still begin.
/// </summary>
public sealed class PartialBroadcastTests
{
    private const int Far = 20;

    /// <summary>
    /// A quorum has changed to a view whose primary is silent. Meanwhile a certificate makes this replica fetch a
    /// state.
    /// </summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_transfer_does_not_end_the_wait_for_a_new_view(bool withTransfer)
    {
        var donors = Donors();
        CheckpointId held = new(new(Far), donors[0].State.ComputeDigest());
        var replica = new ReplicaUnderTest(self: 3);
        ViewChangeTests.Leave(replica, 0, 2);
        ViewChangeTests.Leave(replica, 0, 2);
        Assert.Equal(new View(2), replica.Replica.View);
        replica.StepAll(Of(0, view: 2), Of(1, view: 2)); // a quorum, together with the replica's own
        if (withTransfer)
        {
            Certify(replica, held);
            Serve(replica, donors);
            Assert.Equal(new(Far), replica.Replica.LastExecuted);
            Assert.Equal(ReplicaCondition.ViewChanging, replica.Replica.Snapshot().Condition);
        }

        var suspected = false;
        for (var i = 0; i < 600 && !suspected; i++)
        {
            replica.Tick(TimeSpan.FromSeconds(1));
            suspected |= replica.Broadcast<Suspect>().Any();
            replica.StepAll(Of(0, view: 2), Of(1, view: 2)); // they send their VIEW-CHANGEs again
            suspected |= replica.Broadcast<Suspect>().Any();
        }

        Assert.True(suspected);
    }

    /// <summary>
    /// A Byzantine primary completes a certificate in secret, and shows the NEW-VIEW that starts there to one replica
    /// only.
    /// </summary>
    [Theory]
    [InlineData(0)] // replica 0 has executed nothing
    [InlineData(2)]
    public void The_cluster_continues_after_only_one_replica_received_a_new_view(int receiver)
    {
        int[] correct = [0, 1, 2];
        var cluster = new ClusterUnderTest();
        cluster.Cut.Add(3); // Byzantine; this test sends its messages below
        cluster.Drop(MessageKind.Commit, to: 0);
        for (var i = 1; i <= 4; i++)
        {
            cluster.Submit(Make.Request(i));
            cluster.Pass(TimeSpan.FromMilliseconds(30), step: TimeSpan.FromMilliseconds(10));
        }

        Assert.Equal([0, 4, 4], correct.Select(i => cluster[i].Replica.LastExecuted.Value));
        cluster.DropVotes();
        cluster.Drop(MessageKind.Status);
        cluster.Drop(MessageKind.NewView);
        cluster.Drop(MessageKind.StableCheckpoint);
        for (var view = 0; view < 3; view++)
            Depose(cluster, view, correct);
        var said = correct
            .Select(i => cluster.BroadcastBy<ViewChange>(i).Last(static v => v.View == new View(3)))
            .ToArray();
        CheckpointId four = new(new(4), cluster[2].State.ComputeDigest());
        cluster.Give(
            receiver,
            Input.Of(Claims.NewView(cluster[2].Options.Cluster, said[0], said[2], Of(3, view: 3, held: four)))
        );
        Assert.Equal([receiver], correct.Where(i => cluster[i].Replica.StableCheckpoint == four.Sequence));
        Depose(cluster, 3, correct);
        cluster.AllowAll(); // the network works again

        cluster.Submit(Make.Request(5));
        Assert.True(
            cluster.Pass(TimeSpan.FromSeconds(5), () => correct.All(i => cluster[i].Service.Applied.Count == 5)),
            cluster.ToString()
        );
    }

    /// <summary>
    /// A Byzantine primary holds back its NEW-VIEW. When all others are in the next view, it sends that and its
    /// certificate to one replica.
    /// </summary>
    [Fact]
    public void The_cluster_continues_after_one_replica_received_a_delayed_new_view()
    {
        // Replicas 1 and 6 of seven are Byzantine. Only replicas 0, 2 and 5 execute batches 1 to 4, so a certificate
        // needs the signatures of both Byzantine replicas.
        int[] correct = [0, 2, 3, 4, 5];
        var cluster = new ClusterUnderTest(7);
        cluster.Cut.UnionWith([1, 6]);
        cluster.Drop(MessageKind.Commit, to: 3);
        cluster.Drop(MessageKind.Commit, to: 4);
        for (var i = 1; i <= 4; i++)
            cluster.Submit(Make.Request(i));
        Assert.Equal([4, 4, 0, 0, 4], correct.Select(i => cluster[i].Replica.LastExecuted.Value));

        cluster.DropVotes();
        cluster.Drop(MessageKind.Status);
        cluster.Drop(MessageKind.Checkpoint);
        for (var view = 0; view < 2; view++)
            Depose(cluster, view, correct);
        Assert.All(correct, i =>
            Assert.Equal((2L, true), (cluster[i].Replica.View.Number, cluster[i].Replica.IsActive))
        );
        CheckpointId four = new(new(4), cluster[0].State.ComputeDigest());
        ViewChange Said(int i) => cluster.BroadcastBy<ViewChange>(i).Last(static v => v.View == new View(1));
        cluster.Give(
            3,
            Input.Of(
                Claims.NewView(
                    cluster[0].Options.Cluster,
                    Said(0),
                    Of(1, view: 1, held: four, signers: 5),
                    Said(2),
                    Said(3),
                    Of(6, view: 1, held: four, signers: 5)
                )
            )
        );
        // After this message, both Byzantine replicas are silent.
        cluster.Give(3, Input.Of(new StableCheckpoint(Certificate(four, signers: 5), new(1))));
        cluster.Pass(cluster[3].Options.StatusInterval);
        Assert.Equal([0, 0, 4, 0, 0], correct.Select(i => cluster[i].Replica.StableCheckpoint.Value));
        cluster.AllowAll(); // the network works again

        cluster.Submit(Make.Request(5));
        Assert.True(
            cluster.Pass(TimeSpan.FromSeconds(5), () => correct.All(i => cluster[i].Service.Applied.Count == 5)),
            cluster.ToString()
        );
    }

    /// <summary>
    /// The next view starts at a lower checkpoint. This replica has dropped the log after it, so the others need its
    /// certificate.
    /// </summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_replica_sends_the_certificate_of_an_earlier_view_in_later_views(bool afterRestart)
    {
        var ahead = new ReplicaUnderTest(self: 3, replicas: 7);
        ViewChange[] first =
        [
            .. new[] { 0, 1, 2, 4, 5 }.Select(static i => Of(i, stable: i == 1 ? 8 : 4, view: 1, signers: 5)),
        ];
        ahead.Step(ViewChangeTests.NewView(ahead, 1, first));
        ahead.Step(
            ViewChangeTests.NewView(
                ahead,
                2,
                [.. new[] { 0, 1, 2, 4, 5 }.Select(static i => Of(i, stable: 4, view: 2, signers: 5))]
            )
        );
        Assert.Equal((8L, 2L), (ahead.Replica.StableCheckpoint.Value, ahead.Replica.View.Number));
        if (afterRestart)
            ahead = new(self: 3, replicas: 7, journal: ahead.Journal);

        ahead.Step(new Status(new(2), true, new(4), new(4), new(4)));

        Assert.Equal(Held(8), Assert.Single(ahead.Sent<StableCheckpoint>(4)).Certificate.Id);
    }

    /// <summary>
    /// The pre-prepared set drops its oldest digest when a sequence number gets a fifth. Another correct replica may
    /// have prepared that digest.
    /// </summary>
    [Fact]
    public void Correct_replicas_can_decide_a_new_view_however_often_the_digest_of_a_slot_changed()
    {
        // Replica 3 of four is Byzantine. Replica 1 prepares d at sequence number 1 in view 0, and is then cut off. The
        // others go through views 2, 3, 4 and 6, each with a proposal for that number that does not prepare.
        ReplicaUnderTest[] r = [new(0), new(1), new(2)];
        var d = Make.PrePrepare(1, Make.Ping());
        foreach (var replica in r)
            replica.Step(d);
        r[1].Step(Make.Prepare(d, 2));
        Assert.NotEmpty(r[1].Events(ProtocolEventKind.Prepared));
        for (var view = 1L; view <= 6; view++)
        {
            var said = new Dictionary<int, ViewChange>();
            foreach (var i in new[] { 0, 2 })
            {
                ViewChangeTests.Leave(r[i], i == 0 ? 2 : 0, 3);
                said[i] = r[i].Broadcast<ViewChange>().Last();
            }

            var primary = (int)(view % 4);
            if (primary == 1)
                continue;
            ViewChange[] set = [said[0], said[2], Of(3, view: view)];
            foreach (var i in new[] { 0, 2 })
            {
                if (i == primary)
                    r[i].StepAll(set.Where(s => s.Sender.Index != i));
                else
                    r[i].Step(Claims.NewView(r[i].Options.Cluster, set));
                Assert.Equal((new View(view), true), (r[i].Replica.View, r[i].Replica.IsActive));
                r[i]
                    .Step(
                        Make.PrePrepare(
                            1,
                            Make.Batch(Make.Noon.Plus(TimeSpan.FromMilliseconds(view)), Make.Ping(client: (int)view)),
                            sender: primary,
                            view: view
                        )
                    );
                Assert.True(
                    r[i].Events(ProtocolEventKind.PrePrepared).Any(),
                    $"view {view} replica {i}: {string.Join("; ", r[i].Effects)}"
                );
            }
        }

        // The network works again, and the Byzantine replica is silent from here on. All three go to view 8.
        foreach (var i in new[] { 0, 2 })
        {
            ViewChangeTests.Leave(r[i], i == 0 ? 2 : 0, 3);
            ViewChangeTests.Leave(r[i], i == 0 ? 2 : 0, 3);
        }

        r[1].StepAll(r[0].Broadcast<ViewChange>().Last(), r[2].Broadcast<ViewChange>().Last());
        ViewChange[] all = [.. r.Select(static replica => replica.Broadcast<ViewChange>().Last())];
        Assert.All(all, static viewChange => Assert.Equal(new View(8), viewChange.View));
        Assert.Null(ViewChangeDecision.Decide(r[0].Options.Cluster, all));

        r[0].Step(all[1]);
        r[0].Step(new Status(new(8), false, SequenceNumber.Zero, SequenceNumber.Zero, new(1)));
        var shown = Assert.Single(r[0].Effects, static e => e is { Kind: EffectKind.Relay, Message: NewView });
        r[1].Step((NewView)shown.Message);
        foreach (var i in new[] { 0, 1, 2 })
            ViewChangeTests.Leave(r[i], i == 0 ? 2 : 0, 3);
        Assert.NotNull(
            ViewChangeDecision.Decide(
                r[0].Options.Cluster,
                [.. r.Select(static replica => replica.Broadcast<ViewChange>().Last())]
            )
        );
    }

    /// <summary>
    /// f Byzantine replicas and one correct replica confirm a far checkpoint to a replica that is behind. Then the
    /// Byzantine replicas fall silent and the view ends.
    /// </summary>
    [Fact]
    public void Correct_replicas_can_decide_a_new_view_after_f_plus_1_confirm_a_far_checkpoint()
    {
        var cluster = new ClusterUnderTest(7);
        cluster.Submit(Make.Ping());
        cluster.Cut.Add(6);
        for (var i = 1; i <= 15; i++)
            cluster.Submit(Make.Request(i));
        cluster.Pass(TimeSpan.FromSeconds(3));
        cluster.AssertAllAt(16, 0, 1, 2, 3, 4, 5);
        Assert.Equal(new SequenceNumber(16), cluster[1].Replica.StableCheckpoint);

        // Replica 0 and the Byzantine replicas 4 and 5 execute batches 17 to 20. The others prepare them, but receive
        // no COMMIT. The CHECKPOINTs for 20 go only to replica 6.
        foreach (var to in new[] { 1, 2, 3 })
            cluster.Drop(MessageKind.Commit, to: to);
        cluster.Drop(MessageKind.Checkpoint);
        cluster.Allow(MessageKind.Checkpoint, to: 6);
        cluster.Drop(MessageKind.Status);
        for (var i = 16; i <= 19; i++)
            cluster.Submit(Make.Request(i));
        Assert.Equal(new SequenceNumber(20), cluster[0].Replica.LastExecuted);
        Assert.Equal(new SequenceNumber(16), cluster[1].Replica.LastExecuted);
        cluster.Cut.Clear();
        cluster.Cut.UnionWith([1, 2, 3]);
        cluster.Allow(MessageKind.Status);
        cluster.Drop(MessageKind.PrePrepare);
        cluster.DropVotes();
        cluster.Pass(TimeSpan.FromSeconds(1.9), () => cluster[6].Replica.LastExecuted == new SequenceNumber(16));
        Assert.Equal(new SequenceNumber(16), cluster[6].Replica.StableCheckpoint); // not 20, which has no certificate
        Assert.Equal(View.Initial, cluster[1].Replica.View);

        // From here on, replicas 4 and 5 send only a SUSPECT for view 0. All other messages are delivered.
        cluster.Cut.Clear();
        foreach (var to in new[] { 0, 1, 2, 3, 6 })
        {
            foreach (var from in new[] { 4, 5 })
                cluster.Send(from, to, new Suspect(View.Initial, new(from)));
            cluster.Send(1, to, new Suspect(View.Initial, new(1)));
        }

        cluster.AllowAll();
        cluster.Drop(from: 4);
        cluster.Drop(from: 5);
        cluster.Allow(MessageKind.Suspect);
        cluster.Settle();
        cluster.Drop(from: 4);
        cluster.Drop(from: 5);
        cluster.Drop(to: 4);
        cluster.Drop(to: 5);
        Assert.All(new[] { 0, 1, 2, 3, 6 }, i => Assert.Equal(new View(1), cluster[i].Replica.View));

        int[] correct = [0, 1, 2, 3, 6];
        var works = cluster.Pass(
            TimeSpan.FromMinutes(5),
            () =>
                correct.All(i =>
                    cluster[i].Replica.IsActive && cluster[i].Replica.LastExecuted >= new SequenceNumber(20)
                ),
            step: TimeSpan.FromMilliseconds(250)
        );
        Assert.True(works, cluster.ToString());
    }

    /// <summary>
    /// A correct primary has left its view when its own leader's proposal arrives, so the proposal is missing from the
    /// pre-prepared set of its VIEW-CHANGE.
    /// </summary>
    [Fact]
    public void The_correct_replicas_can_decide_if_the_leader_proposed_after_its_replica_left_the_view()
    {
        ReplicaUnderTest[] r = [new(0), new(1), new(2)];
        var leader = new Leader(new(0), r[0].Options);
        var output = new EffectBuffer();
        leader.Step(
            r[0].Now,
            LeaderInput.Of(r[0].Effects.Last(static e => e.Kind == EffectKind.InformLeader).LeaderUpdate),
            output
        );
        r[0].Step(Make.Ping());
        var ordered = Assert.Single(r[0].Effects, static e => e.Kind == EffectKind.Order).Request!;

        // The replica leaves the view, and its leader proposes before it learns of that.
        ViewChangeTests.Leave(r[0], 2, 3);
        var said = r[0].Broadcast<ViewChange>().Last();
        leader.Step(r[0].Now, LeaderInput.Of(ordered), output);
        var proposal = output
            .Effects.ToArray()
            .Where(static e => e is { Kind: EffectKind.Broadcast, IsVote: false })
            .Select(static e => e.Message)
            .OfType<PrePrepare>()
            .Single();

        r[0].Step(proposal); // for a view that it left
        r[1].Step(proposal);
        r[1].Step(Make.Prepare(proposal, 3));
        Assert.NotEmpty(r[1].Events(ProtocolEventKind.Prepared));
        ViewChangeTests.Leave(r[1], 0, 2);
        ViewChangeTests.Leave(r[2], 0, 3); // before the proposal arrives
        Assert.Null(
            ViewChangeDecision.Decide(
                r[0].Options.Cluster,
                [said, r[1].Broadcast<ViewChange>().Last(), r[2].Broadcast<ViewChange>().Last()]
            )
        );

        ViewChangeTests.Leave(r[0], 2, 3);
        ViewChangeTests.Leave(r[1], 0, 2);
        ViewChangeTests.Leave(r[2], 0, 3);
        var decided = ViewChangeDecision.Decide(
            r[0].Options.Cluster,
            [.. r.Select(static replica => replica.Broadcast<ViewChange>().Last())]
        );
        Assert.Equal(proposal.Digest, decided?.ReproposalAt(new(1)));
        var again = new ReplicaUnderTest(
            0,
            journal:
            [
                .. r[0]
                    .Journal.Append(
                        new(JournalRecordKind.PrePrepared, View.Initial, new(1), proposal.Digest, proposal)
                    ),
            ]
        );
        ViewChangeTests.Leave(again, 2, 3);
        Assert.Equal(proposal.Digest, Assert.Single(again.Broadcast<ViewChange>().Last().PrePrepared).Digest);
    }

    /// <summary>The whole cluster continues after such a late proposal.</summary>
    [Fact]
    public void The_cluster_continues_if_the_leader_proposed_after_its_replica_left_the_view()
    {
        var cluster = new ClusterUnderTest();
        cluster.Cut.Add(3);
        cluster.Drop();
        var proposal = Make.PrePrepare(1, Make.Ping());
        for (var i = 0; i < 3; i++)
        {
            if (i == 1)
            {
                cluster[1].Step(proposal); // from replica 0's leader, after replica 0 has left the view
                cluster[1].Step(Make.Prepare(proposal, 3));
            }

            foreach (var from in new[] { 0, 1, 2, 3 }.Where(from => from != i))
                cluster.Send(from, i, new Suspect(View.Initial, new(from)));
            if (i == 0)
                cluster[0].Step(proposal);
        }

        cluster.Allow(MessageKind.Suspect);
        cluster.Settle();
        cluster.AllowAll(); // the network works again; 3 is silent
        cluster.Submit(Make.Ping(client: 2));
        int[] correct = [0, 1, 2];
        Assert.True(
            cluster.Pass(
                TimeSpan.FromMinutes(10),
                () => correct.All(i => cluster[i].Replica.LastExecuted > SequenceNumber.Zero),
                step: TimeSpan.FromMilliseconds(250)
            ),
            cluster.ToString()
        );
    }

    private static void Depose(ClusterUnderTest cluster, long view, int[] by)
    {
        cluster.Suspect(new(view), by);
        cluster.Settle();
    }
}
