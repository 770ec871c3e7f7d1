namespace OrleansPbft.Core.Tests;

/// <summary>
/// Checkpoints and the window (OSDI 1999, section 4.3), and what replicas send again in the normal case.
/// </summary>
public sealed class CheckpointTests
{
    /// <summary>
    /// At each multiple of the checkpoint interval, a replica sends the digest of its state. A quorum of equal digests
    /// moves the window.
    /// </summary>
    [Fact]
    public void Q_equal_checkpoints_become_stable_and_move_the_window()
    {
        var backup = new ReplicaUnderTest(); // the checkpoint interval is 4, and the log window is 8
        var own = RunTo(backup, 4);
        Assert.Equal(new(4), own.Sequence);
        Assert.Equal(backup.State.ComputeDigest(), own.Digest);

        backup.Step(Input.Of(own with { Sender = new(2) }));
        Assert.Equal(SequenceNumber.Zero, backup.Replica.StableCheckpoint);
        backup.Step(Input.Of(own with { Sender = new(2) }));
        Assert.Equal(SequenceNumber.Zero, backup.Replica.StableCheckpoint);
        backup.Step(Input.Of(own with { Sender = new(3) }));

        Assert.Equal(new(4), backup.Replica.StableCheckpoint);
        var records = backup
            .Effects.Where(static e => e.Kind == EffectKind.Persist)
            .Select(static e => e.Record)
            .ToArray();
        Assert.Equal(
            [JournalRecordKind.Certificate, JournalRecordKind.StableState],
            records.Select(static r => r.Kind)
        );
        Assert.Equal(
            [own, own with { Sender = new(2) }, own with { Sender = new(3) }],
            Assert.IsType<StableCheckpoint>(records[0].Subject).Certificate.Checkpoints
        );
        backup.Step(Make.PrePrepare(4, Make.Ping()));
        Assert.Equal([IgnoreReason.BelowWindow], backup.Ignored);
        backup.Step(Make.PrePrepare(12, Make.Ping()));
        Assert.Single(backup.Votes);
    }

    /// <summary>
    /// Checkpoints with different digests do not add up. A replica that sends two different ones is accused.
    /// </summary>
    [Fact]
    public void Different_digests_do_not_make_a_checkpoint_stable()
    {
        var backup = new ReplicaUnderTest();
        var own = RunTo(backup, 4);

        backup.Step(Input.Of(own with { Sender = new(2), Digest = Make.Digest("x") }));
        backup.Step(Input.Of(own with { Sender = new(3), Digest = Make.Digest("y") }));
        backup.Step(Input.Of(own with { Sender = new(3) }));

        Assert.Equal(SequenceNumber.Zero, backup.Replica.StableCheckpoint);
        Assert.Equal(EvidenceKind.EquivocatingCheckpoint, Assert.Single(backup.Accusations).Kind);
        Assert.Equal(1, backup.Replica.Snapshot().Evidence);
    }

    /// <summary>
    /// Up to f replicas may have a different state. If more differ, no checkpoint becomes stable, and an event reports
    /// that.
    /// </summary>
    [Fact]
    public void More_different_states_than_faulty_replicas_are_reported()
    {
        var backup = new ReplicaUnderTest();
        var own = RunTo(backup, 4);

        backup.Step(Input.Of(own with { Sender = new(2), Digest = Make.Digest("x") }));
        Assert.DoesNotContain(backup.Effects, IsReport);
        backup.Step(Input.Of(own with { Sender = new(3), Digest = Make.Digest("y") }));
        Assert.Equal(new(4), Assert.Single(backup.Effects, IsReport).Event.Sequence);
        backup.Step(Input.Of(own with { Sender = new(3), Digest = Make.Digest("z") }));
        Assert.DoesNotContain(backup.Effects, IsReport); // repeated reports would let a Byzantine replica flood the log

        static bool IsReport(Effect effect) =>
            effect is { Kind: EffectKind.Report, Event.Kind: ProtocolEventKind.StatesDiffer };
    }

    /// <summary>
    /// A replica remembers checkpoints that the others reached first. They count when it gets there itself.
    /// </summary>
    [Fact]
    public void Early_checkpoints_of_faster_peers_count_when_the_replica_reaches_them()
    {
        var ahead = new ReplicaUnderTest(self: 2);
        var their = RunTo(ahead, 4);
        var backup = new ReplicaUnderTest(self: 1);
        foreach (var sender in new[] { 0, 2, 3 })
            backup.Step(Input.Of(their with { Sender = new(sender) }));
        Assert.Equal(SequenceNumber.Zero, backup.Replica.StableCheckpoint);

        RunTo(backup, 4);

        Assert.Equal(new(4), backup.Replica.StableCheckpoint);
    }

    /// <summary>Proposals beyond the window are kept. They get their vote when the window moves.</summary>
    [Fact]
    public void Proposals_ahead_of_the_window_get_their_vote_when_it_moves()
    {
        var backup = new ReplicaUnderTest();
        var own = RunTo(backup, 4);
        var ahead = Make.PrePrepare(9, Make.Ping(client: 9));
        backup.Step(ahead);
        Assert.Empty(backup.Votes);

        backup.Step(Input.Of(own with { Sender = new(0) }));
        backup.Step(Input.Of(own with { Sender = new(3) }));

        Assert.Equal([new Vote(VotePhase.Prepare, View.Initial, new(9), ahead.Digest, new(1))], backup.Votes);
    }

    /// <summary>When the window moves, the replica votes up to the new high watermark and no further.</summary>
    [Fact]
    public void Proposals_ahead_get_their_vote_up_to_the_new_high_watermark()
    {
        var backup = new ReplicaUnderTest(); // the log window is 8
        var own = RunTo(backup, 4);
        foreach (var n in new[] { 12, 13 })
            backup.Step(Make.PrePrepare(n, Make.Ping(client: n)));

        foreach (var sender in new[] { 0, 3 })
            backup.Step(Input.Of(own with { Sender = new(sender) }));

        Assert.Equal([new SequenceNumber(12)], backup.Votes.Select(static vote => vote.Sequence));
    }

    /// <summary>The leader learns at once that the window has moved.</summary>
    [Fact]
    public void The_leader_is_told_when_the_window_moves()
    {
        var primary = new ReplicaUnderTest(self: 0);
        var own = RunTo(primary, 4);
        foreach (var sender in new[] { 2, 3 })
            primary.Step(Input.Of(own with { Sender = new(sender) }));

        Assert.Contains(primary.Effects, static e =>
            e.Kind == EffectKind.InformLeader && e.LeaderUpdate.StableCheckpoint == new SequenceNumber(4)
        );
    }

    /// <summary>
    /// A replica whose state differs from the certified one raises an alarm, and stops voting and replying.
    /// </summary>
    [Fact]
    public void A_replica_whose_state_differs_from_the_certified_one_falls_silent()
    {
        var correct = RunTo(new ReplicaUnderTest(self: 2), 4);
        var backup = new ReplicaUnderTest(self: 1).WithFirstBatch();
        backup.Service.Corrupt();
        for (var n = 2; n <= 4; n++)
            backup.Execute(Make.PrePrepare(n, Make.Request(n - 1)));
        backup.Step(Make.Request(3));
        Assert.Single(backup.Replies);

        foreach (var sender in new[] { 0, 2, 3 })
            backup.Step(Input.Of(correct with { Sender = new(sender) }));

        Assert.Contains(backup.Effects, e =>
            e is { Kind: EffectKind.Report, Event.Kind: ProtocolEventKind.StateDiverged }
        );
        Assert.Equal(ReplicaCondition.Diverged, backup.Replica.Snapshot().Condition);
        backup.Step(Make.PrePrepare(5, Make.Request(4)));
        Assert.Empty(backup.Votes);
        backup.Step(Make.Request(3));
        Assert.Empty(backup.Replies);
    }

    /// <summary>
    /// A replica also notices its divergence if the others certified the checkpoint before it got there.
    /// </summary>
    [Fact]
    public void A_late_replica_notices_that_its_state_differs_from_the_certified_one()
    {
        var correct = RunTo(new ReplicaUnderTest(self: 2), 4);
        var backup = new ReplicaUnderTest(self: 1).WithFirstBatch();
        backup.Service.Corrupt();
        foreach (var sender in new[] { 0, 2, 3 })
            backup.Step(Input.Of(correct with { Sender = new(sender) }));

        for (var n = 2; n <= 4; n++)
            backup.Execute(Make.PrePrepare(n, Make.Request(n - 1)));

        Assert.Equal(ReplicaCondition.Diverged, backup.Replica.Snapshot().Condition);
        Assert.Contains(backup.Effects, e =>
            e is { Kind: EffectKind.Send, IsVote: false, Message: FetchChunks { Sequence.Value: 4 } }
        );
    }

    /// <summary>
    /// A CHECKPOINT must come from a replica, and be at a multiple of the checkpoint interval above the stable
    /// checkpoint.
    /// </summary>
    [Fact]
    public void Invalid_checkpoints_are_ignored()
    {
        var backup = new ReplicaUnderTest();

        backup.Step(Input.Of(new Checkpoint(new(3), Make.Digest("x"), new(2))));
        Assert.Equal([IgnoreReason.NotACheckpoint], backup.Ignored);
        backup.Step(Input.Of(new Checkpoint(new(0), Make.Digest("x"), new(2))));
        Assert.Equal([IgnoreReason.BelowWindow], backup.Ignored);
        backup.Step(Input.Of(new Checkpoint(new(4), Make.Digest("x"), new(63))));
        Assert.Equal([IgnoreReason.UnknownReplica], backup.Ignored);
    }

    /// <summary>The checkpoint deletes the log, but not the reply cache.</summary>
    [Fact]
    public void A_request_is_answered_from_the_cache_after_its_checkpoint()
    {
        var backup = new ReplicaUnderTest();
        var own = RunTo(backup, 4);
        foreach (var sender in new[] { 0, 3 })
            backup.Step(Input.Of(own with { Sender = new(sender) }));
        Assert.Equal(new(4), backup.Replica.StableCheckpoint);

        backup.Step(Make.Request(1));

        Assert.Equal(
            (ReplyStatus.Executed, new SequenceNumber(2)),
            backup.Replies.Select(r => (r.Status, r.Sequence)).Single()
        );
    }

    /// <summary>
    /// A replica without progress sends its status and its open votes again. A peer answers with what is missing.
    /// </summary>
    [Fact]
    public void A_stalled_replica_asks_for_missing_messages_and_gets_them()
    {
        var stalled = new ReplicaUnderTest(self: 1);
        var proposal = Make.PrePrepare(1, Make.Ping());
        stalled.Step(proposal);
        stalled.Tick(stalled.Options.StatusInterval);
        var status = Assert.Single(stalled.Effects, e => e is { Kind: EffectKind.Broadcast, Message: Status }).Message;
        Assert.Contains(stalled.Effects, e =>
            e is { Kind: EffectKind.Send, IsVote: true, Vote.Phase: VotePhase.Prepare, To.Index: 2 }
        );

        var peer = new ReplicaUnderTest(self: 2);
        peer.Execute(proposal);
        peer.Step(Input.Of((Status)status));

        Assert.DoesNotContain(peer.Effects, static e => e.Kind == EffectKind.Relay); // proposals are sent on request
        Assert.Equal(
            [Make.Prepare(proposal, 2), Make.Commit(proposal, 2)],
            peer.Effects.Where(e => e is { Kind: EffectKind.Send, IsVote: true }).Select(e => e.Vote)
        );
        peer.Step(Input.Of((Status)status));
        Assert.Equal([IgnoreReason.TooSoon], peer.Ignored);
    }

    /// <summary>
    /// An idle replica asks for nothing, but sends its status now and then. That helps a peer that missed the last
    /// messages.
    /// </summary>
    [Fact]
    public void An_idle_replica_sends_only_its_status()
    {
        var backup = new ReplicaUnderTest().WithFirstBatch();

        Assert.DoesNotContain(backup.Tick(TimeSpan.FromMinutes(5)), e =>
            e.Kind is EffectKind.Broadcast or EffectKind.Send
        );
        var heartbeat = Assert.Single(backup.Tick(backup.Options.HeartbeatInterval), e =>
            e.Kind is EffectKind.Broadcast or EffectKind.Send
        );

        Assert.Equal(new Status(View.Initial, true, SequenceNumber.Zero, new(1), new(1)), heartbeat.Message);
        var missedIt = new ReplicaUnderTest(self: 2);
        missedIt.Step(Input.Of((Status)heartbeat.Message));
        Assert.Equal(
            new Status(View.Initial, true, SequenceNumber.Zero, SequenceNumber.Zero, new(2)),
            Assert.Single(missedIt.Effects, e => e.Kind == EffectKind.Send).Message
        );
    }

    /// <summary>
    /// Equal histories give equal digests. Any difference in the service, the sessions or the replies changes the
    /// digest.
    /// </summary>
    [Fact]
    public void The_state_digest_covers_service_sessions_and_replies()
    {
        var digests = new List<Digest>();
        foreach (
            var second in new[]
            {
                Make.Request(1),
                Make.Request(1, operations: "other"),
                Make.Request(2),
                Make.Ping(session: 99),
            }
        )
        {
            var one = new ReplicaUnderTest(self: 1).WithFirstBatch();
            var two = new ReplicaUnderTest(self: 2).WithFirstBatch();
            one.Execute(Make.PrePrepare(2, second));
            two.Execute(Make.PrePrepare(2, second));
            Assert.Equal(one.State.ComputeDigest(), two.State.ComputeDigest());
            digests.Add(one.State.ComputeDigest());
        }

        Assert.Equal(digests.Count, digests.Distinct().Count());
    }

    /// <summary>A repeated checkpoint counts once, and the repetition is counted as ignored.</summary>
    [Fact]
    public void A_repeated_checkpoint_is_ignored()
    {
        var backup = new ReplicaUnderTest();
        var other = RunTo(backup, 4) with { Sender = new(2) };
        backup.Step(Input.Of(other));
        Assert.Empty(backup.Ignored);

        backup.Step(Input.Of(other));

        Assert.Equal([IgnoreReason.Duplicate], backup.Ignored);
    }

    /// <summary>Each stable checkpoint is reported to operators once, with its digest.</summary>
    [Fact]
    public void A_stable_checkpoint_is_reported()
    {
        var backup = new ReplicaUnderTest();
        var own = RunTo(backup, 4);
        backup.Step(Input.Of(own with { Sender = new(2) }));
        Assert.Empty(backup.Events(ProtocolEventKind.CheckpointStable));

        backup.Step(Input.Of(own with { Sender = new(3) }));

        var told = Assert.Single(backup.Events(ProtocolEventKind.CheckpointStable));
        Assert.Equal((new(4), own.Digest), (told.Sequence, told.Digest));
    }

    /// <summary>Batches are in flight if they were proposed and not executed, whatever was executed before.</summary>
    [Fact]
    public void Proposed_batches_are_in_flight_until_they_are_executed()
    {
        var backup = new ReplicaUnderTest();
        RunTo(backup, 3);
        Assert.Equal(0, backup.Replica.InFlight);

        backup.Step(Make.PrePrepare(4, Make.Request(3)));
        backup.Step(Make.PrePrepare(5, Make.Request(4)));

        Assert.Equal(2, backup.Replica.InFlight);
        Assert.Equal(2, backup.Replica.Snapshot().InFlight);
    }

    /// <summary>
    /// Replica 1 keeps up although its clock is an hour ahead. Replicas whose clocks are wrong in opposite directions
    /// still accept each other's CHECKPOINTs.
    /// </summary>
    [Theory]
    [InlineData(3600, 0, -1, 0)]
    [InlineData(3600, 0, -1, 30)]
    [InlineData(20, -20, 3, 0)]
    public void Checkpoints_count_even_if_clocks_are_wrong(int ahead, int behind, int down, int missed)
    {
        var cluster = new ClusterUnderTest(configure: static o => o with { PrimaryTerm = TimeSpan.FromDays(1) });
        cluster.Submit(Make.Ping());
        cluster[1].Step(Input.WallClock(cluster.Now.Plus(TimeSpan.FromSeconds(ahead))));
        cluster[2].Step(Input.WallClock(cluster.Now.Plus(TimeSpan.FromSeconds(behind))));
        cluster.Cut.Add(down);

        for (var i = 1; i <= 40; i++)
        {
            if (i <= missed)
                cluster.Cut.Add(1);
            else
                cluster.Cut.Remove(1);
            cluster.Submit(Make.Request(i));
            cluster.Pass(TimeSpan.FromMilliseconds(100));
        }

        cluster.AssertAllAt(41, 0, 1, 2);
        Assert.All(cluster.Members[..3], static member =>
            Assert.Equal((View.Initial, 40L), (member.Replica.View, member.Replica.StableCheckpoint.Value))
        );
    }

    /// <summary>
    /// The log may still lead to a certified checkpoint, so the window stays as long as batches are executed.
    /// </summary>
    [Fact]
    public void A_certificate_within_the_log_moves_the_window_only_after_an_interval_without_progress()
    {
        var backup = new ReplicaUnderTest();
        TransferTests.Certify(backup, Claims.Held(16)); // two log windows ahead: the end of the log
        for (var n = 1; n <= 3; n++)
        {
            backup.Tick(backup.Options.StatusInterval * 0.5); // longer waits would raise the time-out
            backup.Execute(Make.PrePrepare(n, Make.Request(n)));
        }

        backup.Tick(backup.Options.StatusInterval * 0.9);
        Assert.Equal((ReplicaCondition.Normal, 0L), (backup.Replica.Condition, backup.Replica.StableCheckpoint.Value));

        backup.Tick(backup.Options.StatusInterval * 0.2);

        Assert.Equal((ReplicaCondition.Behind, 16L), (backup.Replica.Condition, backup.Replica.StableCheckpoint.Value));
        Assert.Equal(Claims.Held(16).Digest, Assert.Single(backup.Events(ProtocolEventKind.TransferStarted)).Digest);
    }

    [Fact]
    public void A_certificate_beyond_the_log_moves_the_window_at_once_and_an_older_one_never_moves_it_back()
    {
        var backup = new ReplicaUnderTest();

        TransferTests.Certify(backup, Claims.Held(20));
        Assert.Equal(new(20), backup.Replica.StableCheckpoint);

        TransferTests.Certify(backup, Claims.Held(16));
        backup.Tick(backup.Options.StatusInterval);
        Assert.Equal(new(20), backup.Replica.StableCheckpoint);
    }

    [Fact]
    public void An_older_certificate_does_not_move_back_the_window_of_a_replica_that_is_up_to_date()
    {
        var backup = new ReplicaUnderTest().WithFirstBatch();
        TransferTests.Run(backup, 2, 4);
        var older = new CheckpointId(new(4), backup.State.ComputeDigest());
        TransferTests.Run(backup, 5, 8);

        TransferTests.Certify(backup, older);

        Assert.Equal(new(8), backup.Replica.StableCheckpoint);
    }

    /// <summary>
    /// If a replica kept only its newest states, frequent checkpoints would leave a peer too little time to fetch any
    /// of them.
    /// </summary>
    [Theory]
    [InlineData(8, false)]
    [InlineData(12, true)]
    public void A_replica_keeps_the_states_of_a_whole_window_for_its_peers(int sequence, bool isKept)
    {
        var donor = new ReplicaUnderTest(configure: static o => o with { LogWindow = 32 }).WithFirstBatch();
        TransferTests.Run(donor, 2, 40);

        var chunks = TransferTests.Answer(donor, new(new(sequence), [ChunkId.Header(new(sequence))], new(3)));

        Assert.Equal(isKept, !chunks.Items.IsEmpty);
    }

    /// <summary>
    /// The CHECKPOINTs were lost, and the peers have dropped them. The certificate makes the checkpoint stable instead.
    /// </summary>
    [Fact]
    public void A_peer_with_an_older_stable_checkpoint_is_sent_the_certificate()
    {
        var (ahead, behind) = (new ReplicaUnderTest(self: 1), new ReplicaUnderTest(self: 2));
        var own = RunTo(ahead, 4);
        ahead.StepAll(own with { Sender = new(0) }, own with { Sender = new(3) });
        RunTo(behind, 4);
        behind.Tick(behind.Options.StatusInterval);
        Assert.Single(behind.Broadcast<Checkpoint>()); // the lagging replica repeats its own CHECKPOINT

        ahead.Step(Assert.Single(behind.Broadcast<Status>()));
        behind.Step(Assert.Single(ahead.Sent<StableCheckpoint>(2)));

        Assert.Equal((ReplicaCondition.Normal, 4L), (behind.Replica.Condition, behind.Replica.StableCheckpoint.Value));
        ahead.Step(new Status(View.Initial, true, new(4), new(4), new(3)));
        Assert.Empty(ahead.Sent<StableCheckpoint>(3));
    }

    /// <summary>A certificate promises that its correct signers can serve the state, also after a crash.</summary>
    [Fact]
    public void No_checkpoint_is_signed_until_the_fetched_state_before_it_is_saved()
    {
        var donors = TransferTests.Donors();
        var behind = TransferTests.Behind(donors);
        behind.KeepsStates = false;
        TransferTests.Serve(behind, donors);
        for (var n = 21; n <= 24; n++)
            behind.Execute(Make.PrePrepare(n, Make.Request(n - 1)));
        Assert.Empty(behind.Broadcast<Checkpoint>());
        behind.Tick(behind.Options.StatusInterval);
        Assert.Empty(behind.Broadcast<Checkpoint>());
        behind.Step(Input.StateSaved(new(16))); // an older state
        Assert.Empty(behind.Broadcast<Checkpoint>());

        behind.Step(Input.StateSaved(new(20)));

        Assert.Equal([new(new(24), behind.State.ComputeDigest(), new(3))], behind.Broadcast<Checkpoint>());
    }

    /// <summary>
    /// Moving the window to a certificate drops the log before it. If the replica did that for every new certificate, a
    /// transfer that takes longer than a checkpoint interval would never end.
    /// </summary>
    [Fact]
    public void A_later_certificate_does_not_interrupt_a_transfer()
    {
        var donors = TransferTests.Donors();
        var behind = TransferTests.Behind(donors);
        var asked = TransferTests.Fetches(behind).ToArray();
        TransferTests.Certify(behind, Claims.Held(100));
        behind.Tick(behind.Options.StatusInterval);
        Assert.Equal(new(20), behind.Replica.StableCheckpoint);

        TransferTests.Serve(behind, donors, asked);

        Assert.Equal((20L, 100L), (behind.Replica.LastExecuted.Value, behind.Replica.StableCheckpoint.Value));
    }

    internal static Checkpoint RunTo(ReplicaUnderTest replica, int last)
    {
        replica.WithFirstBatch();
        for (var n = 2; n <= last; n++)
            replica.Execute(Make.PrePrepare(n, Make.Request(n - 1)));
        return new(new(last), replica.State.ComputeDigest(), replica.Replica.Snapshot().Id);
    }
}
