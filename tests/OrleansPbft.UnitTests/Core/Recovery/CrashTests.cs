using static OrleansPbft.Core.Tests.Claims;
using static OrleansPbft.Core.Tests.TransferTests;

namespace OrleansPbft.Core.Tests;

/// <summary>What a crash, a transfer or a repair must not lose or leave behind.</summary>
public sealed class CrashTests
{
    private const int Far = 20;

    /// <summary>
    /// A replica votes for a batch above a target state that it is still fetching. After a crash it still remembers
    /// this vote.
    /// </summary>
    [Fact]
    public void No_vote_cast_during_a_transfer_is_contradicted_after_a_crash()
    {
        var behind = new ReplicaUnderTest(self: 3);
        Certify(behind, new(new(Far), D("x")));
        var a = Make.PrePrepare(Far + 1, Make.Request(1));
        behind.Step(a);
        var first = Assert.Single(behind.Votes);
        List<Vote> before = [first];
        foreach (var i in new[] { 1, 2 })
        {
            behind.Step(Make.Prepare(a, i));
            before.AddRange(behind.Votes);
        }

        Assert.Equal([VotePhase.Prepare, VotePhase.Commit], before.Select(static v => v.Phase));

        var again = new ReplicaUnderTest(self: 3, journal: behind.Journal);
        var b = Make.PrePrepare(Far + 1, Make.Request(2));
        List<Vote> after = [];
        again.Step(b);
        after.AddRange(again.Votes);
        foreach (var i in new[] { 1, 2 })
        {
            again.Step(Make.Prepare(b, i));
            after.AddRange(again.Votes);
        }

        Assert.DoesNotContain(after, v => v.Digest != a.Digest);
    }

    /// <summary>
    /// After a crash during a transfer, the prepared set (P) of the replica's VIEW-CHANGE still names the batch that it
    /// sent a COMMIT for.
    /// </summary>
    [Fact]
    public void A_batch_committed_to_during_a_transfer_is_still_in_P_after_a_crash()
    {
        var behind = new ReplicaUnderTest(self: 3);
        Certify(behind, new(new(Far), D("x")));
        var a = Make.PrePrepare(Far + 1, Make.Request(1));
        behind.Step(a);
        var committed = false;
        foreach (var i in new[] { 1, 2 })
        {
            behind.Step(Make.Prepare(a, i));
            committed |= behind.Votes.Any(static v => v.Phase == VotePhase.Commit);
        }

        Assert.True(committed);

        var again = new ReplicaUnderTest(self: 3, journal: behind.Journal);
        ViewChangeTests.Leave(again, 0, 2);
        var said = again.Broadcast<ViewChange>().Last();
        Assert.Equal(a.Digest, said.PreparedAt(new(Far + 1))?.Digest);
    }

    /// <summary>
    /// A replica crashes while it fetches the starting checkpoint of a NEW-VIEW. Afterwards it does not vote against a
    /// re-proposal of that NEW-VIEW.
    /// </summary>
    [Fact]
    public void After_a_crash_during_the_fetch_of_a_starting_checkpoint_no_vote_contradicts_a_reproposal()
    {
        CheckpointId held = new(new(Far), D("x"));
        var behind = new ReplicaUnderTest(self: 3);
        behind.Step(
            ViewChangeTests.NewView(
                behind,
                1,
                Of(0, $"{Far + 1}:null@0", $"{Far + 1}:null@0", Far, view: 1, held: held),
                Of(1, "", $"{Far + 1}:null@0", Far, view: 1, held: held),
                Of(2, view: 1, stable: Far, held: held)
            )
        );
        Assert.Equal(BatchEncoding.Null.Digest, Assert.Single(behind.Votes).Digest);

        var again = new ReplicaUnderTest(self: 3, journal: behind.Journal);
        Assert.Equal((new View(1), true), (again.Replica.View, again.Replica.IsActive));
        again.Step(
            Make.PrePrepare(
                Far + 1,
                Make.Batch(Make.Noon.Plus(TimeSpan.FromMilliseconds(1)), Make.Request(1)),
                sender: 1,
                view: 1
            )
        );
        Assert.Empty(again.Votes);
    }

    /// <summary>
    /// Too few replicas have signed a later checkpoint. That must not keep the window from moving to where a new view
    /// starts, or the replica would vote beyond its window, and no VIEW-CHANGE would name those votes.
    /// </summary>
    [Fact]
    public void Q_names_the_reproposals_of_a_new_view_even_if_f_plus_1_signed_a_later_checkpoint()
    {
        var behind = new ReplicaUnderTest(self: 6, replicas: 7);
        behind.StepAll(Enumerable.Range(0, 3).Select(static i => new Checkpoint(new(Far), D("x"), new(i))));
        CheckpointId held = new(new(16), D("y"));
        behind.Step(
            ViewChangeTests.NewView(
                behind,
                1,
                [
                    .. Enumerable
                        .Range(0, 5)
                        .Select(i => Of(i, "24:null@0", "24:null@0", 16, view: 1, held: held, signers: 5)),
                ]
            )
        );
        Assert.Equal(24, behind.Votes.Max(static vote => vote.Sequence.Value));

        ViewChangeTests.Leave(behind);

        var said = behind.Broadcast<ViewChange>().Last();
        Assert.Equal(16, said.StableCheckpoint.Value);
        Assert.Equal(BatchEncoding.Null.Digest, Assert.Single(said.PrePreparedAt(new(24)).ToArray()).Digest);
    }

    /// <summary>
    /// If a replica is the only one that has the certificate from a NEW-VIEW, it sends that to the others, also after a
    /// restart.
    /// </summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void The_certificate_of_a_starting_checkpoint_survives_a_restart(bool restarted)
    {
        var donors = Donors();
        CheckpointId held = new(new(Far), donors[0].State.ComputeDigest());
        var replica = new ReplicaUnderTest(self: 3);
        replica.Step(
            ViewChangeTests.NewView(
                replica,
                1,
                Of(0, stable: Far, held: held, view: 1),
                Of(1, stable: Far, held: held, view: 1),
                Of(2, view: 1)
            )
        );
        Serve(replica, donors);
        Assert.Equal(new(Far), replica.Replica.LastExecuted);
        ViewChangeTests.Leave(replica, 0, 2);
        if (restarted)
            replica = new(self: 3, journal: [.. replica.Journal]);

        replica.Tick(TimeSpan.FromSeconds(1));
        replica.Step(new Status(new(2), false, SequenceNumber.Zero, SequenceNumber.Zero, new(0)));

        Assert.Equal(held, Assert.Single(replica.Sent<StableCheckpoint>(0)).Certificate.Id);
    }

    /// <summary>The journal ends between the NEW-VIEW and the records of its accepted re-proposals.</summary>
    [Fact]
    public void A_replica_votes_for_the_reproposals_again_if_a_crash_lost_the_records_of_its_votes()
    {
        var replica = new ReplicaUnderTest(self: 3);
        var d = Make.PrePrepare(1, Make.Ping());
        replica.Step(d);
        ViewChangeTests.Leave(replica, 0, 2);
        LogEntry entry = new(new(1), d.Digest, View.Initial);
        var said = new[] { 0, 1, 2 }.Select(i => new ViewChange(
            new(1),
            CheckpointCertificate.Genesis,
            [entry],
            [entry],
            new(i),
            Make.Bytes($"vc {i}")
        ));
        replica.Step(Claims.NewView(replica.Options.Cluster, [.. said]));
        Assert.Single(replica.Votes);
        var entered = replica.Journal.FindIndex(static r => r.Kind == JournalRecordKind.ViewEntered);

        var again = new ReplicaUnderTest(self: 3, journal: replica.Journal.Take(entered + 1));
        List<Vote> votes = [.. again.Votes];
        for (var i = 0; i < 100; i++)
        {
            again.Tick(TimeSpan.FromSeconds(1));
            votes.AddRange(again.Effects.Where(static e => e.IsVote).Select(static e => e.Vote));
        }

        Assert.NotEmpty(votes);
    }

    /// <summary>
    /// A replica with a damaged state repairs itself even if the others certified the checkpoint before it got there,
    /// and nothing is ordered afterwards.
    /// </summary>
    [Fact]
    public void A_late_replica_with_a_damaged_state_repairs_itself()
    {
        var donors = Donors(last: 4);
        var corrupted = new ReplicaUnderTest(self: 3).WithFirstBatch();
        Announce(corrupted, donors, 4);
        corrupted.Service.Corrupt();
        for (var n = 2; n <= 4; n++)
            corrupted.Execute(Big(n));
        Assert.Equal(ReplicaCondition.Diverged, corrupted.Replica.Condition);

        Serve(corrupted, donors);

        Assert.Equal(ReplicaCondition.Normal, corrupted.Replica.Condition);
        Assert.Equal(donors[0].State.ComputeDigest(), corrupted.State.ComputeDigest());
    }

    /// <summary>After its repair, a replica does not claim checkpoints with the digest of its damaged state.</summary>
    [Fact]
    public void A_repaired_replica_claims_no_checkpoint_of_its_damaged_state()
    {
        var donors = Donors(last: 4);
        var corrupted = new ReplicaUnderTest(self: 3).WithFirstBatch();
        corrupted.Execute(Big(2));
        corrupted.Service.Corrupt();
        for (var n = 3; n <= 8; n++)
            corrupted.Execute(Big(n));
        var wrong = corrupted.State.ComputeDigest();
        corrupted.StepAll(
            donors.Select(static (donor, i) => new Checkpoint(new(4), donor.State.ComputeDigest(), new(i)))
        );
        Assert.Equal(ReplicaCondition.Diverged, corrupted.Replica.Snapshot().Condition);
        List<(int, FetchChunks)> fetches = [.. Fetches(corrupted)];
        ViewChangeTests.Leave(corrupted, 0, 2);
        Serve(corrupted, donors, fetches);
        Assert.NotEqual(ReplicaCondition.Diverged, corrupted.Replica.Snapshot().Condition);
        Assert.NotEqual(wrong, corrupted.State.ComputeDigest());

        corrupted.Tick(TimeSpan.FromSeconds(2));
        Assert.Equal(
            [corrupted.State.ComputeDigest()],
            corrupted.Broadcast<Checkpoint>().Select(static c => c.Digest).Distinct()
        );
    }

    /// <summary>
    /// A repaired replica must not adopt its old, wrong CHECKPOINT if a Byzantine replica sends it back with its valid
    /// signature.
    /// </summary>
    [Fact]
    public void A_repaired_replica_ignores_its_own_old_checkpoint_from_a_Byzantine_replica()
    {
        var donors = Donors(last: 4);
        var corrupted = new ReplicaUnderTest(self: 3).WithFirstBatch();
        corrupted.Execute(Big(2));
        corrupted.Service.Corrupt();
        for (var n = 3; n <= 8; n++)
            corrupted.Execute(Big(n));
        var wrong = Assert.Single(corrupted.Broadcast<Checkpoint>());
        corrupted.StepAll(
            donors.Select(static (donor, i) => new Checkpoint(new(4), donor.State.ComputeDigest(), new(i)))
        );
        Serve(corrupted, donors, [.. Fetches(corrupted)]);
        Assert.Equal(
            (ReplicaCondition.Normal, 8L),
            (corrupted.Replica.Condition, corrupted.Replica.LastExecuted.Value)
        );

        corrupted.Step(wrong);
        corrupted.Tick(corrupted.Options.StatusInterval);

        Assert.Equal([wrong with { Digest = corrupted.State.ComputeDigest() }], corrupted.Broadcast<Checkpoint>());
    }

    /// <summary>
    /// The wrong CHECKPOINT must not return after a crash either, when the journal has both the batches that led to it
    /// and a later state.
    /// </summary>
    [Fact]
    public void A_repaired_replica_claims_no_checkpoint_of_its_damaged_state_after_a_crash()
    {
        ReplicaUnderTest[] donors =
        [
            .. Enumerable.Range(0, 3).Select(static i => VotesTests.Donor(i, replicas: 7, last: 12)),
        ];
        var corrupted = VotesTests.Donor(6, replicas: 7, last: 3);
        corrupted.Service.Corrupt();
        for (var n = 4; n <= 8; n++)
            corrupted.Execute(Make.PrePrepare(n, Make.Request(n - 1)));
        var wrong = Assert.Single(corrupted.Broadcast<Checkpoint>());
        corrupted.StepAll(
            Enumerable
                .Range(0, 5)
                .Select(static i => new Checkpoint(
                    new(4),
                    VotesTests.Donor(0, replicas: 7, last: 4).State.ComputeDigest(),
                    new(i)
                ))
        );
        Assert.Equal(ReplicaCondition.Diverged, corrupted.Replica.Condition);
        corrupted.StepAll(
            Enumerable.Range(0, 5).Select(i => new Checkpoint(new(12), donors[0].State.ComputeDigest(), new(i)))
        );
        // Nobody keeps that state any more.
        corrupted.StepAll(Enumerable.Range(0, 6).Select(static i => new Chunks(new(4), [], new(i))));
        VotesTests.ServeTo(corrupted, donors, Fetches(corrupted).ToArray(), self: 6);
        Assert.Equal(
            (ReplicaCondition.Normal, 12L, 12L),
            (
                corrupted.Replica.Condition,
                corrupted.Replica.LastExecuted.Value,
                corrupted.Replica.StableCheckpoint.Value
            )
        );

        var again = new ReplicaUnderTest(self: 6, replicas: 7, journal: corrupted.Journal);
        again.Step(new Status(View.Initial, true, new(4), new(4), new(0)));

        Assert.Equal(donors[0].State.ComputeDigest(), again.State.ComputeDigest());
        Assert.DoesNotContain(wrong, again.Sent<Checkpoint>(0));
        Assert.Equal(new(12), Assert.Single(again.Sent<StableCheckpoint>(0)).Certificate.Sequence);
    }

    /// <summary>
    /// A primary proposed batches in an earlier view, and later views did not re-propose them. After a restart, they
    /// leave no gap in what it proposes.
    /// </summary>
    [Fact]
    public void A_restarted_primary_leaves_no_gap_in_its_proposals()
    {
        var cluster = new ClusterUnderTest();
        cluster.Submit(Make.Ping());
        cluster.Drop(MessageKind.PrePrepare, from: 0);
        for (var i = 1; i <= 3; i++)
        {
            cluster.Submit(Make.Request(i));
            cluster.Pass(TimeSpan.FromMilliseconds(50));
        }

        cluster.AllowAll();
        for (var view = 0; view < 4; view++)
        {
            cluster.Suspect(new(view), 0, 1, 2, 3);
            cluster.Settle();
        }

        cluster.Pass(TimeSpan.FromMilliseconds(500));
        Assert.All(cluster.Members, static member =>
            Assert.Equal((4L, true, 0), (member.Replica.View.Number, member.Replica.IsActive, member.Replica.Pending))
        );
        cluster.Restart(0);
        cluster.Submit(Make.Request(4));

        Assert.True(cluster.Pass(TimeSpan.FromSeconds(1), () => cluster[1].Service.Applied.Count == 4), $"{cluster}");
    }

    /// <summary>A repaired replica sends its checkpoint again, and the new one counts.</summary>
    [Fact]
    public void The_checkpoint_of_a_repaired_replica_counts()
    {
        var replica = new ReplicaUnderTest(self: 0).WithFirstBatch();
        for (var n = 2; n <= 4; n++)
            replica.Execute(Big(n));
        replica.Step(new Checkpoint(new(4), D("corrupted"), new(3))); // replica 3 is corrupt, and replica 2 is down
        replica.Step(new Checkpoint(new(4), replica.State.ComputeDigest(), new(1)));
        replica.Step(new Checkpoint(new(4), replica.State.ComputeDigest(), new(3)));
        Assert.Equal(new(4), replica.Replica.StableCheckpoint);
    }
}
