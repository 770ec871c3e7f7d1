namespace OrleansPbft.Core.Tests;

/// <summary>
/// After a crash at any moment, a replica can rebuild from its own journal
/// whatever it answered or signed.
/// </summary>
public sealed class ProofTests
{
    /// <summary>
    /// A replica can execute a batch without having accepted its proposal. The journal must still get the contents of
    /// that batch.
    /// </summary>
    [Fact]
    public void A_checkpoint_survives_a_crash_though_a_request_was_unauthenticated()
    {
        var backup = new ReplicaUnderTest(self: 1).WithFirstBatch();
        var proposal = Make.PrePrepare(2, Make.Request(1));
        backup.Step(
            new PrePrepare(proposal.View, proposal.Sequence, proposal.Batch, proposal.Sender, proposal.Envelope)
            {
                IsUnauthenticated = true,
            }
        );
        foreach (var i in new[] { 0, 2, 3 })
            backup.Step(Make.Commit(proposal, i));
        backup.Execute(Make.PrePrepare(3, Make.Request(2)));
        backup.Execute(Make.PrePrepare(4, Make.Request(3)));
        Assert.Single(backup.Broadcast<Checkpoint>());
        var again = new ReplicaUnderTest(self: 1, journal: backup.Journal);
        Assert.Equal(4, again.Replica.LastExecuted.Value);
    }

    /// <summary>
    /// A batch that is executed ahead of the window gets no vote yet, so no vote record contains the batch. After a
    /// crash the replica must still vote for this batch and no other, because peers may need that vote.
    /// </summary>
    [Fact]
    public void A_batch_executed_ahead_of_the_window_keeps_its_slot_after_a_crash()
    {
        var backup = new ReplicaUnderTest(self: 3).WithFirstBatch();
        for (var n = 2; n <= 8; n++)
            backup.Execute(Make.PrePrepare(n, Make.Request(n - 1)));
        var eight = backup.State.ComputeDigest();
        var ahead = Make.PrePrepare(9, Make.Request(8));
        backup.Execute(ahead);
        Assert.Equal((9L, 0L), (backup.Replica.LastExecuted.Value, backup.Replica.StableCheckpoint.Value));

        var again = new ReplicaUnderTest(self: 3, journal: backup.Journal);
        Assert.Equal(9, again.Replica.LastExecuted.Value);
        again.StepAll(Enumerable.Range(0, 2).Select(i => new Checkpoint(new(8), eight, new(i))));
        Assert.Equal(8L, again.Replica.StableCheckpoint.Value);
        Assert.Contains(Make.Prepare(ahead, 3), again.Votes);
        again.Step(Make.PrePrepare(9, Make.Request(9)));
        Assert.Empty(again.Votes);
    }

    /// <summary>
    /// With one Byzantine replica, the cluster would stall for ever if a crash lost a batch that was executed without a
    /// vote.
    /// </summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void The_cluster_continues_after_a_replica_with_an_unauthenticated_request_crashes(bool isUnauthenticated)
    {
        // Replica 0 is the Byzantine primary. Replica 1 cannot authenticate the request in batch 2. Replica 3 receives
        // no COMMIT for batch 4.
        var cluster = new ClusterUnderTest();
        PrePrepare? hidden = null;
        cluster.Loses = (from, to, input) =>
        {
            if (
                isUnauthenticated
                && to == 1
                && input.Kind == InputKind.PrePrepare
                && input.PrePrepare.Sequence.Value == 2
            )
            {
                hidden = input.PrePrepare;
                return true;
            }

            return (
                    to == 3
                    && input.Kind == InputKind.Vote
                    && input.Vote.Phase == VotePhase.Commit
                    && input.Vote.Sequence.Value == 4
                )
                || (input.Kind == InputKind.Checkpoint && (to == 3 || (from == 0 && to == 1)))
                || input.Kind == InputKind.Status;
        };
        cluster.Submit(Make.Ping());
        for (var i = 1; i <= 3; i++)
        {
            cluster.Submit(Make.Request(i));
            if (i == 1 && hidden is { } h)
            {
                var unauthenticated = new PrePrepare(h.View, h.Sequence, h.Batch, h.Sender, h.Envelope)
                {
                    IsUnauthenticated = true,
                };
                cluster[1].Step(unauthenticated); // replica 1 has a quorum of COMMITs, so it executes
            }
        }

        Assert.Equal(
            "4 4 3",
            $"{cluster[1].Replica.LastExecuted.Value} {cluster[2].Replica.LastExecuted.Value} {cluster[3].Replica.LastExecuted.Value}"
        );
        Assert.Equal(
            "0 4 0",
            $"{cluster[1].Replica.StableCheckpoint.Value} {cluster[2].Replica.StableCheckpoint.Value} {cluster[3].Replica.StableCheckpoint.Value}"
        );
        cluster.Cut.Add(0); // silent from here on
        cluster.Restart(1);
        cluster.AllowAll(); // all is healed
        cluster.Submit(Make.Request(4));
        int[] correct = [1, 2, 3];
        var works = cluster.Pass(
            TimeSpan.FromMinutes(30),
            () => correct.All(i => cluster[i].Replica.LastExecuted.Value >= 5),
            step: TimeSpan.FromMilliseconds(250)
        );
        Assert.True(works, cluster.ToString());
    }

    /// <summary>
    /// A replica must not send a CHECKPOINT that relies on a fetched state before that state is saved.
    /// </summary>
    [Theory]
    [InlineData(6)]
    [InlineData(7)]
    public void A_checkpoint_after_a_fetched_state_survives_a_crash(int replicas)
    {
        var behind = new ReplicaUnderTest(replicas - 1, replicas);
        VotesTests.Fetch(behind, checkpoint: 8);
        for (var n = 9; n <= 12; n++)
            behind.Execute(Make.PrePrepare(n, Make.Request(n - 1)));
        var signed = Assert.Single(behind.Broadcast<Checkpoint>());

        var again = new ReplicaUnderTest(replicas - 1, replicas, journal: behind.Journal);

        Assert.Equal((12, signed.Digest), (again.Replica.LastExecuted.Value, again.State.ComputeDigest()));
    }

    /// <summary>
    /// A faulty primary proposes to each of the others one request that it cannot authenticate. All three lose power
    /// while they write their snapshots of the stable checkpoint.
    /// </summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Acknowledged_requests_survive_a_crash_of_all_replicas(bool isUnauthenticated)
    {
        var cluster = new ClusterUnderTest();
        PrePrepare? hidden = null;
        cluster.Loses = (_, to, input) =>
        {
            if (
                !isUnauthenticated
                || input.Kind != InputKind.PrePrepare
                || to == 0
                || input.PrePrepare.Sequence.Value != to + 1
            )
                return false;
            hidden = input.PrePrepare;
            return true;
        };
        cluster.Submit(Make.Ping());
        for (var i = 1; i <= 3; i++)
        {
            hidden = null;
            cluster.Submit(Make.Request(i));
            if (hidden is { } h)
                cluster[i]
                    .Step(
                        new PrePrepare(h.View, h.Sequence, h.Batch, h.Sender, h.Envelope) { IsUnauthenticated = true }
                    );
        }

        foreach (var i in new[] { 1, 2, 3 })
        {
            Assert.Equal(
                (i, 4L, 4L),
                (i, cluster[i].Replica.LastExecuted.Value, cluster[i].Replica.StableCheckpoint.Value)
            );
            // The snapshot had not been written when the power failed.
            cluster[i].Journal.RemoveAll(static record => record.Kind == JournalRecordKind.StableState);
        }

        cluster.Cut.Add(0);
        cluster.Drop();
        foreach (var i in new[] { 1, 2, 3 })
            cluster.Restart(i);
        cluster.AllowAll();
        cluster.Submit(Make.Request(4));
        int[] correct = [1, 2, 3];
        var works = cluster.Pass(
            TimeSpan.FromMinutes(30),
            () => correct.All(i => cluster[i].Replica.LastExecuted.Value >= 5),
            step: TimeSpan.FromMilliseconds(250)
        );
        Assert.True(works, cluster.ToString());
    }

    /// <summary>
    /// Saving a large state takes a while. Until then the replica keeps voting, but sends no reply or CHECKPOINT that
    /// it could not reproduce after a crash.
    /// </summary>
    [Fact]
    public void A_replica_relies_on_a_fetched_state_only_when_its_journal_keeps_it()
    {
        var behind = new ReplicaUnderTest(self: 3) { KeepsStates = false };
        VotesTests.Fetch(behind, checkpoint: 4);

        for (var n = 5; n <= 8; n++)
            behind.Execute(Make.PrePrepare(n, Make.Request(n - 1)));
        Assert.Empty(behind.Replies);
        Assert.Empty(behind.Broadcast<Checkpoint>());
        Assert.Equal([VotePhase.Prepare, VotePhase.Commit], behind.Votes.Select(static vote => vote.Phase));
        behind.Step(Make.Request(4)); // already executed, so it would normally be answered from the cache
        Assert.Empty(behind.Replies);
        behind.Step(Make.Read(1));
        Assert.Empty(behind.ReadReplies);
        behind.Tick(TimeSpan.FromSeconds(1));
        Assert.DoesNotContain(behind.Effects, static effect =>
            effect is { Kind: EffectKind.Broadcast or EffectKind.Send, IsVote: false, Message: Checkpoint }
        );

        behind.Step(Input.StateSaved(new(3)));
        Assert.Empty(behind.Broadcast<Checkpoint>()); // only an older state was saved
        behind.Step(Input.StateSaved(new(4)));
        Assert.Equal(8, Assert.Single(behind.Broadcast<Checkpoint>()).Sequence.Value);
        behind.Step(Make.Request(4));
        Assert.Single(behind.Replies);
    }

    /// <summary>
    /// While a fetched state is being saved, requests that were executed in that state still wait for their replies.
    /// That is not the primary's fault, however long the disk takes.
    /// </summary>
    [Fact]
    public void A_replica_that_waits_for_its_journal_does_not_suspect_the_primary()
    {
        var behind = new ReplicaUnderTest(self: 3, configure: static o => o with { PrimaryTerm = TimeSpan.FromDays(1) })
        {
            KeepsStates = false,
        };
        behind.Step(Make.Request(3));
        VotesTests.Fetch(behind, checkpoint: 4);

        for (var n = 5; n <= 12; n++)
        {
            behind.Execute(
                Make.PrePrepare(n, n == 5 ? Make.Ping(client: 2) : Make.Request(n - 5, session: 5, client: 2))
            );
            behind.Tick(behind.Options.RequestTimeout * 2);
            Assert.Empty(behind.Broadcast<Suspect>());
        }

        behind.Step(Input.StateSaved(new(4)));
        Assert.Contains(behind.Replies, static reply => reply.Request == Make.Id(3));
    }

    /// <summary>
    /// Peers may need the certificate to move their windows. If f Byzantine replicas fall silent, no other certificate
    /// can form.
    /// </summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_replica_shows_the_certificate_of_a_fetched_state_even_after_a_crash(bool isSaved)
    {
        var behind = new ReplicaUnderTest(self: 3) { KeepsStates = false };
        VotesTests.Fetch(behind, checkpoint: 8);

        var again = new ReplicaUnderTest(
            self: 3,
            journal: behind.Journal.Where(record => isSaved || record.Kind != JournalRecordKind.StateFetched)
        );
        again.Step(new Status(View.Initial, true, new(4), new(7), new(1)));

        Assert.Equal(
            new(new(8), behind.State.ComputeDigest()),
            Assert.Single(again.Sent<StableCheckpoint>(1)).Certificate.Id
        );
    }

    /// <summary>
    /// A replica's memory was damaged when it signed a checkpoint. A restart repairs it, and must not bring that
    /// CHECKPOINT back.
    /// </summary>
    [Fact]
    public void The_latest_version_of_a_checkpoint_counts_after_a_crash()
    {
        var right = new CheckpointId(new(4), VotesTests.Donor(0, replicas: 4, last: 4).State.ComputeDigest());
        var replica = VotesTests.Donor(3, replicas: 4, last: 3);
        replica.Service.Corrupt();
        replica.Execute(Make.PrePrepare(4, Make.Request(3)));
        Assert.NotEqual(right.Digest, Assert.Single(replica.Broadcast<Checkpoint>()).Digest);

        var again = new ReplicaUnderTest(self: 3, journal: replica.Journal);

        Assert.Empty(again.Accusations); // the replica does not accuse itself
        Assert.Equal(right.Digest, Assert.Single(again.Broadcast<Checkpoint>()).Digest);
        again.StepAll(Enumerable.Range(0, 2).Select(i => new Checkpoint(right.Sequence, right.Digest, new(i))));
        ViewChangeTests.Leave(again, 0, 2);
        Assert.Equal(right, again.Broadcast<ViewChange>().Last().Certificate.Id);
    }

    /// <summary>
    /// A replica's state was corrupted in memory before checkpoint 4, unnoticed. After fetching the state at 8, the
    /// replica must have forgotten its CHECKPOINT for 4.
    /// </summary>
    [Fact]
    public void A_replica_sends_no_checkpoints_from_before_a_transfer()
    {
        var behind = VotesTests.Donor(3, replicas: 4, last: 3);
        behind.Service.Corrupt();
        behind.Execute(Make.PrePrepare(4, Make.Request(3)));
        VotesTests.Fetch(behind, checkpoint: 8);
        List<Effect> said = [.. behind.Effects];

        said.AddRange(behind.Step(new Status(View.Initial, true, default, default, new(1))));
        said.AddRange(behind.Tick(TimeSpan.FromSeconds(1)));

        Assert.DoesNotContain(said, static effect =>
            effect is { Kind: EffectKind.Broadcast or EffectKind.Send, IsVote: false, Message: Checkpoint }
        );
    }
}
